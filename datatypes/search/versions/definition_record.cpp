// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/versions/definition_record.h"

#include <tuple>

#include "protocol/base/number.h"
#include "protocol/resp/reply_cursor.h"
#include "protocol/resp/request_writer.h"

namespace keel::search {

namespace {

constexpr ErrorText kInvalidRecords{"ERR The records of the search definitions are corrupt, or from a newer release"};
constexpr std::size_t kRecordElements = 9;

std::int64_t read_up_to(ReplyCursor& in, std::int64_t max) {
    const std::int64_t number = in.integer();
    if (number >= 0 && number <= max) return number;
    in.fail();
    return 0;
}

DefinitionVersion read_version(ReplyCursor& in) { return {read_up_to(in, INT64_MAX / 2), std::string{in.text()}}; }

}  // namespace

bool DefinitionRecord::supersedes(const DefinitionRecord& other) const {
    const auto rank = [](const DefinitionRecord& one) {
        return std::tuple{one.created,     one.is_tombstone(), one.changed,
                          one.body.size(), Bytes{one.body},    one.skips_scan_after};
    };
    return rank(*this) > rank(other);
}

void append_record(std::string& out, const DefinitionRecord& record) {
    append_request(out,
                   {integer_text(record.key.db), integer_text(static_cast<int>(record.key.kind)), record.key.name,
                    integer_text(record.created.counter), record.created.node, integer_text(record.changed.counter),
                    record.changed.node, integer_text(record.skips_scan_after), record.body});
}

std::string encode_records(std::span<const DefinitionRecord> records) {
    std::string out;
    for (const DefinitionRecord& record : records) append_record(out, record);
    return out;
}

Result<DefinitionRecords> decode_records(Bytes encoded) {
    DefinitionRecords records;
    for (ReplyCursor in{encoded}; !in.rest().empty();) {
        const std::size_t elements = in.aggregate();
        DefinitionRecord& record = records.emplace_back();
        record.key.db = static_cast<int>(read_up_to(in, INT32_MAX - 1));
        record.key.kind = static_cast<DefinitionKind>(read_up_to(in, static_cast<int>(DefinitionKind::dictionary)));
        record.key.name = in.text();
        record.created = read_version(in);
        record.changed = read_version(in);
        record.skips_scan_after = in.integer();
        record.body = in.text();
        for (std::size_t i = kRecordElements; i < elements; ++i) in.raw();
        if (in.has_failed() || elements < kRecordElements || record.changed < record.created) return kInvalidRecords;
    }
    return records;
}

}  // namespace keel::search
