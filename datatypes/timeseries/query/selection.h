// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the series that matched the filter of a query at its start, and writes their labels.
// The candidates are the postings of the most selective expression, so other keys cost nothing.
#pragma once

#include <set>
#include <string>

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

struct Match {
    std::string group;  // the value of the GROUPBY label
    std::string key;
    SeriesId id;

    bool operator<(const Match& other) const { return group == other.group ? key < other.key : group < other.group; }
};
// A tree is sorted as it grows and freed as it is consumed, so neither needs a long step.
using Matches = std::set<Match>;

// What happens to a series that the caller's ACL rules do not let it read.
enum class Unreadable : std::uint8_t { fails, is_skipped };

// With GROUPBY, leaves out the series that lack its label. Without a filter, finds all series that have labels.
Steps select_series(Query& query, Unreadable unreadable, Matches& matches);

// Labels are a map in RESP3, and an array of pairs in RESP2.
void begin_labels(Reply& out, std::size_t count);
void write_label(Query& query, Bytes name, std::optional<Bytes> value);
// Starts an element of the reply: `name` and then `fields` more values.
void begin_element(Query& query, Bytes name, std::size_t fields);
// The same two without a query. They return their cost.
std::size_t write_label(Reply& out, Bytes name, std::optional<Bytes> value);
std::size_t begin_element(Reply& out, Bytes name, std::size_t fields);
// Starts a RESP3 map with one array.
void begin_metadata(Reply& out, Bytes name, std::size_t count);

}  // namespace keel::timeseries
