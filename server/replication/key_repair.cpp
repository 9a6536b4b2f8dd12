// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/key_repair.h"

#include <algorithm>
#include <string>
#include <vector>

#include "conf/settings/snapshot.h"
#include "datatypes/cold/store.h"
#include "datatypes/command/effects.h"
#include "datatypes/core/rdb_tags.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/rdb/dump.h"
#include "persistence/rdb/snapshot_stream.h"
#include "persistence/rdb/writer.h"
#include "replication/node.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/script/scripting.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {

// Serializing a value blocks the primary, and loading it blocks every replica.
constexpr std::size_t kMaxRepairedValueBytes = std::size_t{8} << 20;
constexpr std::size_t kMaxRepairedAllocations = 100'000;

bool is_too_large_to_repair(const ValueRef& value) {
    const TypeOps& ops = type_ops(value.type);
    return ops.free_effort(value) > kMaxRepairedAllocations || ops.memory(value) > kMaxRepairedValueBytes;
}

// As far as that is known without loading it.
bool is_too_large_to_load(const Entry& entry) {
    if (!entry.is_cold()) return false;
    const std::size_t min_count = cold::kOps.count(entry.value());
    return std::max(cold::View{entry.payload()}.stored_bytes(), min_count) > kMaxRepairedValueBytes;
}

// Whether the stream and the AOF may hold payloads that Redis 7.0 cannot load.
bool allows_newer_payloads(const ReplicationDependencies& deps) {
    const auto& replicas = deps.replicator.node().replicas().all();
    return deps.settings.snapshot.compatible_with == Snapshot::CompatibleWith::oldest &&
           std::all_of(replicas.begin(), replicas.end(), [](const repl::Replica* replica) {
               return replica->state == repl::Replica::State::greeting || replica->loads_rdb14;
           });
}

std::optional<std::string> repair_payload(const ReplicationDependencies& deps, const ValueRef& value) {
    if (is_too_large_to_repair(value)) return std::nullopt;
    const RdbDialect dialect = rdb::dialect_for(Snapshot::CompatibleWith::oldest, value);
    const TypeOps& ops = type_ops(value.type);
    const Result<RdbTag> tag = ops.tag(value, dialect);
    if (!tag || (dialect.version != kRedis70.version && !allows_newer_payloads(deps))) return std::nullopt;
    rdb::Writer out{{.squeeze = false, .checksum = true}};
    rdb::write_payload(out, *tag, dialect.version, [&](Saver& saver) { ops.save(value, *tag, saver).finish(); });
    return std::string{out.bytes()};
}

using RepairCommand = std::vector<std::string>;

// Empty if there is none. An error if the value cannot be read.
Result<RepairCommand> repair_command(const ReplicationDependencies& deps, const repl::verify::KeyName& key) {
    // Other DatasetParts need a full resync. Replacing an index would make every replica build it again.
    if (key.db == repl::verify::kLibraryDb && key.name.starts_with(repl::verify::kIndexMark)) return RepairCommand{};
    // FUNCTION DELETE would fail on the replicas that do not have the library.
    if (key.db == repl::verify::kLibraryDb)
        return RepairCommand{"FUNCTION", "RESTORE", deps.scripting.libraries.dump(), "FLUSH"};
    if (key.db >= deps.keyspace.count()) return RepairCommand{};
    // An expired key counts until the primary deletes it.
    const Entry* const entry = deps.keyspace.db(key.db).table().find(key.name, hash_key(key.name));
    if (entry == nullptr) return RepairCommand{"UNLINK", key.name};
    if (is_too_large_to_load(*entry)) return RepairCommand{};
    KEEL_TRY(const cold::LoadedValue value, cold::value_of(deps.keyspace, *entry));
    const std::optional<std::string> payload = repair_payload(deps, value.get());
    if (!payload) return RepairCommand{};
    const UnixMs expiry = entry->has_deadline() ? std::max<UnixMs>(entry->deadline(), 1) : 0;
    return RepairCommand{"RESTORE", key.name, std::to_string(expiry), *payload, "REPLACE", "ABSTTL"};
}

}  // namespace

repl::verify::Coordinator::Host::Repair propagate_repair(const ReplicationDependencies& deps,
                                                         const repl::verify::KeyName& key) {
    Result<RepairCommand> command = repair_command(deps, key);
    if (!command || command->empty()) return {.is_unreadable = !command};
    const int db = std::max(key.db, 0);
    const std::uint64_t before = deps.stream.position();
    Effects effects;
    effects.set_heard(true);
    effects.replicate_as(db, *std::move(command));
    deps.stream.note(effects, nullptr, db);
    return {.bytes = deps.stream.position() - before};
}

}  // namespace keel
