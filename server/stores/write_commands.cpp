// SPDX-License-Identifier: BSD-3-Clause
//
// The subcommands of STORE with which an operator manages pending writes.
#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/log.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"
#include "server/stores/backing_stores.h"
#include "server/stores/store_commands.h"

namespace keel {

namespace {

// One STORE SYNC.
class StoreSync {
  public:
    explicit StoreSync(stores::Store& store) : store_(store), writer_(store.writes->writer) {}

    // Returns true if the reply is due.
    bool poll() {
        writer_.want_fence();
        if (!writer_.has_fence()) return store_.is_fenced() || writer_.is_breaker_open();
        if (offset_ == 0) offset_ = writer_.begin_sync();
        return writer_.is_synced(offset_) || writer_.is_sync_stuck(offset_);
    }
    void reply(Reply& out) const {
        if (offset_ == 0 || !writer_.has_fence()) return out.error(store_.wait_error(stores::Step::await_fence));
        const std::size_t left = writer_.pending().key_count_before(offset_);
        if (left == 0 && !writer_.is_synced(offset_)) return out.error(writer_.wait_error("did not answer in time"));
        out.integer(static_cast<std::int64_t>(left));
    }

  private:
    const stores::Store& store_;
    stores::StoreWriter& writer_;
    std::uint64_t offset_ = 0;
};

Status require_writable(const KeyAccess& access, std::span<const Bytes> keys) {
    for (const Bytes key : keys) KEEL_TRY(access.require(key, Use::update));
    return {};
}

}  // namespace

Result<stores::Store*> StoreCommands::find_writable(Context& cx) const {
    KEEL_TRY(stores::Store* const store, find(cx));
    if (!store->writes) return Error{fmt::format("ERR backing store '{}' is read-through", store->settings.name)};
    if (store->deps.role.is_replica) return Error{"ERR only a primary saves the writes of a backing store"};
    return store;
}

// STORE SYNC name timeout
Status StoreCommands::sync(Context& cx) {
    KEEL_TRY(stores::Store* const store, find_writable(cx));
    const auto timeout_ms = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.checked());
    if (timeout_ms < 0) return Error{"ERR timeout is negative"};
    const auto state = std::make_shared<StoreSync>(*store);
    const auto reply = [state](Reply& out) { state->reply(out); };
    if (state->poll() || cx.caller->deny_blocking) {
        reply(cx.reply());
        return {};
    }
    Waiters& waiters = store->deps.waiters;
    const auto check = [&waiters, state, reply](Session& client) {
        if (state->poll()) waiters.reply(client.id, reply);
    };
    waiters.suspend(session_of(cx), {.reason = WaitReason::store_sync,
                                     .timeout_ms = timeout_ms,
                                     .no_majority_error = timeout_ms == 0 ? &kUnblockedWithoutMajority : nullptr,
                                     .timeout_reply = reply,
                                     .check = check});
    return {};
}

// STORE FAILED name [COUNT count]
Status StoreCommands::failed(Context& cx) {
    KEEL_TRY(const stores::Store* const store, find_writable(cx));
    const std::int64_t count = cx.args.accept_with_value("COUNT") ? cx.args.next<std::int64_t>() : 100;
    KEEL_TRY(cx.args.checked());
    if (cx.args.more()) return errors::kSyntax;
    if (count < 1) return errors::kMustBePositive;
    const stores::StoreWriter& writer = store->writes->writer;
    std::vector<std::pair<Bytes, Bytes>> listed;
    const KeyAccess access = cx.key_access(store->settings.db);
    const auto list = [&](Bytes key, Bytes message) {
        if (access.allows(key, Use::read)) listed.emplace_back(key, message);
        return std::ssize(listed) < count;
    };
    if (store->is_fenced()) {
        for (const auto& write : writer.pending().all()) {
            if (!list(write.keys.front().name, writer.fence().refusal())) break;
        }
    } else {
        for (const auto& [key, message] : writer.pending().rejections()) {
            if (!list(key, message)) break;
        }
    }
    cx.reply().array(listed.size());
    for (const auto& [key, message] : listed) {
        cx.reply().array(2);
        cx.reply().bulk(key);
        cx.reply().bulk(message);
    }
    return {};
}

// STORE RETRY name [key ...]
Status StoreCommands::retry(Context& cx) {
    KEEL_TRY(stores::Store* const store, find_writable(cx));
    KEEL_TRY(const std::span<const Bytes> keys, remaining_keys(cx, *store));
    const KeyAccess access = cx.key_access(store->settings.db);
    KEEL_TRY(require_writable(access, keys));
    stores::StoreWriter& writer = store->writes->writer;
    const auto retry_key = [&](Bytes key) { return access.allows(key, Use::update) && writer.retry(key); };
    const auto key_of = [](const auto& rejection) -> Bytes { return rejection.first; };
    cx.reply().integer(keys.empty() ? std::ranges::count_if(writer.pending().rejections(), retry_key, key_of)
                                    : std::ranges::count_if(keys, retry_key));
    return {};
}

// STORE DISCARD name key [key ...]
Status StoreCommands::discard(Context& cx) {
    KEEL_TRY(stores::Store* const store, find_writable(cx));
    KEEL_TRY(const std::span<const Bytes> keys, remaining_keys(cx, *store));
    KEEL_TRY(require_writable(cx.key_access(store->settings.db), keys));
    std::int64_t discarded = 0;
    Status refusal;
    for (const Bytes key : keys) {
        const Result<bool> is_discarded = store->writes->writer.discard(key);
        if (!is_discarded) refusal = Error{is_discarded.error()};
        if (is_discarded && *is_discarded) ++discarded;
    }
    if (discarded == 0 && !refusal) return refusal;
    cx.reply().integer(discarded);
    return {};
}

// STORE TAKEOVER name <KEEP | DROP>
Status StoreCommands::takeover(Context& cx) {
    KEEL_TRY(stores::Store* const store, find_writable(cx));
    const bool drops = cx.args.accept("DROP");
    if (!drops && !cx.args.accept("KEEP")) return errors::kSyntax;
    KEEL_TRY(cx.key_access(store->settings.db).require_prefix(store->settings.prefix, Use::update));
    // The holder may descend from the current id, and would then take the fence back.
    if (store->is_fenced()) {
        store->deps.stream.hand_over();
        store->deps.replicator.change_id();
    }
    KEEL_TRY(store->writes->writer.take_over(drops));
    log_warning("Backing store '{}' takes the fence by force: STORE TAKEOVER {}", store->settings.name,
                drops ? "DROP" : "KEEP");
    cx.reply().ok();
    return {};
}

}  // namespace keel
