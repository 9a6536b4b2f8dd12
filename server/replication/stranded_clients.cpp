// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/stranded_clients.h"

#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/core/waiters.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator.h"
#include "server/session/sessions.h"
#include "server/storage/append_log.h"

namespace keel {

namespace {
constexpr ErrorText kNotSyncedAsPrimary{
    "UNCERTAIN This server stopped serving as primary before its AOF was synced. A write may or may not take effect"};
}  // namespace

void StrandedClients::cron() {
    const bool is_replica = deps_.replicator.follows();
    const bool is_isolated = !is_replica && deps_.replicator.node().voters().lacks_majority();
    if (is_isolated) deps_.waiters.on_no_majority();
    if (!is_replica && !is_isolated) {
        was_serving_ = true;
    } else if (std::exchange(was_serving_, false)) {
        aof_end_ = deps_.append_log.said_offset();
        stopped_us_ = deps_.clock.steady_us();
    } else if (aof_end_ != 0) {
        expire_unsynced_replies();
    }
}

void StrandedClients::expire_unsynced_replies() {
    const AppendLog& aof = deps_.append_log;
    const bool was_replaced = aof.said_offset() < aof_end_;
    if (was_replaced || aof.durable_offset() >= aof_end_) {
        aof_end_ = 0;
        return;
    }
    const std::int64_t waited_ms = (deps_.clock.steady_us() - stopped_us_) / 1000;
    if (waited_ms < deps_.settings.replication.consistency_timeout_ms || !deps_.held_replies.holds_replies()) return;
    log_warning(
        "The AOF is not synced {} ms after this server stopped serving as primary: disconnecting the clients that wait "
        "for it. Check the disk",
        waited_ms);
    deps_.held_replies.refuse_held(kNotSyncedAsPrimary);
}

}  // namespace keel
