// SPDX-License-Identifier: BSD-3-Clause
//
// Runs a query in the role of this node. FT.PROFILE does the same with measurements.
#include "datatypes/search/commands/parsed_query.h"

#include "datatypes/search/replies/profile_reply.h"

namespace keel::search {

namespace {

constexpr ErrorText kNoProfiledCommand{"No `SEARCH`, `AGGREGATE` or `HYBRID` provided"};
constexpr ErrorText kNoQueryKeyword{"The QUERY keyword is expected"};
constexpr ErrorText kProfiledCursor{"FT.PROFILE does not support cursor"};

// Both a QueryAttempt and a QueryMerge.
struct QueryRun {
    QueryPointer query;
    std::shared_ptr<const Profile> blank_profile;  // may be null
    std::optional<QueryPayload> payload;

    [[nodiscard]] std::unique_ptr<Profile> start_profile(Execution& execution) const {
        auto profile = blank_profile != nullptr ? std::make_unique<Profile>(*blank_profile) : nullptr;
        execution.profile = profile.get();
        return profile;
    }

    Steps operator()(Execution& execution, Reply& reply) const {
        if (payload) return answer_on_shard(execution, reply);
        return blank_profile != nullptr ? answer_with_profile(execution, reply)
                                        : query->answer(execution, nullptr, reply);
    }

    Steps answer_on_shard(Execution& execution, Reply& reply) const {
        const std::unique_ptr<Profile> profile = start_profile(execution);
        const auto write = [&](PartOutput& out) { return query->write_part(execution, out); };
        KEEL_AWAIT(answer_round(execution, payload->data, query->scored(), write, reply));
    }

    Steps answer_with_profile(Execution& execution, Reply& reply) const {
        const std::unique_ptr<Profile> profile = start_profile(execution);
        KEEL_AWAIT(query->answer(execution, nullptr, reply));
        begin_profile_reply(1, reply);
        KEEL_AWAIT(write_shard_profile(execution, reply));
        end_profile_reply(execution, reply);
    }

    Steps operator()(ClusterQuery& cluster) const {
        Execution& execution = cluster.execution();
        const std::unique_ptr<Profile> profile = start_profile(execution);
        const auto parts = std::make_shared<Parts>();
        KEEL_AWAIT(gather_parts(cluster, query->scored(), *parts));
        if (profile != nullptr) profile->add_processor("Network", parts->list.size()).time_us = execution.elapsed_us();
        KEEL_AWAIT(query->answer(execution, parts, cluster.reply()));
        if (profile == nullptr) co_return;
        begin_profile_reply(parts->list.size(), cluster.reply());
        for (const Part& part : parts->list) KEEL_AWAIT(cluster.coordinator().forward(part.profile));
        end_profile_reply(execution, cluster.reply());
    }
};

Status run_in_role(Context& cx, std::shared_ptr<Index> index, QueryPointer query,
                   std::shared_ptr<const Profile> profile) {
    const std::optional<std::int64_t> timeout_ms = query->scored().options.timeout_ms;
    QueryRun run{std::move(query), std::move(profile), query_payload(cx)};
    // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the std::function parameter frees its target
    if (must_fan_out(cx)) return coordinate_query(cx, std::move(index), timeout_ms, std::move(run));
    return run_query(cx, std::move(index), timeout_ms, std::move(run));
}

Result<QueryReader> read_profiled_command(Args& args) {
    if (args.accept("SEARCH")) return &read_search_query;
    if (args.accept("AGGREGATE")) return &read_aggregate_query;
    if (args.accept("HYBRID")) return &read_hybrid_query;
    return kNoProfiledCommand;
}

Status ft_profile(Context& cx) {
    if (must_confirm_absence(cx)) return confirm_absence(cx, no_such_index(cx.args.peek()));
    KEEL_TRY(std::shared_ptr<Index> index, next_queried_index(cx));
    KEEL_TRY(const QueryReader read, read_profiled_command(cx.args));
    auto profile = std::make_shared<Profile>(Profile{cx.clock, cx.args.accept("LIMITED"), read == read_hybrid_query});
    if (!cx.args.accept_with_value("QUERY")) return kNoQueryKeyword;
    KEEL_TRY(QueryPointer query, read(cx, index->definition()));
    if (query->has_cursor()) return kProfiledCursor;
    profile->parsing_us = cx.clock.steady_us() - profile->started_us;
    return run_in_role(cx, std::move(index), std::move(query), std::move(profile));
}

constexpr CommandSpec kProfileSpecs[] = {
    {.name = "ft.profile",
     .run = ft_profile,
     .arity = at_least(5),
     .flags = Flag::readonly | Flag::touches_arbitrary_keys | Flag::uses_index,
     .categories = Category::search,
     .fan_out = ft_profile,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "That of the query",
     .summary = "Runs a query, and returns its results with the time of each part.",
     .syntax = "index (SEARCH|AGGREGATE|HYBRID) [LIMITED] QUERY query [argument [argument ...]]",
     .tips = kVarying},
};

}  // namespace

Status run_parsed_query(Context& cx, QueryReader read) {
    if (must_confirm_absence(cx)) return confirm_absence(cx, no_such_index(cx.args.peek()));
    KEEL_TRY(std::shared_ptr<Index> index, next_queried_index(cx));
    KEEL_TRY(QueryPointer query, read(cx, index->definition()));
    return run_in_role(cx, std::move(index), std::move(query), nullptr);
}

const std::span<const CommandSpec> kProfileCommands = kProfileSpecs;

}  // namespace keel::search
