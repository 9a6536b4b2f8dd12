// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/snapshot_writer.h"

#include <fmt/core.h>

#include <unordered_map>

#include "datatypes/core/active_times.h"
#include "persistence/rdb/format.h"

namespace keel::rdb {

namespace {

class SnapshotWriter {
  public:
    SnapshotWriter(Writer& out, SnapshotStream& stream) : out_(out), stream_(stream), plan_(stream.plan()) {
        for (const SnapshotPlan::DatabaseSize& size : plan_.databases) unselected_.emplace(size.db, size);
    }

    Status write() {
        const RdbDialect& dialect = plan_.dialect.value();
        out_.raw(dialect.valkey_magic ? fmt::format("{}{:03}", kValkeyMagic, dialect.version)
                                      : fmt::format("{}{:04}", kRedisMagic, dialect.version));
        for (const auto& [name, value] : plan_.facts) write_aux(name, value);
        KEEL_TRY(write_fields(/*after_keys=*/false));
        stream_.stepped_sink = [this](Bytes name, Bytes value) {
            return write_value({name, FieldKind::stepped}, value);
        };
        KEEL_TRY(stream_.each_key([this](const SavedKey& key, SnapshotStream::SaveValue save_value) {
            write_key(key);
            save_value(out_);
            return out_.status() ? Status{} : Status{out_.status().error()};
        }));
        KEEL_TRY(write_fields(/*after_keys=*/true));
        put(Opcode::end);
        out_.u64(out_.checksum());  // 0 without one
        out_.flush();
        return out_.status();
    }

  private:
    void put(Opcode code) { out_.byte(static_cast<std::uint8_t>(code)); }

    void write_aux(Bytes name, Bytes value) {
        put(Opcode::aux);
        out_.string(name);
        out_.string(value);
    }

    Status write_fields(bool after_keys) {
        for (const SnapshotPlan::SavedField& saved : plan_.fields) {
            if ((saved.field.kind == FieldKind::module_after_keys) != after_keys) continue;
            KEEL_TRY(saved.values.each([&](Bytes value) { return write_value(saved.field, value); }));
        }
        return {};
    }

    Status write_value(const PartField& field, Bytes value) {
        switch (field.kind) {
            case FieldKind::header:
            case FieldKind::aux: write_aux(field.name, value); break;
            case FieldKind::uncompressed:
            case FieldKind::stepped:
                put(Opcode::aux);
                out_.string(field.name);
                out_.length(value.size());
                out_.raw(value);
                break;
            case FieldKind::function:
                put(Opcode::function2);
                out_.string(value);
                break;
            case FieldKind::module_before_keys:
            case FieldKind::module_after_keys:
                put(Opcode::module_aux);
                out_.raw(value);
                break;
        }
        return out_.status();
    }

    void select(int db) {
        selected_ = db;
        put(Opcode::select);
        out_.length(static_cast<std::uint64_t>(db));
        const auto first = unselected_.extract(db);
        if (!first) return;
        put(Opcode::resize);
        out_.length(first.mapped().keys);
        out_.length(first.mapped().keys_with_ttl);
    }

    void write_key(const SavedKey& key) {
        const SavedKey::Header& header = key.header;
        if (header.db != selected_) select(header.db);
        if (!key.active_times.empty()) write_aux(stream::kActiveTimesField, key.active_times);
        if (header.deadline != kNoDeadline) {
            put(Opcode::deadline_ms);
            out_.u64(static_cast<std::uint64_t>(header.deadline));
        }
        if (header.age_kind == SnapshotPlan::Age::idle) {
            put(Opcode::idle);
            out_.length(header.age);
        } else if (header.age_kind == SnapshotPlan::Age::frequency) {
            put(Opcode::frequency);
            out_.byte(static_cast<std::uint8_t>(header.age));
        }
        out_.byte(static_cast<std::uint8_t>(header.tag));
        out_.string(key.name);
    }

    Writer& out_;
    SnapshotStream& stream_;
    const SnapshotPlan& plan_;
    std::unordered_map<int, SnapshotPlan::DatabaseSize> unselected_;
    int selected_ = -1;
};

}  // namespace

Result<std::uint64_t> write_snapshot(ByteSink& sink, SnapshotStream& stream) {
    ReportingSink reporting{sink, stream};
    Writer out{stream.plan().options, reporting};
    KEEL_TRY(SnapshotWriter(out, stream).write());
    return out.written();
}

}  // namespace keel::rdb
