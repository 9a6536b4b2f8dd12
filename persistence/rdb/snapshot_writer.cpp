// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/snapshot_writer.h"

#include <fmt/core.h>

#include <unordered_map>

#include "datatypes/core/active_times.h"
#include "datatypes/search/migration/module_data.h"
#include "datatypes/search/saved_indexes.h"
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
        for (const auto& [name, value] : plan_.facts) {
            if (!search::is_search_data(name)) write_aux(name, value);
        }
        KEEL_TRY(write_site_state());
        write_module_data(search::kRedisIndexData);
        for (const std::string& code : plan_.libraries) {
            put(Opcode::function2);
            out_.string(code);
        }
        stream_.graph_sink = [this](Bytes chunk) {
            put(Opcode::aux);
            out_.string(search::kGraphField);
            out_.length(chunk.size());  // links hardly compress
            out_.raw(chunk);
            return out_.status() ? Status{} : Status{out_.status().error()};
        };
        KEEL_TRY(stream_.each_key([this](const SavedKey& key, SnapshotStream::SaveValue save_value) {
            write_key(key);
            save_value(out_);
            return out_.status() ? Status{} : Status{out_.status().error()};
        }));
        write_module_data(search::kRedisDictionaryData);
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

    Status write_site_state() {
        return plan_.site.each([this](Bytes part) {
            put(Opcode::aux);
            out_.string(kSiteField);
            out_.length(part.size());  // without LZF: most of a large journal is already compressed
            out_.raw(part);
            return out_.status() ? Status{} : Status{out_.status().error()};
        });
    }

    void write_module_data(Bytes type) {
        for (const auto& [name, record] : plan_.facts) {
            if (name != type) continue;
            put(Opcode::module_aux);
            out_.raw(record);
        }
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
