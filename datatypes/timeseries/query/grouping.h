// SPDX-License-Identifier: BSD-3-Clause
//
// GROUPBY: splits the matching series into groups, and writes their labels. row_merge.h computes their rows.
#pragma once

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

// What precedes the rows of a group: its name, labels and sources.
class GroupHeader {
  public:
    // The value of a selected label, if all series of the group have the same.
    using SharedLabel = std::function<std::optional<Bytes>(std::size_t index)>;
    using Spend = std::function<bool(std::size_t cost)>;

    // `scratch` is empty, and is so again after write().
    GroupHeader(const QueryOptions& options, Reply& scratch) : options_(options), scratch_(scratch) {}

    void add_source(Bytes key);
    Steps write(Reply& out, Bytes value, SharedLabel shared_label, Spend spend);

  private:
    [[nodiscard]] bool is_resp3() const { return scratch_.protocol() == 3; }
    [[nodiscard]] Bytes reducer_name() const { return aggregator_name(options_.reducer.value_or(Aggregator::sum)); }
    [[nodiscard]] std::optional<Bytes> selected_value(std::size_t index, const SharedLabel& shared_label) const;
    std::size_t write_all_labels(Reply& out, Bytes value) const;
    Steps write_partial(Reply& out, Bytes value, const SharedLabel& shared_label, const Spend& spend);
    void write_sources(Reply& out);

    const QueryOptions& options_;
    Reply& scratch_;
    std::string joined_sources_;
    std::size_t source_count_ = 0;  // in either of the two
};

// The body of TS.MRANGE and TS.MREVRANGE with GROUPBY.
Steps write_groups(Query& query);

}  // namespace keel::timeseries
