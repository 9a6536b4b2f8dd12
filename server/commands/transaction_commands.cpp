// SPDX-License-Identifier: BSD-3-Clause
#include "server/commands/transaction_commands.h"

#include "protocol/base/words.h"
#include "server/commands/many_names.h"
#include "server/replication/primary_connection.h"
#include "server/server.h"

namespace keel {

namespace {

constexpr std::size_t kMostSpare = 16;
constexpr std::size_t kSpareBytes = 64 * 1024;

bool is_promotion(const Call& call) {
    const Bytes name = call.command->spec().name;  // not affected by rename-command
    const Command* const parent = call.command->parent();
    const bool is_no_one = equal_nocase(call.words.back(), "one");
    if (parent == nullptr) return (name == "replicaof" || name == "slaveof") && is_no_one;
    if (parent->spec().name != "cluster") return false;
    return name == "reset" || (name == "replicate" && is_no_one) ||
           (name == "failover" && equal_nocase(call.words.back(), "takeover"));
}

// Whether it may save or reload the data at once. BGSAVE and BGREWRITEAOF wait for the end of the transaction.
bool saves_or_reloads(const Call& call) {
    const Bytes name = call.command->spec().name;
    const Command* const parent = call.command->parent();
    if (parent == nullptr)
        return name == "debug" && (equal_nocase(call.words[1], "reload") || equal_nocase(call.words[1], "loadaof"));
    if (parent->spec().name != "config" || name != "set") return false;
    for (std::size_t i = 2; i + 1 < call.words.size(); i += 2) {
        if (equal_nocase(call.words[i], "appendonly") && equal_nocase(call.words[i + 1], "yes")) return true;
    }
    return false;
}

// A promotion applies all writes that the primary has sent, and a save or reload those in a voter's queue. They must
// precede the transaction, and count for WATCH.
[[gnu::noinline]] void apply_pending_writes(Server& server, Transaction& transaction) {
    if (!server.replicator.follows() || transaction.aborted || transaction.broken) return;
    bool promotes = false;
    bool needs_queue = false;
    transaction.queue.each([&](const Call& call) {
        promotes = promotes || is_promotion(call);
        needs_queue = needs_queue || saves_or_reloads(call);
    });
    if (needs_queue) server.replicator.apply_queued();
    if (!promotes) return;
    server.stream.hand_over();  // this replica's own writes precede them in the AOF
    server.replicator.primary_connection().drain();
}

}  // namespace

// One that was used before costs no memory of its own: MULTI to EXEC is mostly short, and comes again and again.
std::unique_ptr<Transaction> TransactionCommands::fresh() {
    if (spare_.empty()) return std::make_unique<Transaction>();
    std::unique_ptr<Transaction> transaction = std::move(spare_.back());
    spare_.pop_back();
    return transaction;
}

void TransactionCommands::put_away(std::unique_ptr<Transaction> transaction) {
    if (spare_.size() >= kMostSpare || transaction->memory_bytes() > kSpareBytes) return;
    transaction->reset();
    spare_.push_back(std::move(transaction));
}

// MULTI
Status TransactionCommands::multi(Context& cx) {
    Session& session = session_of(cx);
    if (session.in_transaction()) return errors::kMultiNested;
    if (!session.transaction) session.transaction = fresh();
    session.transaction->open = true;
    if (const ConsistencyPrefix* const prefix = session.consistency.prefix) [[unlikely]] {
        session.transaction->consistency.level = prefix->level.value_or(ConsistencyLevel::eventual);
        session.transaction->consistency.timeout_ms = prefix->timeout_ms;
    }
    cx.reply().ok();
    return {};
}

// EXEC. Commands fail each for itself; what was done before stays done.
Status TransactionCommands::exec(Context& cx) {
    static constexpr ErrorText kReplyDropped{
        "ERR The transaction was executed, but its reply does not fit in 'memory-limit'"};
    static constexpr ErrorText kReadsDropped{"OOM the reply of this transaction does not fit in 'memory-limit'."};
    Session& session = session_of(cx);
    if (!session.in_transaction()) return errors::kExecWithoutMulti;
    const bool expired = server_.watches.has_expired(session);
    if (has(session.transaction->flags, Flag::admin)) [[unlikely]]
        apply_pending_writes(server_, *session.transaction);
    std::unique_ptr<Transaction> transaction = server_.end_transaction(session);
    if (transaction->aborted) return errors::kExecAbort;
    if (transaction->broken || expired) {
        cx.reply().null_array();
    } else {
        const std::uint64_t errors_before = session.reply.errors_written();
        // SUBSCRIBE and its kin answer once for each name.
        if (has(transaction->flags, Flag::pubsub)) [[unlikely]] {
            DeferredLength replies = cx.reply().deferred_array();
            session.further_replies = 0;
            run(session, transaction->queue);
            replies.end(transaction->queue.size() + session.further_replies);
        } else {
            // A reply that waits for a consistency level must not become an error that claims the writes.
            if (!session.holds_reply && !session.reply.muted()) reply_start_ = session.output.bytes();
            cx.reply().array(transaction->queue.size());
            run(session, transaction->queue);
            reply_start_.reset();
            if (std::exchange(has_dropped_reply_, false) && !session.closing) {
                session.reply.set_muted(false);
                const bool has_writes = has(transaction->flags, Flag::write | Flag::may_replicate);
                cx.reply().error(has_writes ? kReplyDropped : kReadsDropped);
            }
        }
        if (session.reply.errors_written() != errors_before) session.failures = 0;  // they are those of its commands
    }
    put_away(std::move(transaction));
    return {};
}

void TransactionCommands::run(Session& session, CommandQueue& queue) {
    const std::span<Call> kept = queue.kept();
    // What still lies in its batch was fetched with it.
    if (kept.size() > 1) server_.dispatcher.prefetch(kept, session);
    session.deny_blocking = true;
    const std::uint64_t cpu_ns = session.cpu_ns;
    for (Call& call : kept) run(session, call);
    for (Call* call : queue.lent()) run(session, *call);
    session.cpu_ns = cpu_ns;  // the time of EXEC includes theirs
    session.deny_blocking = false;
}

void TransactionCommands::run(Session& session, Call& call) {
    server_.dispatcher.execute_queued(session, call);
    if (session.output.bytes() < ClientSet::kOutputUncounted) [[likely]]
        return;
    if (session.output.has_overflowed() && reply_start_ && session.output.undo_overflow(*reply_start_)) {
        has_dropped_reply_ = true;
        session.reply.set_muted(true);
    }
    // The answers so far may be more than it may have waiting. What is left of the transaction is done all the same.
    server_.clients.check_output(session);
    if (session.closing) session.reply.set_muted(true);
}

// DISCARD
Status TransactionCommands::discard(Context& cx) {
    Session& session = session_of(cx);
    if (!session.in_transaction()) return errors::kDiscardWithoutMulti;
    put_away(server_.end_transaction(session));
    cx.reply().ok();
    return {};
}

// WATCH key [key ...]
Status TransactionCommands::watch(Context& cx) {
    Session& session = session_of(cx);
    if (session.in_transaction()) return errors::kWatchInsideMulti;
    KEEL_TRY(check_room_for_names(cx));
    const bool lost = session.transaction && session.transaction->broken;  // EXEC will say so whatever else is watched
    while (cx.args.more()) {
        const Key key = cx.next_key();
        if (!lost) server_.watches.watch(session, key);
    }
    cx.reply().ok();
    return {};
}

// UNWATCH
Status TransactionCommands::unwatch(Context& cx) {
    Session& session = session_of(cx);
    // Within a transaction, EXEC has forgotten the keys before its commands ran.
    if (session.transaction) server_.end_transaction(session);
    cx.reply().ok();
    return {};
}

std::span<const CommandSpec> TransactionCommands::rows() {
    using C = TransactionCommands;
    constexpr Flag kQuick = Flag::noscript | Flag::loading | Flag::stale | Flag::fast | Flag::allow_busy;
    static constexpr CommandSpec kRows[] = {
        {.name = "multi",
         .run = method<&C::multi>,
         .arity = exactly(1),
         .flags = kQuick | Flag::unqueued,
         .categories = Category::transaction,
         .group = Group::transactions,
         .since = "1.2.0",
         .complexity = "O(1)",
         .summary = "Begins a transaction."},
        {.name = "exec",
         .run = method<&C::exec>,
         .arity = exactly(1),
         .flags = Flag::noscript | Flag::loading | Flag::stale | Flag::skip_slowlog | Flag::unqueued | Flag::runs_queue,
         .categories = Category::transaction,
         .group = Group::transactions,
         .since = "1.2.0",
         .complexity = "Depends on commands in the transaction",
         .summary = "Runs the commands of the transaction."},
        {.name = "discard",
         .run = method<&C::discard>,
         .arity = exactly(1),
         .flags = kQuick | Flag::unqueued,
         .categories = Category::transaction,
         .group = Group::transactions,
         .since = "2.0.0",
         .complexity = "O(N), when N is the number of queued commands",
         .summary = "Discards the queued commands of the transaction."},
        {.name = "watch",
         .run = method<&C::watch>,
         .arity = at_least(2),
         .flags = kQuick | Flag::unqueued | Flag::claims_keys,
         .categories = Category::transaction,
         .keys = key_range(Use::ro, 1, -1),
         .group = Group::transactions,
         .since = "2.2.0",
         .complexity = "O(1) for every key.",
         .summary = "Makes the next EXEC fail if any of the keys is modified first.",
         .syntax = "key [key ...]"},
        {.name = "unwatch",
         .run = method<&C::unwatch>,
         .arity = exactly(1),
         .flags = kQuick,
         .categories = Category::transaction,
         .group = Group::transactions,
         .since = "2.2.0",
         .complexity = "O(1)",
         .summary = "Stops watching all keys."},
    };
    return kRows;
}

}  // namespace keel
