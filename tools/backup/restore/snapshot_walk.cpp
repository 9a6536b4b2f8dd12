// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/snapshot_walk.h"

#include <optional>

#include "datatypes/core/active_times.h"
#include "datatypes/keyspace/lazy_free.h"
#include "datatypes/timeseries/series.h"
#include "persistence/posix_file_system.h"
#include "persistence/rdb/snapshot_file.h"
#include "persistence/rdb/snapshot_loader.h"
#include "tools/backup/progress.h"

namespace keel::backup {

namespace {

// Keeps the bytes that the decoder has read, until they are released.
class RetainingSource final : public rdb::ByteSource {
  public:
    explicit RetainingSource(rdb::ByteSource& source) : source_(source) {}

    Result<std::size_t> read(char* to, std::size_t room) override {
        retained_.erase(0, released_ - retained_from_);
        retained_from_ = released_;
        KEEL_TRY(const std::size_t size, source_.read(to, room));
        retained_.append(to, size);
        return size;
    }
    // Valid until the next read.
    [[nodiscard]] Bytes view(std::uint64_t begin, std::uint64_t end) const {
        return Bytes{retained_}.substr(begin - retained_from_, end - begin);
    }
    [[nodiscard]] Bytes release(std::uint64_t end) { return view(std::exchange(released_, end), end); }

  private:
    rdb::ByteSource& source_;
    std::string retained_;
    std::uint64_t retained_from_ = 0;
    std::uint64_t released_ = 0;
};

// All that a loader needs in order to store nothing.
struct KeyWitness final : rdb::Witness, KeyspaceListener {
    Status on_key(const rdb::StoredKey& stored) override {
        const bool is_series = stored.value != nullptr && stored.value->type == Type::timeseries;
        key =
            SnapshotKey{stored.db, std::string{stored.name}, stored.deadline,
                        is_series && static_cast<const timeseries::Series*>(stored.value->payload)->links() != nullptr};
        return {};
    }
    Result<bool> on_field(Bytes /*name*/, Bytes /*value*/) override { return true; }
    void on_expired(Database& /*db*/, const Entry& /*entry*/) override {}
    void on_evicted(Database& /*db*/, const Entry& /*entry*/) override {}

    std::optional<SnapshotKey> key;
};

bool describes_next_key(Bytes record, bool is_from_valkey) {
    switch (static_cast<rdb::Opcode>(record.front())) {
        case rdb::Opcode::deadline_ms:
        case rdb::Opcode::deadline_s:
        case rdb::Opcode::idle:
        case rdb::Opcode::frequency: return true;
        case rdb::Opcode::slot_import: return !is_from_valkey;
        case rdb::Opcode::aux: return rdb::Reader{record.substr(1)}.string().value_or("") == stream::kActiveTimesField;
        default: return false;
    }
}

}  // namespace

Result<Status> walk_snapshot(const std::string& path, const RecordVisitor& visit) {
    constexpr std::size_t kChecksumBytes = 8;
    KEEL_TRY(rdb::FileSource file, rdb::FileSource::open(system_files(), path));
    RetainingSource source{file};
    rdb::Reader reader{source, file.size()};
    KeyWitness witness;
    LazyFree lazy_free{nullptr};
    Keyspace keyspace{1, lazy_free, witness, 0};
    rdb::SnapshotLoader loader{
        reader, keyspace, default_settings(), {.check_sum = false, .drop_due = false, .witness = &witness}};
    Progress progress{"Searching the snapshot"};
    for (bool is_last = false; !is_last;) {
        const std::uint64_t begin = reader.offset();
        const Result<bool> step = loader.step(1);  // one record
        if (!step) return Status{step.error()};
        is_last = *step;
        if (describes_next_key(source.view(begin, reader.offset()), reader.from_valkey())) continue;
        Bytes record = source.release(reader.offset());
        if (is_last && loader.version() >= rdb::kFirstWithChecksum) record.remove_suffix(kChecksumBytes);
        KEEL_TRY(visit(record, witness.key ? &*witness.key : nullptr));
        witness.key.reset();
        KEEL_TRY(progress.update(static_cast<std::int64_t>(begin), static_cast<std::int64_t>(file.size())));
    }
    return Status{};
}

}  // namespace keel::backup
