// SPDX-License-Identifier: BSD-3-Clause
//
// The rounds of FT.SEARCH, FT.AGGREGATE and FT.HYBRID in a cluster. The first two run only if the scores need them.
//
//     statistics ─> the best score, for BM25STD.NORM ─> results
//
//     data of the payload   | round | documents | text length | best score | term, count ... |
//     reply of a shard      [is partial, complete selections, head, rows, profile or null]
#pragma once

#include "datatypes/search/distributed/cluster_query.h"
#include "datatypes/search/execution/statistics.h"

namespace keel::search {

// A shard's part of a result. The command defines its head and rows.
struct Part {
    Bytes head;
    Bytes rows;
    Bytes profile{};  // a reply
};

struct Parts {
    ShardReplies storage;
    std::vector<Part> list;  // ordered by node id
};

struct PartOutput {
    int protocol;
    OutputBuffer head{};
    OutputBuffer rows{};
};

// On the coordinator: runs all rounds.
Steps gather_parts(ClusterQuery& query, ScoredQuery scored, Parts& out);

// On a shard: answers one round.
using PartWriter = absl::FunctionRef<Steps(PartOutput&)>;
Steps answer_round(Execution& execution, Bytes data, ScoredQuery scored, PartWriter write_results, Reply& reply);

}  // namespace keel::search
