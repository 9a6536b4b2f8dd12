// SPDX-License-Identifier: BSD-3-Clause
//
// Parameter definitions: long queries.
#include "conf/parameters.h"
#include "conf/settings.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto search_field = field<&Settings::search, Member>;

}  // namespace

void add_search_rows(Rows& rows) {
    rows.push_back(integer("search-workers", search_field<&SearchSettings::workers>, {0, kMaxInt}, {},
                           "Threads for long vector queries. They start on demand, and at most 64 are used. With 0, "
                           "such queries run in slices on the main thread."));
    rows.push_back(integer("search-time-limit-ms", search_field<&SearchSettings::time_limit_ms>, {0, kMaxInt}, {},
                           "A vector query that runs for longer fails. 0 means no limit."));
    rows.push_back(yes_no("vset-force-single-threaded-execution",
                          search_field<&SearchSettings::vector_sets_avoid_workers>, {},
                          "Run every VSIM on the main thread, as with its NOTHREAD option."));
}

}  // namespace keel
