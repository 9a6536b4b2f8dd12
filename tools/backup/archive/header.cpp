// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/archive/header.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <span>

#include "protocol/base/words.h"
#include "tools/backup/time_text.h"
#include "tools/client/fields.h"
#include "tools/client/slots.h"

namespace keel::backup {

namespace {

constexpr Bytes kReasonNames[] = {"untimed", "clock", "migration"};

template <typename SomeHeader, typename Visitor>
void visit_fields(SomeHeader& header, Visitor visit) {
    visit("id", header.id);
    visit("timeline-id", header.timeline_id);
    visit("end-offset", header.end_offset);
    visit("end-time", header.end_ms);
    visit("parts", header.parts);
    visit("bytes", header.bytes);
    visit("first-log", header.first_log);
    visit("previous-id", header.previous_id);
    visit("replication-id", header.replication_id);
    visit("server", header.server);
    visit("sources", header.sources);
    visit("source-epoch", header.source_epoch);
    visit("begin-offset", header.begin_offset);
    visit("begin-time", header.begin_ms);
    visit("write-time", header.write_ms);
    visit("local-time", header.local_ms);
    visit("last-base", header.last_base);
    visit("slots", header.slots.owned);
    visit("cluster-slots", header.slots.assigned);
    visit("previous-flush-log", header.previous_flush_log);
    visit("previous-exclusion-log", header.previous_exclusion_log);
    visit("database", header.database);
    visit("record-time", header.record_ms);
    visit("sampled-offset", header.sampled_offset);
    visit("untimed-offset", header.untimed_offset);
    visit("migration-offset", header.migration_offset);
    visit("migrating", header.is_migrating);
}

std::string field_text(const std::string& value) { return quoted(value); }
std::string field_text(std::int64_t value) { return std::to_string(value); }

bool parse_field(Bytes text, std::string& value) {
    value = text;
    return true;
}

// The limit keeps sums, differences and percentages of these numbers from overflowing.
bool parse_field(Bytes text, std::int64_t& value) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    return error == std::errc{} && end == text.data() + text.size() && value >= -1 && value < std::int64_t{1} << 56;
}

bool parse_header_line(std::span<const std::string> words, Header& header) {
    if (words[0] == "flush") {
        Flush& flush = header.flushes.emplace_back();
        return words.size() == 4 && parse_field(words[1], flush.offset) && parse_field(words[2], flush.time) &&
               parse_field(words[3], flush.database);
    }
    if (words[0] == "retain") {
        RetainedBase& base = header.retained.emplace_back();
        return words.size() == 4 && parse_field(words[1], base.base) && parse_field(words[2], base.first_log) &&
               parse_field(words[3], base.last_log);
    }
    if (words[0] == "exclude") {
        const auto* const reason = std::ranges::find(kReasonNames, Bytes{words[1]});
        if (words.size() != 4 || reason == std::end(kReasonNames)) return false;
        Exclusion& exclusion = header.exclusions.emplace_back();
        exclusion.reason = static_cast<Exclusion::Reason>(reason - std::begin(kReasonNames));
        return parse_field(words[2], exclusion.times.first) && parse_field(words[3], exclusion.times.last);
    }
    bool is_valid = true;  // an unknown field is skipped
    visit_fields(header, [&](Bytes name, auto& value) {
        if (name == words[0]) is_valid = words.size() == 2 && parse_field(words[1], value);
    });
    return is_valid;
}

}  // namespace

std::optional<ObjectName> ObjectName::parse(Bytes text) {
    const std::vector<Bytes> words = client::split(text, "/-");
    ObjectName name;
    if (words.size() < 3 || !parse_field(words[0], name.timeline) || !parse_field(words[2], name.number))
        return std::nullopt;
    if (words.size() > 3 && !parse_field(words[3], name.part)) return std::nullopt;
    name.kind = words[1] == "log" ? Kind::log : Kind::base;
    return name.number > 0 && name.text() == text ? std::optional{name} : std::nullopt;
}

std::string ObjectName::text() const {
    if (kind == Kind::log) return fmt::format("{:06}/log-{:010}", timeline, number);
    return fmt::format("{:06}/base-{:013}{}", timeline, number, part == 0 ? "" : fmt::format("-{:06}", part));
}

std::string expiry_marker_name(std::int64_t timeline) { return fmt::format("{:06}/expired", timeline); }

std::string retention_record_name(std::int64_t timeline, std::int64_t number) {
    return fmt::format("{:06}/retained-{:010}", timeline, number);
}

std::string Flush::text() const {
    const std::string command = database < 0 ? "FLUSHALL" : fmt::format("FLUSHDB of database {}", database);
    return fmt::format("{} at {}, offset {}", command, time_text(time), offset);
}

std::optional<Header> Header::parse(Bytes text) {
    Header header;
    std::vector<std::string> words;
    for (const Bytes line : client::split(text, "\n")) {
        if (!split_words(line, words) || words.size() < 2 || !parse_header_line(words, header)) return std::nullopt;
    }
    client::Slots slots;
    if (header.id.empty() || !client::parse_ranges(header.slots.owned, slots)) return std::nullopt;
    return header;
}

std::string Header::text() const {
    std::string out;
    visit_fields(*this, [&](Bytes name, const auto& value) { out += fmt::format("{} {}\n", name, field_text(value)); });
    for (const Flush& flush : flushes) out += fmt::format("flush {} {} {}\n", flush.offset, flush.time, flush.database);
    for (const auto& [reason, times] : exclusions)
        out += fmt::format("exclude {} {} {}\n", kReasonNames[static_cast<int>(reason)], times.first, times.last);
    for (const RetainedBase& base : retained)
        out += fmt::format("retain {} {} {}\n", base.base, base.first_log, base.last_log);
    return out;
}

}  // namespace keel::backup
