// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/sliced_dump.h"

#include <utility>

#include "conf/settings/snapshot.h"
#include "datatypes/command/slicer.h"
#include "persistence/rdb/dump.h"
#include "persistence/rdb/snapshot_stream.h"

namespace keel {

bool SlicedDump::is_worthwhile(const Entry& entry) {
    return !entry.is_cold() && !entry.is_string() && estimated_bytes(entry.value()) >= kLongReplyBytes;
}

SlicedDump::SlicedDump(Database& db, const Entry& entry, const SettingsView& settings)
    : max_bytes_(PoolRoom::free_bytes() / 2) {
    pin(db.read_views(), entry.value());
    steps_ =
        write_payload(entry.value(), rdb::dialect_for(settings.snapshot.compatible_with, entry.value()),
                      {.squeeze = settings.snapshot.compression, .checksum = true, .max_squeezed_bytes = max_bytes_});
}

Steps SlicedDump::write_payload(ValueRef value, RdbDialect dialect, rdb::Writer::Options options) {
    const TypeOps& ops = type_ops(value.type);
    const Result<RdbTag> tag = ops.tag(value, dialect);
    if (!tag) {
        status_ = tag.error();
        co_return;
    }
    rdb::Writer out{options, *this};
    out.byte(static_cast<std::uint8_t>(*tag));
    KEEL_AWAIT(ops.save(value, *tag, out));
    rdb::write_footer(out, dialect.version);
    out.flush();
}

Status SlicedDump::write(Bytes bytes) {
    bytes_ += bytes.size();
    if (bytes_ > max_bytes_ || bytes.size() > PoolRoom::free_bytes()) status_ = rdb::kNoMemoryForPayload;
    if (status_) parts_.emplace_back(bytes);
    return status_;
}

bool SlicedDump::run_slice(SlicePacer& pacer) {
    return pacer.run([this] { return status_ && steps_.step(); });
}

bool SlicedDump::is_of(const Entry& entry) const {
    return is_pinned() && pinned_value().payload == entry.value().payload;
}

Result<std::deque<std::string>> SlicedDump::take_parts() {
    KEEL_TRY(Status{status_});
    return std::move(parts_);
}

void SlicedDump::finish() {
    steps_ = {};
    unpin();
}

}  // namespace keel
