// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/commands/common.h"

#include "conf/settings/search.h"
#include "datatypes/command/request_budget.h"
#include "datatypes/command/slicer.h"
#include "datatypes/search/commands/commands.h"

namespace keel::search {

namespace {

constexpr ErrorText kNoCatalog{"ERR Search is not available in this program"};

Execution::Limits limits_of(const Context& cx, std::optional<std::int64_t> timeout_ms) {
    const SearchSettings& settings = cx.settings.search;
    const auto after = [now_us = cx.clock.steady_us()](std::int64_t ms) {
        return ms <= 0 || ms > INT32_MAX ? INT64_MAX : now_us + 1000 * ms;
    };
    Execution::Limits limits{after(settings.time_limit_ms), after(timeout_ms.value_or(settings.timeout_ms)),
                             !may_slice(cx)};
    if (settings.on_timeout == TimeoutPolicy::fail)
        limits.fails_at_us = std::min(limits.fails_at_us, limits.truncates_at_us);
    return limits;
}

Steps run_attempts(Execution& execution, const QueryAttempt& attempt, Reply& reply) {
    return execution.run([&attempt, &reply](Execution& running) {
        reply.output().clear();
        return attempt(running, reply);
    });
}

Steps run_in_slices(Execution execution, QueryAttempt attempt, SlicedOutput& out) {
    for (Steps steps = run_attempts(execution, attempt, out.reply); steps.step();) {
        out.is_waiting = execution.is_waiting();
        co_await kEndOfStep;
    }
    if (!execution.status()) out.reply.error(execution.status().error());
}

}  // namespace

Result<Catalog*> catalog_of(const Context& cx) {
    if (cx.keyspace.search == nullptr) return kNoCatalog;
    return cx.keyspace.search;
}

Status require_access(const Context& cx, const Definition& definition, Use use) {
    const KeyAccess access = cx.key_access();
    for (const std::string& prefix : definition.prefixes) KEEL_TRY(access.require_prefix(prefix, use));
    return {};
}

Result<std::shared_ptr<Index>> next_index(Context& cx) {
    KEEL_TRY(const Catalog* const catalog, catalog_of(cx));
    const auto name = cx.args.next<Bytes>();
    std::shared_ptr<Index> index = catalog->find(cx.db(), name);
    if (index == nullptr) {
        const UnsupportedIndexes::Kept* const kept = catalog->unsupported().find(cx.db(), name);
        return kept == nullptr ? Error{kUnknownIndex} : Error{"ERR The saved index cannot be used: " + kept->reason};
    }
    KEEL_TRY(require_access(cx, index->definition()));
    ++index->uses;
    index->last_used_ms = cx.now();
    return index;
}

Result<std::shared_ptr<Index>> next_queried_index(Context& cx) {
    const Bytes name = cx.args.peek();
    Result<std::shared_ptr<Index>> index = next_index(cx);
    if (!index && index.error().is(kUnknownIndex)) return no_such_index(name);
    return index;
}

Status reply_changed(Context& cx) {
    cx.effects.count(1);
    cx.reply().ok();
    return {};
}

Status run_query(Context& cx, std::shared_ptr<Index> index, std::optional<std::int64_t> timeout_ms,
                 QueryAttempt attempt, std::shared_ptr<Reader> reader) {
    const Execution::Limits limits = limits_of(cx, timeout_ms);
    Execution execution{*cx.keyspace.search, std::move(index), cx.clock, limits, std::move(reader)};
    if (!limits.blocks) {
        return cx.slicer->interleave(
            cx, [&](SlicedOutput& out) { return run_in_slices(std::move(execution), std::move(attempt), out); });
    }
    BoundedReply bounded{cx, RequestBudget::at_ceiling(cx)};
    run_attempts(execution, attempt, bounded.reply()).finish();
    return execution.status() ? bounded.send() : execution.status();
}

void add_commands(Registry& registry) {
    registry.add(kIndexCommands);
    registry.add(kDropCommands);
    registry.add(kDocumentCommands);
    registry.add(kSearchCommands);
    registry.add(kAggregateCommands);
}

}  // namespace keel::search
