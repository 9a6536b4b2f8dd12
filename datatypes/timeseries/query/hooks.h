// SPDX-License-Identifier: BSD-3-Clause
//
// What the write side of time series calls, to keep the label index and the queries in progress correct.
#pragma once

#include <memory>

namespace keel {
class Database;
class KeyIndex;
class Registry;
}  // namespace keel

namespace keel::timeseries {

class Series;

void add_query_commands(Registry& registry);
// TypeOps::make_index.
[[nodiscard]] std::shared_ptr<KeyIndex> make_label_index();

// Must precede every change of a series that is in `db`. O(1) unless a query is in progress.
void before_modify(const Database& db, const Series& series);
// Must enclose a change of its labels.
void before_relabel(const Database& db, const Series& series);
void after_relabel(const Database& db, const Series& series);

}  // namespace keel::timeseries
