// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/distributed/rounds.h"

#include <cfloat>

#include "datatypes/core/sort_in_steps.h"
#include "datatypes/search/distributed/wire.h"
#include "datatypes/search/execution/selection.h"
#include "datatypes/search/replies/profile_reply.h"

namespace keel::search {

namespace {

enum class QueryRound : std::uint8_t { statistics, max_score, results };

template <typename Output>
Steps encode_statistics(const Statistics& statistics, Output& out) {
    put_count(out, statistics.documents);
    put_number(out, statistics.text_length);
    put_number(out, statistics.max_score);
    StepMeter meter;
    for (NameTable::Id id = 0; id < statistics.keys().end(); ++id) {
        put_text(out, statistics.keys().name(id));
        put_count(out, statistics.count(id));
        if (meter.add(statistics.keys().name(id).size())) co_await kEndOfStep;
    }
}

Steps add_statistics(Execution& execution, WireReader& in, Statistics& sum) {
    sum.documents += in.count();
    sum.text_length += in.number(0, DBL_MAX);
    sum.max_score = in.number(0, INFINITY);
    for (StepMeter meter; in.more();) {
        const Bytes key = in.text();
        sum.add_term(key, in.count());
        if (sum.keys().memory() > kMaxQueryBytes) co_await execution.fail(kQueryTooLarge);
        if (meter.add(key.size())) co_await kEndOfStep;
    }
}

// ---- On a shard

// Pairs of a distance and a score. With KNN there is one for each match, since only the nearest of all shards count.
Steps write_best_scores(Execution& execution, ScoredQuery scored, OutputBuffer& out) {
    const std::optional<VectorClause>& nearest = scored.query.nearest;
    Selection selection{execution, scored.query, scored.options};
    double best = 0;
    const auto collect = [&](DocId page, const Mask& docs, const Scores& scores) {
        docs.each([&](std::uint32_t at) {
            if (!nearest && scores[at] <= best) return;
            best = scores[at];
            if (!nearest) out.clear();
            put_number(out, nearest ? selection.distances[&*nearest][page + at] : 0);
            put_number(out, scores[at]);
        });
    };
    KEEL_AWAIT(selection.run(Selection::Scored::yes, collect));
}

Steps write_statistics(Execution& execution, ScoredQuery scored, OutputBuffer& out) {
    Statistics statistics;
    KEEL_AWAIT(collect_statistics(execution, scored, statistics));
    execution.reader().unfreeze();
    KEEL_AWAIT(encode_statistics(statistics, out));
}

void write_as_bulk(OutputBuffer bytes, Reply& reply) {
    reply.raw('$' + std::to_string(bytes.bytes()) + "\r\n");
    reply.output().append(std::move(bytes));
    reply.raw("\r\n");
}

// ---- On the coordinator

constexpr std::size_t kPartElements = 5;

Steps ask_round(ClusterQuery& query, QueryRound round, const Statistics& statistics, Parts& out) {
    std::string data;
    put_count(data, static_cast<std::uint64_t>(round));
    KEEL_AWAIT(encode_statistics(statistics, data));
    KEEL_AWAIT(query.ask(out.storage, data));
    Execution& execution = query.execution();
    execution.complete_selections = SIZE_MAX;
    for (const ShardReply& one : out.storage) {
        ReplyCursor in{one.bytes};
        if (in.aggregate() != kPartElements) in.fail();
        if (in.integer() != 0) execution.mark_partial();
        execution.complete_selections = std::min(execution.complete_selections, static_cast<std::size_t>(in.integer()));
        out.list.push_back({in.text(), in.text(), in.rest()});
        if (in.has_failed()) co_await query.fail(kInvalidShardReply);
    }
}

Steps gather_statistics(ClusterQuery& query, Statistics& sum) {
    Parts parts;
    KEEL_AWAIT(ask_round(query, QueryRound::statistics, sum, parts));
    for (const Part& part : parts.list) {
        WireReader in{part.head};
        KEEL_AWAIT(add_statistics(query.execution(), in, sum));
        if (in.has_failed()) co_await query.fail(kInvalidShardReply);
    }
}

Steps gather_max_score(ClusterQuery& query, std::size_t nearest_count, Statistics& statistics) {
    Parts parts;
    KEEL_AWAIT(ask_round(query, QueryRound::max_score, statistics, parts));
    std::vector<std::tuple<double, std::size_t, double>> matches;  // distance, position, score
    StepMeter meter;
    for (const Part& part : parts.list) {
        for (WireReader in{part.head}; in.more();) {
            const double distance = in.number(-INFINITY, INFINITY);
            matches.emplace_back(distance, matches.size(), in.number());
            if (in.has_failed()) co_await query.fail(kInvalidShardReply);
            if (meter.add(0)) co_await kEndOfStep;
        }
    }
    const std::size_t count = std::min(nearest_count, matches.size());
    KEEL_AWAIT(sort_in_steps(std::span{matches}, 0, count, std::less{}));
    for (std::size_t i = 0; i < count; ++i)
        statistics.max_score = std::max(statistics.max_score, std::get<2>(matches[i]));
}

}  // namespace

Steps gather_parts(ClusterQuery& query, ScoredQuery scored, Parts& out) {
    constexpr double kAnyTextLength = 16;
    Statistics statistics;
    if (scored.needs_statistics(query.execution().index().definition())) {
        KEEL_AWAIT(gather_statistics(query, statistics));
    } else {
        statistics.documents = 1;
        statistics.text_length = kAnyTextLength;
    }
    if (scored.needs_max_score())
        KEEL_AWAIT(gather_max_score(query, scored.query.nearest ? scored.query.nearest->count : SIZE_MAX, statistics));
    KEEL_AWAIT(ask_round(query, QueryRound::results, statistics, out));
}

Steps answer_round(Execution& execution, Bytes data, ScoredQuery scored, PartWriter write_results, Reply& reply) {
    WireReader in{data};
    const auto round = static_cast<QueryRound>(in.count(static_cast<std::uint64_t>(QueryRound::results)));
    Statistics statistics;
    KEEL_AWAIT(add_statistics(execution, in, statistics));
    if (in.has_failed()) co_await execution.fail(kInvalidQueryPayload);

    PartOutput part{reply.protocol()};
    execution.statistics = &statistics;
    if (round == QueryRound::statistics) KEEL_AWAIT(write_statistics(execution, scored, part.head));
    if (round == QueryRound::max_score) KEEL_AWAIT(write_best_scores(execution, scored, part.head));
    if (round == QueryRound::results) KEEL_AWAIT(write_results(part));
    execution.statistics = nullptr;

    reply.array(kPartElements);
    reply.integer(execution.is_partial() ? 1 : 0);
    reply.integer(static_cast<std::int64_t>(execution.complete_selections));
    write_as_bulk(std::move(part.head), reply);
    write_as_bulk(std::move(part.rows), reply);
    if (execution.profile == nullptr || round != QueryRound::results) co_return reply.null();
    KEEL_AWAIT(write_shard_profile(execution, reply));
}

}  // namespace keel::search
