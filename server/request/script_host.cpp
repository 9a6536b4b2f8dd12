// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/script_host.h"

#include "server/cluster/cluster_node.h"
#include "server/server.h"

namespace keel {

void ScriptHost::set_propagation(Propagation propagation) { server_.stream.set_propagation(propagation); }

void ScriptHost::serve_while_busy() {
    // Asio accepts connections and receives signals; its handlers do not touch the running batch.
    const bool woken = server_.clients.serve_while_busy(server_.stream.recorded());
    if (woken || server_.poller.may_have_more()) server_.poller.poll_nested();
    if (server_.cluster) server_.cluster->serve_while_busy();
    server_.shutdown.on_slow_script();
    server_.clients.end_busy();
}

}  // namespace keel
