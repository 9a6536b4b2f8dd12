// SPDX-License-Identifier: BSD-3-Clause
//
// The data of one moment, as a sequence of keys. A sink (an RDB file, an AOF base, a replica) reads it with blocking calls, and
// does not know whether it runs in a forked child, on a thread beside the server, or in SAVE.
//
//     SnapshotContent ── plan_snapshot() ──> SnapshotPlan ──> SnapshotStream ── each_key() ──> sink
//
// A plan is a copy of all that the sink needs besides the keys: settings may change while it runs.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings/snapshot.h"
#include "conf/settings_view.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/rdb/writer.h"

namespace keel::rdb {

// What is saved, and how.
struct SnapshotContent {
    const Keyspace& keyspace;
    const SettingsView& settings;
    std::vector<std::pair<std::string, std::string>> facts{};  // aux fields
    bool without_keys = false;                                 // the functions alone
    bool without_functions = false;
    std::optional<Snapshot::CompatibleWith> form{};  // else as the settings say
    std::optional<SlotFilter> slots{};               // only their keys, and no parts; for cluster mode
    bool as_payloads = false;                        // each value in its own RDB version, as by DUMP
};

struct SnapshotPlan {
    // Which of a key's ages the eviction policy needs.
    enum class Age : std::uint8_t { none, idle, frequency };
    struct DatabaseSize {
        int db;
        std::uint64_t keys;
        std::uint64_t keys_with_ttl;
    };
    struct SavedField {
        PartField field;
        SavedValues values;
    };

    std::vector<std::pair<std::string, std::string>> facts;
    std::vector<SavedField> fields;       // of the DatasetParts, in the order of their kinds; without the stepped ones
    std::vector<DatabaseSize> databases;  // those with keys to save, in ascending order
    std::optional<SlotFilter> slots;
    Snapshot::CompatibleWith form;
    std::optional<RdbDialect> dialect;  // none: SnapshotContent::as_payloads
    Age age;
    Writer::Options options;
    std::int32_t key_delay_us;  // rdb-key-save-delay
    bool has_stepped_fields;    // whether the stream asks the parts for them
    // The largest payload or element that fits in `memory-limit` as the argument of a command.
    std::uint64_t max_argument_bytes = UINT64_MAX;

    // How long to sleep after this many keys.
    [[nodiscard]] std::int64_t delay_after_us(std::uint64_t keys) const;
};

[[nodiscard]] SnapshotPlan plan_snapshot(const SnapshotContent& content);

// The dialect that the settings ask for; by default the oldest that can hold the data.
[[nodiscard]] RdbDialect dialect_for(Snapshot::CompatibleWith form, const Keyspace& keyspace);
// The same for one value.
[[nodiscard]] RdbDialect dialect_for(Snapshot::CompatibleWith form, const ValueRef& value);

// A key without its value.
struct SavedKey {
    struct Header {
        UnixMs deadline;
        std::uint64_t age;  // as `age_kind` says
        int db;
        std::uint16_t version;  // of the dialect that `tag` belongs to
        RdbTag tag;
        SnapshotPlan::Age age_kind;
    };
    Header header;
    Bytes name;
    std::string active_times{};  // of a stream's consumers, if `tag` cannot hold them
};

// The error names the key. The tag of a cold value is known only when it is read.
[[nodiscard]] Result<SavedKey> describe_key(const SnapshotPlan& plan, const Keyspace& keyspace, int db,
                                            const Entry& entry);

class SnapshotStream {
  public:
    using SaveValue = absl::FunctionRef<void(Saver&)>;
    // Must call `save_value` once, unless it fails.
    using KeyVisitor = absl::FunctionRef<Status(const SavedKey& key, SaveValue save_value)>;

    explicit SnapshotStream(SnapshotPlan plan) : plan_(std::move(plan)) {}
    virtual ~SnapshotStream() = default;

    [[nodiscard]] const SnapshotPlan& plan() const { return plan_; }
    // All keys, expired ones too, in any order: the databases may alternate. May be called once.
    virtual Status each_key(KeyVisitor visit) = 0;
    // The sink has written something. An error: the snapshot was cancelled.
    virtual Status note_progress() { return {}; }
    // Runs `publish`, which replaces a file, unless the snapshot was cancelled. A cancellation waits until it returns.
    virtual Status commit(absl::FunctionRef<Status()> publish) { return publish(); }

    // each_key() passes it the values of the stepped fields, before the keys.
    std::function<Status(Bytes field, Bytes value)> stepped_sink = [](Bytes, Bytes) { return Status{}; };

  private:
    SnapshotPlan plan_;
};

// Reads the keyspace directly, which must not change meanwhile.
class KeyspaceStream final : public SnapshotStream {
  public:
    // Called now and then with the number of keys since the last call, and at the end.
    using KeysWritten = std::function<void(std::uint64_t keys)>;

    explicit KeyspaceStream(const SnapshotContent& content, KeysWritten tell = {})
        : SnapshotStream(plan_snapshot(content)), keyspace_(content.keyspace), tell_(std::move(tell)) {}

    Status each_key(KeyVisitor visit) override;

  private:
    Status each_cold_key_of(int db, std::size_t count, KeyVisitor visit);

    const Keyspace& keyspace_;
    KeysWritten tell_;
};

// Passes bytes on in pieces, and reports each as progress.
class ReportingSink final : public ByteSink {
  public:
    ReportingSink(ByteSink& sink, SnapshotStream& stream) : sink_(sink), stream_(stream) {}
    Status write(Bytes bytes) override;

  private:
    ByteSink& sink_;
    SnapshotStream& stream_;
};

}  // namespace keel::rdb
