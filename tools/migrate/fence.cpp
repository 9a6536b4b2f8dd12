// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/fence.h"

#include <fmt/core.h>
#include <xxhash.h>

#include <algorithm>

#include "tools/migrate/claim.h"
#include "tools/migrate/console.h"

namespace keel::migrate {

namespace {

constexpr const char* kFenceSetting = "min-replicas-to-write";
constexpr const char* kLagSetting = "min-replicas-max-lag";
constexpr std::int64_t kStageStep = 1'000'000;

FenceStage stage_of(Bytes value) {
    return static_cast<FenceStage>(std::clamp<std::int64_t>(parse_integer(value).value_or(0) / kStageStep, 0, 2));
}

std::string with_steps(Bytes value, std::int64_t steps) {
    return integer_text(parse_integer(value).value_or(0) % kStageStep + steps * kStageStep);
}

std::string committed_to(Bytes value, Bytes target_id) {
    constexpr std::uint64_t kTargets = 2000;  // the setting has 31 bits
    return with_steps(value, 2 + static_cast<std::int64_t>(XXH3_64bits(target_id.data(), target_id.size()) % kTargets));
}

Result<std::string> require_setting(Node& node, const char* name) {
    KEEL_TRY(const ReplyValue reply, node.call({"CONFIG", "GET", name}));
    if (reply.elements.size() != 2) return Error{fmt::format("{} hides the setting {}", node.name(), name)};
    return reply.elements[1].text;
}

Status expect_success(Node& node, Bytes command) {
    KEEL_TRY(const ReplyValue reply, node.receive());
    return reply.is_error() ? node.refusal(command, reply) : Status{};
}

// Returns the new value. A lag of 0 disables the check, so the operator's value then counts as 0.
Result<std::string> raise_on(Node& node) {
    KEEL_TRY(const std::string value, require_setting(node, kFenceSetting));
    KEEL_TRY(const std::string lag, require_setting(node, kLagSetting));
    std::string raised =
        with_steps(lag == "0" ? "0" : value, std::max<std::int64_t>(parse_integer(value).value_or(0) / kStageStep, 1));
    KEEL_TRY(node.call({"CONFIG", "SET", kFenceSetting, raised, kLagSetting, lag == "0" ? "10" : lag}));
    return raised;
}

Status lift_on(Node& node, bool is_primary) {
    KEEL_TRY(const std::string value, require_setting(node, kFenceSetting));
    if (stage_of(value) != FenceStage::open) {
        KEEL_TRY(node.call({"CONFIG", "SET", kFenceSetting, without_fence(value)}));
    }
    if (is_primary) {
        KEEL_TRY(node.ask({"CLIENT", "UNPAUSE"}));
    }
    return stage_of(value) == FenceStage::committed ? save_configuration(node, "Check its min-replicas-to-write")
                                                    : Status{};
}

}  // namespace

Result<std::optional<FenceStage>> read_fence_stage(Deployment& deployment) {
    FenceStage highest = FenceStage::open;
    for (Shard& shard : deployment.shards()) {
        KEEL_TRY(const std::optional<std::string> value, shard.node.setting(kFenceSetting));
        if (!value) return std::optional<FenceStage>{};
        highest = std::max(highest, stage_of(*value));
    }
    return std::optional{highest};
}

Result<bool> is_committed_to_other(Deployment& deployment, Bytes target_id) {
    for (Shard& shard : deployment.shards()) {
        KEEL_TRY(const std::optional<std::string> value, shard.node.setting(kFenceSetting));
        if (value && stage_of(*value) == FenceStage::committed && *value != committed_to(*value, target_id))
            return true;
    }
    return false;
}

std::string without_fence(Bytes value) { return with_steps(value, 0); }

Result<Fence> Fence::connect(Deployment& deployment) {
    Fence fence;
    fence.has_sentinels_ = deployment.kind() == Deployment::Kind::sentinel;
    for (const Shard& shard : deployment.shards()) {
        for (const client::Address& replica : shard.replicas) {
            if (const Status added = fence.add_member(deployment, replica, false); !added)
                print_warning(
                    fmt::format("{}. This replica keeps its min-replicas-to-write, so do not let a failover "
                                "promote it",
                                added.error().text()));
        }
    }
    for (const Shard& shard : deployment.shards()) {
        KEEL_TRY(fence.add_member(deployment, shard.node.address(), true));
    }
    return fence;
}

Status Fence::add_member(Deployment& deployment, const client::Address& address, bool is_primary) {
    KEEL_TRY(Node node, deployment.open_connection(address));
    KEEL_TRY(name_connection(node));
    KEEL_TRY(disconnect_other_runs(node));
    members_.push_back({std::move(node), is_primary});
    return {};
}

Status Fence::check_permissions() {
    for (Member& member : members_) {
        KEEL_TRY(const std::string value, require_setting(member.node, kFenceSetting));
        KEEL_TRY(member.node.call({"CONFIG", "SET", kFenceSetting, value}));
    }
    return pause(0);
}

Status Fence::pause(std::int64_t duration_ms) {
    for (Member& member : members_) {
        if (!member.is_primary) continue;
        KEEL_TRY(member.node.call({"CLIENT", "PAUSE", integer_text(duration_ms), "WRITE"}));
    }
    return {};
}

Status Fence::raise() {
    for (Member& member : members_) {
        KEEL_TRY(member.raised_value, raise_on(member.node));
    }
    return {};
}

Status Fence::commit(Bytes target_id) {
    for (Member& member : members_) {
        KEEL_TRY(const std::string value, require_setting(member.node, kFenceSetting));
        if (value != member.raised_value)
            return Error{fmt::format("{} of {} was changed during the switch", kFenceSetting, member.node.name())};
    }
    // Both commands leave in one packet, so that the tool's death cannot separate them.
    for (Member& member : members_) {
        member.node.queue({"CONFIG", "SET", kFenceSetting, committed_to(member.raised_value, target_id)});
        member.node.queue({"CONFIG", "REWRITE"});
        KEEL_TRY(member.node.flush());
    }
    for (Member& member : members_) {
        KEEL_TRY(expect_success(member.node, "CONFIG SET"));
        KEEL_TRY(const ReplyValue saved, member.node.receive());
        warn_if_unsaved(member.node, saved, "After a restart it would accept writes again, so do not restart it");
    }
    return {};
}

Status Fence::dismiss_clients() {
    for (Member& member : members_) {
        if (!member.is_primary) continue;
        KEEL_TRY(member.node.call({"CLIENT", "UNPAUSE"}));
    }
    for (Member& member : members_) {
        if (!member.is_primary) continue;
        KEEL_TRY(member.node.call({"CLIENT", "KILL", "TYPE", "normal"}));
        if (has_sentinels_) continue;  // their subscriptions are how a later run recognizes the group
        KEEL_TRY(member.node.call({"CLIENT", "KILL", "TYPE", "pubsub"}));
    }
    return {};
}

Status Fence::lift() {
    Status outcome;
    for (Member& member : members_) {
        if (Status lifted = lift_on(member.node, member.is_primary); !lifted) outcome = std::move(lifted);
    }
    return outcome;
}

}  // namespace keel::migrate
