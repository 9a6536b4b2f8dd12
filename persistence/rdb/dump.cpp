// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/dump.h"

#include "conf/settings/snapshot.h"
#include "datatypes/core/rdb_tags.h"
#include "datatypes/keyspace/lazy_free.h"
#include "datatypes/keyspace/load_room.h"
#include "persistence/crc64.h"
#include "datatypes/keyspace/pool_room.h"
#include "persistence/rdb/format.h"
#include "persistence/rdb/reader.h"
#include "persistence/rdb/snapshot_writer.h"
#include "persistence/rdb/value_loader.h"
#include "persistence/rdb/writer.h"
#include "protocol/resp/errors.h"

namespace keel::rdb {

namespace {

constexpr std::size_t kFooterBytes = 10;

// Appends to `out`, or discards the bytes if that is null.
class PayloadSink final : public ByteSink {
  public:
    explicit PayloadSink(std::string* out) : out_(out) {}

    Status write(Bytes bytes) override {
        if (out_ != nullptr) out_->append(bytes);
        return {};
    }

  private:
    std::string* out_;
};

}  // namespace

void write_payload(Writer& out, RdbTag tag, std::uint16_t version, absl::FunctionRef<void(Saver&)> save_value) {
    out.byte(static_cast<std::uint8_t>(tag));
    save_value(out);
    write_footer(out, version);
}

void write_footer(Writer& out, std::uint16_t version) {
    char footer[2];
    store_le<std::uint16_t>(footer, version);
    out.raw({footer, sizeof(footer)});
    out.u64(out.checksum());
}

Result<std::string> dump_value(const ValueRef& value, const SettingsView& settings) {
    const RdbDialect dialect = dialect_for(settings.snapshot.compatible_with, value);
    const TypeOps& ops = type_ops(value.type);
    KEEL_TRY(const RdbTag tag, ops.tag(value, dialect));
    Writer out{{.squeeze = settings.snapshot.compression, .checksum = true}};
    write_payload(out, tag, dialect.version, [&](Saver& to) { ops.save(value, tag, to).finish(); });
    return std::string{out.bytes()};
}

Result<std::string> dump_within_memory(const ValueRef& value, const SettingsView& settings, std::size_t copies) {
    constexpr std::size_t kMaxBytesPerStoredByte = 16;  // with the copies that a growing buffer leaves behind
    const TypeOps& ops = type_ops(value.type);
    const std::uint64_t max_bytes = PoolRoom::free_bytes() / copies;
    if (value.payload == nullptr || kMaxBytesPerStoredByte * ops.memory(value) <= max_bytes)
        return dump_value(value, settings);
    const RdbDialect dialect = dialect_for(settings.snapshot.compatible_with, value);
    KEEL_TRY(const RdbTag tag, ops.tag(value, dialect));
    const auto write_to = [&](std::string* payload) {
        PayloadSink sink{payload};
        Writer out{{.squeeze = settings.snapshot.compression, .checksum = true, .max_squeezed_bytes = max_bytes}, sink};
        write_payload(out, tag, dialect.version, [&](Saver& to) { ops.save(value, tag, to).finish(); });
        out.flush();
        return out.written();
    };
    const std::uint64_t bytes = write_to(nullptr);
    if (bytes > max_bytes) return kNoMemoryForPayload;
    std::string payload;
    payload.reserve(bytes);
    write_to(&payload);
    return payload;
}

Status check_footer(Bytes payload, const SettingsView& settings, bool check_sum) {
    if (payload.size() < kFooterBytes) return errors::kDumpPayload;
    const char* footer = payload.data() + payload.size() - kFooterBytes;
    const unsigned version = load_le<std::uint16_t>(footer);
    const bool relaxed = settings.snapshot.version_check == Snapshot::VersionCheck::relaxed;
    if (!relaxed && version != 0 && !is_known_version(version)) return errors::kDumpPayload;
    if (!check_sum) return {};
    const std::uint64_t told = load_le<std::uint64_t>(footer + 2);
    return told == crc64(payload.substr(0, payload.size() - 8)) ? Status{} : Status{errors::kDumpPayload};
}

Reader reader_of(Bytes payload, LoadRoom& room) {
    const unsigned version = load_le<std::uint16_t>(payload.data() + payload.size() - kFooterBytes);
    Reader in{payload.substr(0, payload.size() - kFooterBytes)};
    in.set_from_valkey(version >= kFirstValkey);
    in.set_load_room(room);
    return in;
}

Result<ValueRef> restore_value(Bytes payload, const SettingsView& settings, std::string& scratch) {
    LoadRoom room{settings.memory};
    Reader in = reader_of(payload, room);
    KEEL_TRY(const std::uint8_t tag, in.byte());
    Result<ValueRef> loaded = load_value(static_cast<RdbTag>(tag), in, settings.encodings);
    if (!loaded && room.has_refused()) return room.reply();
    KEEL_TRY(ValueRef value, std::move(loaded));
    if (in.left() != 0) {
        if (value.payload != nullptr) LazyFree::free_now(value);
        return kBehindValue;
    }
    if (value.payload == nullptr && !value.is_integer()) {
        scratch.assign(value.text);  // it may lie in the reader
        value.text = scratch;
    }
    return value;
}

}  // namespace keel::rdb
