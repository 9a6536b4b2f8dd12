// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/families.h"

#include "datatypes/all_types.h"
#include "persistence/dump_commands.h"
#include "server/cluster/cluster_commands.h"
#include "server/cluster/cluster_scan.h"
#include "server/commands/acl_commands.h"
#include "server/commands/call_log_commands.h"
#include "server/commands/client_commands.h"
#include "server/commands/command_commands.h"
#include "server/commands/config_commands.h"
#include "server/commands/connection_commands.h"
#include "server/commands/consistency_commands.h"
#include "server/commands/debug_commands.h"
#include "server/commands/discovery_commands.h"
#include "server/commands/function_commands.h"
#include "server/commands/hot_key_commands.h"
#include "server/commands/latency_commands.h"
#include "server/commands/memory_commands.h"
#include "server/commands/migrate_commands.h"
#include "server/commands/module_commands.h"
#include "server/commands/namespace_commands.h"
#include "server/commands/observation_commands.h"
#include "server/commands/process_commands.h"
#include "server/commands/pubsub_commands.h"
#include "server/commands/replication_commands.h"
#include "server/commands/script_commands.h"
#include "server/commands/search_config_commands.h"
#include "server/commands/snapshot_commands.h"
#include "server/commands/transaction_commands.h"
#include "server/commands/verify_commands.h"
#include "server/fanout/shard_link_commands.h"
#include "server/request/consistency_prefix.h"
#include "server/sentinel/sentinel_commands.h"
#include "server/server.h"
#include "server/sites/site_commands.h"
#include "server/stores/store_commands.h"

namespace keel {

template <typename Family, typename Part>
void CommandFamilies::add(Server& server, Part& part) {
    auto family = std::make_shared<Family>(part);
    server.registry.add(Family::rows(), family.get());
    families_.push_back(std::move(family));
}

template <typename Family>
void CommandFamilies::add(Server& server) {
    add<Family>(server, server);
}

CommandFamilies::CommandFamilies(Server& server) {
    if (server.facts.sentinel) {
        server.registry.take_only(Flag::sentinel);
        add<SentinelCommands>(server, server.sentinel_deps);
    }
    add_data_commands(server.registry);
    server.registry.add(kCommandCommands);
    server.registry.add(kModuleCommands);
    add<ConnectionCommands>(server);
    add<ClientCommands>(server);
    add<TransactionCommands>(server);
    add<AclCommands>(server);
    add<ConfigCommands>(server);
    add<SearchConfigCommands>(server);
    add<PubSubCommands>(server);
    add<ObservationCommands>(server);
    add<ProcessCommands>(server);
    add<MemoryCommands>(server);
    add<CallLogCommands>(server);
    add<HotKeyCommands>(server);
    add<LatencyCommands>(server);
    add<DebugCommands>(server);
    add<ScriptCommands>(server);
    add<FunctionCommands>(server);
    add<SnapshotCommands>(server);
    add<DumpCommands>(server, server.debug.skip_checksums);
    add<MigrateCommands>(server);
    add<ReplicationCommands>(server);
    add<VerifyCommands>(server);
    add<NamespaceCommands>(server);
    add<StoreCommands>(server, server.stores);
    add<ClusterCommands>(server, server.cluster_deps);
    add<ClusterScan>(server, server.cluster_deps);
    add<ShardLinkCommands>(server, server.fanout);
    add<SiteCommands>(server, server.sites);
    add<ConsistencyCommands>(server);
    add<DiscoveryCommands>(server);
    server.dispatcher.set_prefix_command(server.registry.find(kConsistencyCommand));
}

CommandFamilies::~CommandFamilies() = default;

}  // namespace keel
