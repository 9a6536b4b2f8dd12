// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/foreign_keys.h"

#include <fmt/core.h>

#include <set>

#include "datatypes/keyspace/slot.h"
#include "persistence/posix_file_system.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "tools/backup/restore/command_keys.h"
#include "tools/backup/restore/snapshot_walk.h"

namespace keel::backup {

namespace {

// After a resharding, the snapshot has many foreign keys that the writes delete. Beyond a limit, they are deleted twice.
class ForeignKeys {
  public:
    ForeignKeys(const SlotMap& slots, Bytes del_name, TempFile deletions)
        : owned_(owned_slots(slots)), del_name_(del_name), deletions_(std::move(deletions)) {}

    Status add(std::int64_t database, Bytes key) {
        constexpr std::size_t kMaxPendingKeys = 200'000;
        if (!owned_[slot_of(key)]) pending_.emplace(database, key);
        return pending_.size() < kMaxPendingKeys ? Status{} : spill();
    }

    Status apply(const KeyedCommand& command) {
        const auto is = [&command](Bytes name) { return equal_nocase(command.arguments[0], name); };
        const Bytes first = command.arguments.size() > 1 ? command.arguments[1] : "";
        if (is("select")) database_ = parse_integer(first).value_or(0);
        if (is("flushall") || is("flushdb"))
            std::erase_if(pending_, [&](const auto& key) { return is("flushall") || key.first == database_; });
        // A module's command usually begins with its key.
        if (command.kind == KeyedCommand::Kind::unknown) return add(database_, first);
        const bool deletes = is("del") || is("unlink");
        for (const KeyPosition& position : command.keys) {
            const Bytes key = command.arguments[position.index];
            if (deletes && !pending_.empty()) pending_.erase({database_, std::string{key}});
            KEEL_TRY(deletes ? Status{} : add(database_, key));
        }
        return {};
    }

    // Returns the number of deletions.
    Result<std::uint64_t> append_to(const std::string& path) {
        KEEL_TRY(spill());
        if (count_ == 0) return count_;
        KEEL_TRY(const auto file, system_files().open_append(path));
        KEEL_TRY(deletions_.read_from(0, [&file](Bytes piece) { return append_all(*file, piece); }));
        KEEL_TRY(file->sync());
        return count_;
    }

  private:
    Status spill() {
        std::string commands;
        std::int64_t selected = -1;
        for (const auto& [database, key] : pending_) {
            if (std::exchange(selected, database) != database)
                append_request(commands, {"SELECT", integer_text(database)});
            append_request(commands, {del_name_, key});
        }
        count_ += pending_.size();
        pending_.clear();
        return deletions_.append(commands);
    }

    client::Slots owned_;
    Bytes del_name_;
    TempFile deletions_;
    std::set<std::pair<std::int64_t, std::string>> pending_;
    std::uint64_t count_ = 0;
    std::int64_t database_ = 0;
};

Status delete_foreign_keys_of(const Options& options, const Extraction& extraction, std::size_t index) {
    const ShardPlan& shard = extraction.plan.shards[index];
    const AofPaths aof = extraction.aof_paths(index);
    KEEL_TRY(TempFile deletions, TempFile::create(extraction.directory.path()));
    ForeignKeys keys{shard.slots, options.command_names.renamed("DEL"), std::move(deletions)};
    const auto visit_record = [&keys](Bytes /*record*/, const SnapshotKey* key) {
        return key == nullptr ? Status{} : keys.add(key->database, key->name);
    };
    KEEL_TRY(const Status decoded, walk_snapshot(aof.snapshot, visit_record));
    if (!decoded)
        fmt::print(stderr,
                   "Warning: cannot search {} for keys in other shards' slots: {}. Before CLUSTER MEET, check that "
                   "this node claims only its own slots\n",
                   Extraction::shard_name(index), decoded.error().text());
    const auto visit_command = [&keys](std::uint64_t /*number*/, const KeyedCommand& command) {
        return keys.apply(command);
    };
    KEEL_TRY(walk_commands(aof.commands, options.command_names, visit_command));
    KEEL_TRY(const std::uint64_t count, keys.append_to(aof.commands));
    if (count > 0)
        fmt::print(stderr, "Warning: skipped up to {} keys in slots that {} did not own. --timeline {} restores them\n",
                   count, Extraction::shard_name(index), shard.base.name.timeline);
    return {};
}

}  // namespace

Status delete_foreign_keys(const Options& options, const Extraction& extraction) {
    for (std::size_t index = 0; extraction.plan.is_cluster && index < extraction.plan.shards.size(); ++index) {
        KEEL_TRY(delete_foreign_keys_of(options, extraction, index));
    }
    return {};
}

}  // namespace keel::backup
