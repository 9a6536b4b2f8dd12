// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/claim.h"

#include <fmt/core.h>

#include <random>

#include "tools/migrate/key_walk.h"

namespace keel::migrate {

namespace {

constexpr Bytes kRunPrefix = "keel-migrate-";

const std::string& run_name() {
    static const std::string name = [] {
        std::random_device random;
        return fmt::format("{}{:08x}{:08x}", kRunPrefix, random(), random());
    }();
    return name;
}

Result<ReplyValue> call_on_claim(Deployment& target, client::Command command) {
    command.emplace(command.begin() + 1, kClaimKey);
    Node& node = target.node_of(kClaimKey);
    KEEL_TRY(node.select(0));
    return node.call(command);
}

Status set_claim_fields(Deployment& target, std::initializer_list<Bytes> fields) {
    Node& node = target.node_of(kClaimKey);
    KEEL_TRY(node.select(0));
    std::vector<Bytes> command{"HMSET", kClaimKey};
    command.append_range(fields);
    node.queue({"MULTI"});
    node.queue(command);
    node.queue({"XGROUP", "HELP"});
    node.queue({"EXEC"});
    Status outcome;
    for (const Bytes name : {"MULTI", "HMSET", "XGROUP HELP", "HMSET"}) {
        KEEL_TRY(const ReplyValue reply, node.receive());
        const ReplyValue& result = reply.elements.empty() ? reply : reply.elements.front();
        if (outcome && result.is_error()) outcome = node.refusal(name, result);
    }
    return outcome;
}

// Returns the IDs of their connections.
Result<std::vector<std::string>> find_other_runs(Node& node) {
    KEEL_TRY(const ReplyValue list, node.call({"CLIENT", "LIST", "TYPE", "normal"}));
    std::vector<std::string> ids;
    for (const Bytes line : client::split(list.text, "\r\n")) {
        if (!line.contains(kRunPrefix)) continue;
        const client::InfoFields fields{line, " ", '='};
        if (fields.text("name").starts_with(kRunPrefix) && fields.text("name") != run_name())
            ids.push_back(fields.text("id"));
    }
    return ids;
}

}  // namespace

Result<std::optional<Claim>> read_claim(Deployment& target) {
    KEEL_TRY(const ReplyValue fields, call_on_claim(target, {"HGETALL"}));
    if (client::field(fields, "source").text.empty()) return std::optional<Claim>{};
    const auto text = [&](Bytes name) { return client::field(fields, name).text; };
    return std::optional{Claim{text("source"), text("switch"), text("run") == run_name(), text("fence") == "none",
                               text("notifications") == "enabled",
                               Baseline{text("source-ids"), text("client-writes")}}};
}

Status write_claim(Deployment& target, const Endpoint& source, const Baseline& baseline) {
    return set_claim_fields(target, {"source", source.name(), "run", run_name(), "source-ids", baseline.source_ids,
                                     "client-writes", baseline.client_writes, "fence", ""});
}

Status record_new_switch(Deployment& target, bool has_fence) {
    return set_claim_fields(target, {"switch", run_name(), "fence", has_fence ? "used" : "none"});
}

Status record_baseline(Deployment& target, const Baseline& baseline) {
    return set_claim_fields(target, {"source-ids", baseline.source_ids, "client-writes", baseline.client_writes});
}

Status record_notifications(Deployment& target, bool are_enabled) {
    return set_claim_fields(target, {"notifications", are_enabled ? "enabled" : "unchanged"});
}

Status delete_claim(Deployment& target) {
    KEEL_TRY(call_on_claim(target, {"DEL"}));
    return {};
}

Status name_connection(Node& node) {
    KEEL_TRY(node.call({"CLIENT", "SETNAME", run_name()}));
    return {};
}

Result<bool> has_other_runs(Node& node) {
    KEEL_TRY(const std::vector<std::string> ids, find_other_runs(node));
    return !ids.empty();
}

Status disconnect_other_runs(Node& node) {
    KEEL_TRY(const std::vector<std::string> ids, find_other_runs(node));
    for (const std::string& id : ids) {
        KEEL_TRY(node.call({"CLIENT", "KILL", "ID", id}));
    }
    return {};
}

Status disconnect_other_runs(Deployment& deployment) {
    for (Shard& shard : deployment.shards()) {
        KEEL_TRY(disconnect_other_runs(shard.node));
    }
    return {};
}

}  // namespace keel::migrate
