// SPDX-License-Identifier: BSD-3-Clause
//
// INFO namespaces
#include "conf/eviction_policies.h"
#include "datatypes/keyspace/namespaces.h"
#include "server/info/sections.h"
#include "server/namespaces/change_feeds.h"
#include "server/server.h"

namespace keel::info {

namespace {

void write_namespace(const NamespaceSettings& settings, EvictionPolicy policy, const Namespaces::Totals& totals,
                     std::uint64_t feed_length, MetricSink& out) {
    const Labels labels{{"name", settings.name}};
    std::string line;
    const auto add = [&](Bytes name, MetricId id, std::uint64_t value) {
        line += fmt::format("{}={},", name, value);
        out.sample(id, labels, value);
    };
    add("keys", "keel_namespace_keys", totals.keys);
    add("bytes", "keel_namespace_bytes", totals.bytes);
    add("maxmemory", "keel_namespace_max_bytes", settings.max_bytes);
    add("hits", "keel_namespace_hits_total", totals.counters.hits);
    add("misses", "keel_namespace_misses_total", totals.counters.misses);
    add("expired", "keel_namespace_expired_keys_total", totals.counters.expired);
    add("evicted", "keel_namespace_evicted_keys_total", totals.counters.evicted);
    add("refused", "keel_namespace_refused_requests_total", totals.counters.refused);
    add("feed_length", "keel_namespace_feed_length", feed_length);
    add("scanning", "keel_namespace_scanning", totals.is_pending ? 1 : 0);
    const Bytes policy_name = keel::eviction_policy_name(policy);
    const Bytes level = level_name(settings.level);
    out.sample("keel_namespace_info", {{"name", settings.name}, {"policy", policy_name}, {"consistency", level}}, 1);
    out.line(fmt::format("namespace_{}", settings.name), "{}policy={},consistency={}", line, policy_name, level);
}

}  // namespace

void namespaces(const Server& server, MetricSink& out) {
    const Namespaces* const all = server.keyspace.namespaces();
    if (all == nullptr) return;
    for (const auto& space : all->named()) {
        const Namespaces::Totals totals{space->keys(), space->bytes(), space->counters, space->is_pending()};
        const NamespaceSettings& settings = space->settings();
        const std::uint64_t feed_length = settings.has_feed() ? server.feeds->directory().length(settings) : 0;
        write_namespace(settings, space->policy(), totals, feed_length, out);
    }
    write_namespace({.name = std::string{kDefaultNamespace}}, server.settings.memory.policy, all->default_totals(), 0,
                    out);
}

}  // namespace keel::info
