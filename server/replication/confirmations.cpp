// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/confirmations.h"

#include <algorithm>
#include <utility>

#include "datatypes/command/context.h"
#include "protocol/base/check.h"
#include "replication/node.h"
#include "server/core/waiters.h"
#include "server/replication/replicator.h"
#include "server/storage/append_log.h"

namespace keel {

namespace {
constexpr ErrorText kLogGone{"ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."};
}  // namespace

bool Confirmations::is_durable_here(const Wish& wish) const {
    return append_log_.has_all() && append_log_.durable_offset() >= wish.log_offset;
}

std::int64_t Confirmations::replica_count(const Wish& wish) const {
    // Clients read from a replica after WAIT, so a write that it has only queued does not count.
    const auto has_applied = [&wish](const repl::Replica* replica) {
        return replica->is_online() && replica->acked >= wish.offset + replica->queued_bytes;
    };
    const repl::Node& node = replicator_.node();
    return std::min<std::int64_t>(node.count_acked(wish.offset, wish.on_disk),
                                  std::ranges::count_if(node.replicas().all(), has_applied));
}

bool Confirmations::holds(const Wish& wish) const {
    return replica_count(wish) >= wish.replicas && (!wish.here || is_durable_here(wish));
}

void Confirmations::write_numbers(Reply& out, const Wish& wish) const {
    if (wish.on_disk) {
        out.array(2);
        out.integer(is_durable_here(wish) ? 1 : 0);
    }
    out.integer(replica_count(wish));
}

void Confirmations::wait(Context& cx, const Wish& wish, std::int64_t timeout_ms) {
    KEEL_CHECK(wish.on_disk || !wish.here);
    if (cx.caller->deny_blocking || holds(wish)) return write_numbers(cx.reply(), wish);
    const bool needs_majority = timeout_ms == 0 && wish.replicas > 0;
    waiters_.suspend(session_of(cx), {.reason = WaitReason::acknowledgements,
                                      .timeout_ms = timeout_ms,
                                      .no_majority_error = needs_majority ? &kUnblockedWithoutMajority : nullptr,
                                      .timeout_reply = [this, wish](Reply& out) { write_numbers(out, wish); },
                                      .check = [this, wish](Session& session) { check(session, wish); }});
    asks_ = true;
    needs_aof_ = needs_aof_ || wish.here;
}

void Confirmations::check(const Session& session, const Wish& wish) {
    if (holds(wish))
        waiters_.reply(session.id, [&](Reply& out) { write_numbers(out, wish); });
    else if (wish.here && !append_log_.is_enabled())
        waiters_.cancel(session.id, kLogGone);
}

bool Confirmations::has_news() const { return has_news_ && waiters_.any(WaitReason::acknowledgements); }

void Confirmations::settle() {
    if (!waiters_.any(WaitReason::acknowledgements)) [[likely]]
        return;
    if (std::exchange(asks_, false)) replicator_.ask_for_acks();
    const bool was_aof_stopped = !append_log_.is_enabled() && std::exchange(needs_aof_, false);
    if (std::exchange(has_news_, false) || was_aof_stopped) waiters_.check(WaitReason::acknowledgements);
}

}  // namespace keel
