// SPDX-License-Identifier: BSD-3-Clause
#include "server/fanout/response_policy.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/command/fanout.h"
#include "server/core/executor.h"

namespace keel {

namespace {

Bytes tip_value(const Command& command, Bytes prefix) {
    for (const Bytes tip : command.spec().tips) {
        if (tip.starts_with(prefix)) return tip.substr(prefix.size());
    }
    return {};
}

Status check_fanned_out(const Session& session, const Call& call) {
    if (call.command == nullptr) return errors::unknown_command(call.words);
    const Command& command = *call.command;
    if (!command.spec().arity.accepts(call.words.size())) return errors::wrong_arity(command.name());
    if (!command.runs()) return errors::unknown_subcommand(command.name(), call.words[1]);
    if (session.consistency.prefix != nullptr && !command.is(Flag::readonly | Flag::write))
        return Error{
            fmt::format("ERR '{}' has no consistency level, as it neither reads nor writes keys", command.name())};
    if (command.spec().fan_out != nullptr) return {};
    if (!tip_value(command, "request_policy:").starts_with("all_"))
        return Error{fmt::format("ERR '{}' is not a command for all shards or all nodes", command.name())};
    // WAIT and WAITAOF have agg_min. Like CLIENT SETNAME, they would apply to a shared link.
    if (command.name().starts_with("client|") || tip_value(command, "response_policy:") == "agg_min")
        return Error{
            fmt::format("ERR '{}' applies to a connection, so the client must send it to each node", command.name())};
    return {};
}

Steps write_by_node(Coordinator& coordinator, const ShardReplies& replies) {
    coordinator.reply().map(replies.size());
    for (const ShardReply& one : replies) {
        coordinator.reply().bulk(one.address);
        KEEL_AWAIT(coordinator.forward(one.bytes));
        co_await kEndOfStep;
    }
}

Result<Steps> merge_by_policy(Coordinator& coordinator, Bytes policy, const ShardReplies& replies) {
    const auto succeeded = std::ranges::find(replies, Bytes{}, &ShardReply::error);
    if (policy != "one_succeeded" || succeeded == replies.end()) {
        KEEL_TRY(require_success(replies));
    }
    if (policy.empty()) return concatenate(coordinator, replies);
    if (policy.ends_with("_succeeded")) return coordinator.forward(succeeded->bytes);
    if (policy != "agg_sum" && policy != "agg_logical_and") return write_by_node(coordinator, replies);
    const auto both = [](std::int64_t a, std::int64_t b) -> std::int64_t { return a != 0 && b != 0 ? 1 : 0; };
    Reply& out = coordinator.reply();
    KEEL_TRY(policy == "agg_sum" ? add_integers(replies, out) : combine_integers(replies, both, out));
    return Steps{};
}

Steps run_by_tips(Coordinator& coordinator, const Command& command) {
    const bool is_for_all_nodes = tip_value(command, "request_policy:") == "all_nodes";
    ShardReplies replies;
    KEEL_AWAIT(coordinator.ask({.recipients = is_for_all_nodes ? Recipients::nodes : Recipients::primaries,
                                .needs_stable_slots = command.is(Flag::flushes)},
                               replies));
    Result<Steps> merge = merge_by_policy(coordinator, tip_value(command, "response_policy:"), replies);
    if (!merge) co_await coordinator.fail(merge.error());
    KEEL_AWAIT(std::move(*merge));
}

}  // namespace

Status run_with_response_policy(const FanoutDependencies& deps, Context& cx) {
    Call call{.words = cx.args.rest()};
    deps.executor.resolve(call);
    KEEL_TRY(check_fanned_out(session_of(cx), call));
    KEEL_TRY(deps.check_permissions(session_of(cx), call));

    const Command& command = *call.command;
    Context inner = cx;
    inner.command = &command;
    inner.args = Args{call.words, command.parent() != nullptr ? 2U : 1U};
    if (command.spec().fan_out != nullptr) return command.spec().fan_out(inner);
    return cx.shards->coordinate(inner,
                                 [&command](Coordinator& coordinator) { return run_by_tips(coordinator, command); });
}

}  // namespace keel
