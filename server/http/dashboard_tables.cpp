// SPDX-License-Identifier: BSD-3-Clause
#include <algorithm>
#include <vector>

#include "conf/user_limit_lines.h"
#include "server/acl/permitted_keys.h"
#include "server/cluster/cluster_node.h"
#include "server/core/request_tracer.h"
#include "server/http/dashboard_api.h"
#include "server/http/json_writer.h"
#include "server/http/permissions.h"
#include "server/memory/prefix_report.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr std::size_t kMaxTableRows = 10;

std::string shown_name(Bytes name, bool is_truncated) { return fmt::format("{}{}", name, is_truncated ? "..." : ""); }

acl::PermittedKeys keys_for(const Server& server, const acl::User& user, Bytes command) {
    return {user, *server.users.commands().find(command)};
}

// A truncated name could be that of any key.
bool may_show(const acl::PermittedKeys& keys, int db, Bytes name, bool is_truncated) {
    return is_truncated ? keys.has_prefix(db, "", Use::read) : keys.has_key(db, name, Use::read);
}

// Arguments contain keys and values, and an entry does not record its database.
void write_slow_commands(Server& server, const acl::User& user, JsonWriter& json) {
    constexpr std::size_t kMaxArguments = 32;
    constexpr std::size_t kMaxBytes = 200;
    const bool shows_arguments = keys_for(server, user, "slowlog|get").has_all_keys(Use::read);
    if (!shows_arguments) json.member("note", Bytes{"Arguments are hidden, because this user may not read all keys."});
    const auto write_text = [&json](Bytes text) {
        json.value(shown_name(text.substr(0, kMaxBytes), text.size() > kMaxBytes));
    };
    const auto& entries = server.call_logs.slow.entries();
    json.key("rows").array([&] {
        for (std::size_t row = 0; row < std::min(entries.size(), kMaxTableRows); ++row) {
            const CallLog::Entry& entry = entries[row];
            json.object([&] {
                json.member("time_s", entry.time_s);
                json.member("duration_us", entry.figure);
                json.key("command").array([&] {
                    const std::size_t shown = std::min(entry.words.size(), shows_arguments ? kMaxArguments : 1);
                    for (std::size_t i = 0; i < shown; ++i) write_text(entry.words[i]);
                });
                json.member("client", entry.peer);
                json.key("client_name");
                write_text(entry.client_name);
            });
        }
    });
}

void write_request(const RequestTrace& request, const acl::PermittedKeys& permitted, JsonWriter& json) {
    json.member("command", request.command);
    json.member("db", request.db);
    json.member("time_s", request.start_us / 1'000'000);
    json.member("duration_us", request.duration_ns / 1000);
    json.member("active_us", request.active_ns / 1000);
    json.member("error", request.error_code);
    json.member("client", request.client_address);
    json.member("client_name", request.client_name);
    json.member("user", request.user);
    json.member("trace_id", fmt::format("{:016x}{:016x}", request.context.trace_id[0], request.context.trace_id[1]));
    json.key("keys").array([&] {
        if (!permitted.has_all_keys(Use::read)) return;  // a transaction may have keys of several databases
        for (const std::string& key : request.keys) json.value(key);
    });
    json.key("phases").array([&] {
        for (const PhaseSpan& span : request.phases) {
            json.object([&] {
                json.member("name", phase_name(span.phase));
                json.member("duration_us", span.duration_ns / 1000);
                json.member("is_idle", is_idle_phase(span.phase));
            });
        }
    });
}

void write_slow_requests(Server& server, const acl::User& user, JsonWriter& json) {
    const acl::PermittedKeys permitted = keys_for(server, user, "latency|requests");
    json.key("rows").array([&] {
        for (const RequestTrace* const request : server.tracer->slowest(kMaxTableRows))
            json.object([&] { write_request(*request, permitted, json); });
    });
}

void write_hot_keys(Server& server, const acl::User& user, JsonWriter& json) {
    constexpr std::size_t kCandidates = 100;
    server.hot_key_sampler.keep_alive(server.clock.steady_us());
    const acl::PermittedKeys permitted = keys_for(server, user, "hotkeys|get");
    std::size_t rows = 0;
    json.key("rows").array([&] {
        for (const HotKeySampler::HotKey& key : server.hot_key_sampler.hottest(kCandidates)) {
            if (!may_show(permitted, key.db, key.name, key.is_truncated) || ++rows > kMaxTableRows) continue;
            json.object([&] {
                json.member("key", shown_name(key.name, key.is_truncated));
                json.member("db", key.db);
                json.member("share", key.share);
            });
        }
    });
}

void write_big_keys(Server& server, const acl::User& user, JsonWriter& json) {
    constexpr std::int64_t kStaleUs = 30'000'000;
    server.key_sizes.ask(KeySizes::Wish::by_the_way);
    if (const std::int64_t age_us = server.key_sizes.age_us(); age_us < 0)
        json.member("note", Bytes{"The first scan of all keys is running."});
    else if (age_us > kStaleUs)
        json.member("note", fmt::format("From a scan that began {} seconds ago.", age_us / 1'000'000));
    const acl::PermittedKeys permitted = keys_for(server, user, "memory|prefixes");
    std::size_t rows = 0;
    json.key("rows").array([&] {
        for (const BigKey& key : server.key_sizes.big_keys()) {
            if (!may_show(permitted, key.db, key.name, key.is_truncated) || ++rows > kMaxTableRows) continue;
            json.object([&] {
                json.member("key", shown_name(key.name, key.is_truncated));
                json.member("db", key.db);
                json.member("type", type_ops(key.type).name);
                json.member("size", key.size);
                json.member("bytes", key.bytes);
            });
        }
    });
}

// Databases with keys, in which the user may run MEMORY PREFIXES. The one with the most keys comes first.
std::vector<int> databases_by_size(const Server& server, const acl::User& user) {
    std::vector<int> databases;
    for (int db = 0; db < server.keyspace.count(); ++db) {
        if (server.keyspace.db(db).size() != 0 && may_run(server, user, "memory|prefixes", db)) databases.push_back(db);
    }
    std::stable_sort(databases.begin(), databases.end(),
                     [&server](int a, int b) { return server.keyspace.db(a).size() > server.keyspace.db(b).size(); });
    return databases;
}

void write_prefixes(Server& server, const acl::User& user, JsonWriter& json) {
    constexpr std::size_t kMaxDatabases = 2;  // each can take a millisecond
    std::vector<int> databases = databases_by_size(server, user);
    if (databases.size() > kMaxDatabases) {
        databases.resize(kMaxDatabases);
        json.member("note", Bytes{"Of the two databases with the most keys. For the others, run MEMORY PREFIXES."});
    }
    const acl::PermittedKeys permitted = keys_for(server, user, "memory|prefixes");
    json.key("rows").array([&] {
        for (const int db : databases) {
            PrefixQuery query{.db = db, .count = kMaxTableRows};
            if (!permitted.has_prefix(db, "", Use::read))
                query.filter = [&permitted, db](Bytes key) { return permitted.has_key(db, key, Use::read); };
            const PrefixReport report = estimate_prefixes(server.keyspace, query, server.random, server.clock);
            for (const PrefixEstimate& row : report.prefixes) {
                json.object([&] {
                    json.member("prefix", row.prefix);
                    json.member("db", db);
                    json.member("keys", row.keys);
                    json.member("bytes", row.bytes);
                    json.member("no_ttl_share", row.no_ttl_share);
                    json.member("margin", std::max(row.keys_margin, row.bytes_margin));
                });
            }
        }
    });
}

void write_users(Server& server, const acl::User& /*user*/, JsonWriter& json) {
    std::vector<Shares::Report> reports = server.clients.shares().report();
    std::ranges::stable_sort(reports, std::greater{}, [](const Shares::Report& one) { return one.usage.cpu_ns; });
    reports.resize(std::min(reports.size(), kMaxTableRows));
    json.key("rows").array([&] {
        for (const Shares::Report& report : reports) {
            json.object([&] {
                json.member("user", report.user);
                json.member("limits", report.limit == nullptr ? std::string{} : user_limit_options(*report.limit));
                json.member("connections", report.connections);
                json.member("requests", report.usage.requests);
                json.member("cpu_us", report.usage.cpu_ns / 1000);
                json.member("throttled_us", report.throttled_us);
            });
        }
    });
}

void write_shard(const cluster::Node& primary, JsonWriter& json) {
    json.member("id", primary.id);
    json.member("address", host_and_port(primary.at.ip, primary.at.port != 0 ? primary.at.port : primary.at.tls_port));
    json.member("is_self", primary.is_self);
    json.member("is_failing", !primary.is_up());
    json.member("replicas", primary.replicas.size());
    json.key("ranges").array([&] {
        primary.slots.each_range([&json](unsigned first, unsigned last) {
            json.array([&] {
                json.value(first);
                json.value(last);
            });
        });
    });
}

void write_slot_map(Server& server, const acl::User& /*user*/, JsonWriter& json) {
    json.key("rows").array([&] {
        for (const auto& entry : server.cluster->rules().nodes().all()) {
            const cluster::Node& node = *entry.second;
            if (!node.is_replica && !node.in_handshake) json.object([&] { write_shard(node, json); });
        }
    });
}

struct DashboardTable {
    Bytes name;
    Bytes command;  // that the user must be permitted to run
    void (*write)(Server&, const acl::User&, JsonWriter&);
    bool reads_keys = false;
};

constexpr DashboardTable kDashboardTables[] = {
    {"slowlog", "slowlog|get", write_slow_commands},
    {"slow_requests", "latency|requests", write_slow_requests},
    {"hot_keys", "hotkeys|get", write_hot_keys},
    {"big_keys", "memory|prefixes", write_big_keys, true},
    {"prefixes", "memory|prefixes", write_prefixes, true},
    {"slots", "cluster|slots", write_slot_map},
    {"users", "acl|users", write_users},
};

void write_table(const DashboardTable& table, Server& server, const acl::User& user, JsonWriter& json) {
    const bool is_permitted =
        may_run(server, user, table.command) || (table.reads_keys && !databases_by_size(server, user).empty());
    if (!is_permitted)
        json.member("unavailable", fmt::format("This table needs the ACL permission +{}.", table.command));
    else if (table.reads_keys && server.loading.active())
        json.member("unavailable", Bytes{"The data is being loaded."});
    else if (table.reads_keys && server.dispatcher.running() != nullptr)
        json.member("unavailable", Bytes{"A long command or script is running."});
    else
        table.write(server, user, json);
}

}  // namespace

std::string dashboard_tables(Server& server, const acl::User& user) {
    JsonWriter json;
    json.object([&] {
        for (const DashboardTable& table : kDashboardTables) {
            if (server.sentinel || (table.name == "slots" && !server.cluster)) continue;
            json.key(table.name).object([&] { write_table(table, server, user, json); });
        }
    });
    return json.take();
}

}  // namespace keel
