// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/script_host.h"

#include "server/cluster/cluster_node.h"
#include "server/server.h"
#include "server/tier/tier.h"

namespace keel {

Status ScriptHost::admit_write() {
    if (server_.replicator.restricts()) [[unlikely]] {
        if (const ErrorText* const refusal = server_.replicator.refusal_of_writes()) return *refusal;
    }
    if (server_.snapshots.refuses_writes()) return errors::kMisconfSnapshot;
    if (const Error* const refusal = server_.append_log.refusal()) return Error{*refusal};
    // Last, because the caller ignores OOM for a write that needs no memory.
    if (server_.tier && server_.tier->refuses_writers()) return kTierWriteTimeout;
    return {};
}

void ScriptHost::note_refusal(const Session& client, const Error& error) {
    server_.discovery.note_refusal(client, error.text());
}

Status ScriptHost::check_slot(Session& client, const Call& call, int& slot) {
    return server_.cluster->router().check_script(client, call, slot);
}

void ScriptHost::serve_while_busy() {
    // Asio accepts connections and receives signals; its handlers do not touch the running batch.
    const bool woken = server_.clients.serve_while_busy(server_.stream.recorded());
    if (woken || server_.poller.may_have_more()) server_.poller.poll_nested();
    if (server_.cluster) server_.cluster->serve_while_busy();
    server_.shutdown.on_slow_script();
    server_.clients.end_busy();
}

}  // namespace keel
