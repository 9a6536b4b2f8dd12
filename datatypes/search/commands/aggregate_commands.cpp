// SPDX-License-Identifier: BSD-3-Clause
//
// FT.AGGREGATE and FT.CURSOR.
#include "conf/settings/memory.h"
#include "conf/settings/search.h"
#include "datatypes/command/help.h"
#include "datatypes/search/aggregation/clauses.h"
#include "datatypes/search/commands/common.h"
#include "datatypes/search/replies/aggregate_reply.h"

namespace keel::search {
namespace {

using aggregation::Aggregation;

// After each page. Returns when the cursor expires.
std::int64_t pause_cursor(Aggregation& aggregation, const Clock& clock) {
    aggregation.pause();
    return clock.steady_us() + 1000 * aggregation.plan().cursor->idle_ms;
}

// The QueryAttempt of FT.AGGREGATE.
struct FirstPage {
    Cursors& cursors;
    const Clock& clock;
    Keyspace& keyspace;
    std::uint64_t maxmemory;
    std::shared_ptr<const aggregation::Plan> plan;
    std::string user;

    Steps operator()(Execution& execution, Reply& reply) const {
        const auto state = std::make_shared<Aggregation>(plan, execution, keyspace);
        KEEL_AWAIT(state->start(execution));
        KEEL_AWAIT(write_aggregate_reply(execution, *state,
                                         plan->cursor ? plan->cursor->page_rows : aggregation::kAllRows, reply));
        if (!plan->cursor) co_return;
        const Result<Cursors::Id> id = open_cursor(state);
        if (!id) co_await execution.fail(id.error());
        reply.integer(*id);
    }

    Result<Cursors::Id> open_cursor(const Cursors::State& state) const {
        if (state->pipeline().has_ended()) return 0;
        const Index& index = state->reader()->index();
        const std::int64_t expires_us = pause_cursor(*state, clock);
        KEEL_TRY(cursors.check_room(index, state->memory(), maxmemory));
        return cursors.open(index, user, state, state->memory(), expires_us);
    }
};

// The QueryAttempt of FT.CURSOR READ.
struct NextPage {
    Cursors& cursors;
    const Clock& clock;
    Cursors::Id id;
    Cursors::State state;
    std::size_t max_rows;

    Steps operator()(Execution& execution, Reply& reply) const {
        state->resume(execution);
        KEEL_AWAIT(write_aggregate_reply(execution, *state, max_rows, reply));
        const bool has_more = !state->pipeline().has_ended();
        if (has_more) cursors.put_back(execution.reader().index(), id, pause_cursor(*state, clock));
        reply.integer(has_more ? id : 0);
    }
};

Cursors& live_cursors(const Context& cx) {
    Cursors& cursors = cx.keyspace.search->cursors;
    cursors.close_expired(cx.clock.steady_us());
    return cursors;
}

Status ft_aggregate(Context& cx) {
    KEEL_TRY(std::shared_ptr<Index> index, next_queried_index(cx));
    KEEL_TRY(auto parsed,
             aggregation::parse_aggregate(cx.args, index->definition(), cx.settings.search.default_dialect));
    const auto plan = std::make_shared<const aggregation::Plan>(std::move(parsed));
    Cursors& cursors = live_cursors(cx);
    return run_query(cx, std::move(index), plan->options.timeout_ms,
                     FirstPage{cursors, cx.clock, cx.keyspace, cx.settings.memory.max_bytes, plan,
                               std::string{cursors.user_of(cx)}});
}

Status ft_cursor_read(Context& cx) {
    KEEL_TRY(std::shared_ptr<Index> index, next_queried_index(cx));
    const auto id = cx.args.next<Cursors::Id>();
    KEEL_TRY(const std::size_t count,
             cx.args.accept("COUNT") ? aggregation::take_count(cx.args, "COUNT", INT64_MAX) : 0);
    KEEL_TRY(cx.args.done());

    Cursors& cursors = live_cursors(cx);
    KEEL_TRY(const Cursors::State state, cursors.take(*index, id, cursors.user_of(cx)));
    const std::size_t max_rows = count != 0 ? count : state->plan().cursor->page_rows;
    return run_query(cx, std::move(index), state->plan().options.timeout_ms,
                     NextPage{cursors, cx.clock, id, state, max_rows}, state->reader());
}

Status ft_cursor_del(Context& cx) {
    KEEL_TRY(const std::shared_ptr<Index> index, next_queried_index(cx));
    const auto id = cx.args.next<Cursors::Id>();
    KEEL_TRY(cx.args.done());

    Cursors& cursors = live_cursors(cx);
    KEEL_TRY(cursors.close(*index, id, cursors.user_of(cx)));
    cx.reply().ok();
    return {};
}

constexpr CommandSpec kCursorSubcommands[] = {
    {.name = "read",
     .run = ft_cursor_read,
     .arity = at_least(4),
     .flags = Flag::readonly | Flag::touches_arbitrary_keys | Flag::uses_index,
     .categories = Category::search,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of rows read",
     .summary = "Returns the next rows of an aggregation.",
     .syntax = "index cursor:integer [COUNT count:integer]"},
    {.name = "del",
     .run = ft_cursor_del,
     .arity = exactly(4),
     .flags = Flag::readonly,
     .categories = Category::search,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(1)",
     .summary = "Closes a cursor.",
     .syntax = "index cursor:integer"},
    help_row(Group::search, "8.0.0"),
};

constexpr CommandSpec kAggregateSpecs[] = {
    {.name = "ft.aggregate",
     .run = ft_aggregate,
     .arity = at_least(3),
     .flags = Flag::readonly | Flag::touches_arbitrary_keys | Flag::uses_index,
     .categories = Category::search,
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "O(N) where N is the number of matches, or O(N log N) with SORTBY",
     .summary = "Groups, sorts and transforms the documents that match a query.",
     .syntax = "index query [VERBATIM] [ADDSCORES] [SCORER scorer] [LOAD count field [field ...]] "
               "[GROUPBY count:integer property [property ...]] "
               "[REDUCE function count:integer argument [argument ...] [AS name]] "
               "[SORTBY count:integer property [property ...] [MAX max:integer]] [APPLY expression AS name] "
               "[FILTER expression] [LIMIT offset:integer count:integer] [WITHCOUNT|WITHOUTCOUNT] "
               "[WITHCURSOR] [COUNT count:integer] [MAXIDLE milliseconds:integer] [TIMEOUT timeout:integer] "
               "[PARAMS count:integer name value [name value ...]] [DIALECT dialect:integer]"},
    {.name = "ft.cursor",
     .arity = at_least(2),
     .group = Group::search,
     .since = "8.0.0",
     .complexity = "Depends on subcommand.",
     .summary = "Reads and closes the cursors of FT.AGGREGATE.",
     .subcommands = kCursorSubcommands},
};

}  // namespace

const std::span<const CommandSpec> kAggregateCommands = kAggregateSpecs;

}  // namespace keel::search
