// SPDX-License-Identifier: BSD-3-Clause
//
// INFO search
#include "server/info/sections.h"
#include "server/search/search_service.h"
#include "server/server.h"

namespace keel::info {

void search_indexes(const Server& server, MetricSink& out) {
    server.search->report(out);
    out.field("search_running_queries", server.sliced_replies.interleaved_count());
}

}  // namespace keel::info
