// SPDX-License-Identifier: BSD-3-Clause
#include "server/features.h"

#include <algorithm>

#include "conf/settings/clients.h"
#include "conf/settings/memory.h"
#include "datatypes/command/growth.h"
#include "server/cluster/cluster_node.h"
#include "server/core/cold_keys.h"
#include "server/fanout/fanout_service.h"
#include "server/namespaces/change_feeds.h"
#include "server/namespaces/namespace_limits.h"
#include "server/net/tls_channel.h"
#include "server/replication/backup_watch.h"
#include "server/replication/group_report.h"
#include "server/replication/stranded_clients.h"
#include "server/request/partial_flushes.h"
#include "server/search/search_service.h"
#include "server/server.h"
#include "server/sites/site_service.h"
#include "server/stores/backing_stores.h"
#include "server/tier/namespace_cooling.h"
#include "server/tier/tier.h"

namespace keel {

namespace {

// It is a Service only so that the server owns it.
class ServerGrowthLimits final : public Service, public GrowthLimits {
  public:
    explicit ServerGrowthLimits(Server& server) : Service(server.services), server_(server) {
        set_enabled(false);
        server.dispatcher.context().growth_limits = this;
    }
    [[nodiscard]] bool is_enforced() const override { return server_.reclaimer.may_evict(); }
    [[nodiscard]] std::uint64_t counted_bytes() const override { return server_.evictor.used_bytes(); }

  private:
    const Server& server_;
};

// Connects the Shares, which the clients own, with the settings and the event loop.
class UserLimitService final : public Service {
  public:
    explicit UserLimitService(Server& server)
        : Service(server.services), server_(server), shares_(server.clients.shares()) {}

    void apply_settings() override {
        shares_.set_limits(server_.settings.clients.user_limits);
        set_enabled(shares_.has_ceilings());
    }
    void cron() override {
        constexpr unsigned kCallsBetweenRemovals = 100;
        if (++calls_ % kCallsBetweenRemovals != 0 || server_.dispatcher.running() != nullptr) return;
        shares_.remove_unused([this](Bytes user) { return server_.users.find(user) != nullptr; });
    }
    void reset_counters() override { shares_.reset_counters(); }
    void settle() override { shares_.wake_throttled(); }
    [[nodiscard]] std::int64_t next_work_us(std::int64_t /*now_us*/) const override { return shares_.next_wake_us(); }

  private:
    const Server& server_;
    Shares& shares_;
    unsigned calls_ = 0;
};

}  // namespace

std::vector<std::unique_ptr<Service>> make_features(Server& server) {
    std::vector<std::unique_ptr<Service>> features;
    features.push_back(std::make_unique<UserLimitService>(server));
    if (server.facts.sentinel) return features;
    features.push_back(std::make_unique<StrandedClients>(server.services, server.replication_deps));
    features.push_back(std::make_unique<BackupWatch>(server.core, server.replication_deps));
    features.push_back(std::make_unique<GroupReport>(server.services, server.replication_deps));
    features.push_back(std::make_unique<ServerGrowthLimits>(server));
    auto flushes = std::make_unique<PartialFlushes>(server);
    server.dispatcher.context().flusher = server.partial_flushes = flushes.get();
    features.push_back(std::move(flushes));
    return features;
}

namespace {

void update_loads_keys(Server& server) {
    server.shares_keys = server.keyspace.shared.any();
    server.loads_keys = server.tier || (server.stores && !server.settings.stores.all.empty()) || server.shares_keys;
    auto& on_fetch = server.dispatcher.prefetcher().on_fetch;
    on_fetch = nullptr;
    if (server.shares_keys) on_fetch = [&server](auto calls) { server.sites->recorder().prefetch(calls); };
}

void create_stores(Server& server) {
    const auto admit_write = [&server] { return server.own_writes.admit_loaded_row(); };
    cluster::ThisNode* const node = server.cluster ? &server.cluster->rules() : nullptr;
    server.stores = std::make_unique<BackingStores>(
        stores::Dependencies{server.core, server.append_log, server.replicator, server.voter_quorum, *server.exporter,
                             server.settings_exchange.primary_profile(), node, admit_write});
    server.backed_slots = server.stores.get();
    server.evictor.set_cached_rows(server.stores.get());
    server.settings_comparison.publish(stores::kLifetimesSetting,
                                       [&server] { return server.stores->published_lifetimes(); });
}

std::unique_ptr<ChangeFeeds> make_feeds(Server& server) {
    const auto owns_slot = [&server](unsigned slot) {
        const cluster::Nodes& nodes = server.cluster->rules().nodes();
        return nodes.owner(slot) == &nodes.leader();
    };
    const auto is_far_over = [&server] {
        return server.settings.memory.max_bytes != 0 &&
               server.evictor.excess_bytes() > max_promotion_excess(server.settings);
    };
    return std::make_unique<ChangeFeeds>(FeedDependencies{server.core, owns_slot, is_far_over});
}

void apply_feed_settings(Server& server) {
    if (std::ranges::none_of(server.settings.namespaces.all, &NamespaceSettings::has_feed)) {
        server.after_command.set_stream(&server.stream);
        server.removals.set_last_value_reader(nullptr);
        server.reclaimer.limit_expiry_us = nullptr;
        return server.feeds.reset();
    }
    server.reclaimer.limit_expiry_us = [&server](std::int64_t slice_us) {
        return server.feeds->limit_expiry_us(slice_us);
    };
    if (!server.feeds) server.feeds = make_feeds(server);
    FeedWriter& writer = server.feeds->writer();
    server.after_command.set_stream(&server.stream, &writer);
    server.removals.set_last_value_reader(
        [&writer](const Database& db, const Entry& entry) { writer.keep_last_value(db, entry); });
    server.feeds->directory().configure();
}

void apply_namespace_settings(Server& server) {
    const bool had_namespaces = server.namespace_limits != nullptr;
    server.namespace_limits.reset();
    server.memory.configure_keyspace();
    if (!had_namespaces && server.settings.namespaces.all.empty()) return;
    server.namespace_levels.update();
    server.consistency.note_namespace_change();
    apply_feed_settings(server);
    server.clients.each([](Session& session) { session.consistency.min_level = ConsistencyLevel::eventual; });
    if (server.keyspace.namespaces() == nullptr) return;
    const auto make_cooling = [&server](const Namespace& space) -> std::unique_ptr<LimitCooling> {
        return std::make_unique<tier::NamespaceCooling>(server.tier, space, server.settings.tier, server.clock);
    };
    server.namespace_limits =
        std::make_unique<NamespaceLimits>(server.core, server.evictor, server.reclaimer, make_cooling);
}

}  // namespace

std::unique_ptr<SearchService> make_search(Server& server) {
    return std::make_unique<SearchService>(
        SearchService::Dependencies{server.core, server.replicator, server.snapshots, server.memory_limit,
                                    server.memory.guard, [&server] { server.sliced_replies.wake_waiting(); }});
}

std::unique_ptr<SiteService> make_sites(Server& server) {
    const auto run_handler = [&server](Context& cx, const Call& call) {
        return server.tier ? server.tier->run(cx, call) : call.command->run(cx);
    };
    return std::make_unique<SiteService>(sites::Dependencies{
        server.core, server.append_log, server.replicator, server.migrations, server.source, server.memory_limit,
        server.source.forkless(), server.dispatcher.context(), run_handler, [&server] { update_loads_keys(server); }});
}

void set_up_fanout(Server& server) {
    server.fanout = std::make_unique<FanoutService>(FanoutDependencies{
        server.cluster_deps, server.users,
        [&server](int socket) -> Session& {
            return server.clients.adopt({socket, "shardlink:0", "shardlink:0", false, false, nullptr});
        },
        [&server](std::uint64_t session_id) { server.sliced_replies.wake(session_id); },
        [&server](Session& session, const Call& call) {
            return server.dispatcher.check_permissions(session, call, acl::Where::toplevel);
        }});
    server.dispatcher.context().shards = server.fanout.get();
    server.search->join_cluster(server.cluster_deps, *server.fanout);
    server.migrations.on_key_moved = [&server](Bytes key) {
        server.cluster->departures().note(slot_of(key), server.clock.steady_us());
    };
}

Status configure_tier(Server& server) {
    if (!server.tier && server.settings.tier.mode != TierMode::off && !server.sentinel) {
        server.tier = std::make_unique<Tier>(Tier::Dependencies{server.core, server.key_gate, server.reclaimer,
                                                                server.memory_limit, server.memory.holes});
        update_loads_keys(server);
    }
    return server.tier ? server.tier->configure() : Status{};
}

// Namespaces come last, because their eviction depends on the stores.
void apply_feature_settings(Server& server) {
    if (server.sentinel) return server.services.apply_settings();
    if (!server.stores && !server.settings.stores.all.empty()) create_stores(server);
    server.services.apply_settings();
    update_loads_keys(server);
    apply_namespace_settings(server);
}

}  // namespace keel
