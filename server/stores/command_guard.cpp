// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/command_guard.h"

#include <fmt/core.h>

#include "datatypes/command/flusher.h"
#include "server/core/request_tracer.h"
#include "server/storage/command_stream.h"

namespace keel::stores {

namespace {

// After a failover or a restart, the old value would be served, and could overwrite the row.
constexpr ErrorText kNeedsPropagation{"ERR a script may change a key of a backing store only with redis.REPL_ALL"};
// Such a hash is not its row. HDEL of its only field would delete all columns.
constexpr ErrorText kStrayKey{
    "STOREREJECTED the key was written while the server had no such store. Use STORE DISCARD"};

}  // namespace

Status CommandGuard::run(Session& session, const Call& call, bool is_admitted, absl::FunctionRef<Status()> handler) {
    // Other clients' requests run inside one that reloads the data.
    if (!is_admitted || client_ != nullptr) return run_command(session.db_index, call, is_admitted, handler);
    gate_.end_request(session, true);
    is_tracked_ = static_cast<bool>(session.tracker);
    const std::uint64_t reply_at = session.output_end();
    client_ = &session;
    rejection_ = {};
    Status status = run_command(session.db_index, call, true, handler);
    client_ = nullptr;
    for (Store& store : stores_) store.cache.take_back_lent();
    if (through_ == nullptr) [[likely]]
        return status;

    static_cast<void>(std::exchange(through_, nullptr)->writer.end_request(rejection_));
    if (!status) session.reply.error(status.error());  // a script that failed after a write
    if (session.output_end() > reply_at) session.unconfirmed.add_commit(reply_at, session.output_end(), commit_);
    return {};
}

Status CommandGuard::run_command(int db, const Call& call, bool is_admitted, absl::FunctionRef<Status()> handler) {
    const Command& command = *call.command;
    if (command.first_key() == 0) {
        KEEL_TRY(check_administration(db, call));
    }
    bool writes = false;
    bool writes_hash = false;
    const bool may_change = command.is(Flag::write) || command.is(Flag::may_replicate);
    if ((may_change || !is_admitted) && command.spec().group != Group::scripting) {
        Status checked;
        KEEL_TRY(keys_.each(db, call, [&](Store& store, Bytes key, Access access) {
            if ((is_write(access) || access == Access::invalidate) && deps_.stream.propagation() != Propagation::all) {
                checked = kNeedsPropagation;
                return;
            }
            writes = writes || is_write(access);
            if (is_write(access) || (may_change && access == Access::read)) store.cache.keep_lent(key);
            if (is_write(access) && store.settings.holds_hashes) {
                writes_hash = true;
                store.writes->lifecycle.adopt_early(key);
                if (store.writes->writer.hashes().is_stray(key)) {
                    checked = kStrayKey;
                    return;
                }
            }
            if (access == Access::invalidate) return store.forget(key);
            if (is_admitted) return;
            if (Status one = check_nested(store, key, access); !one) checked = std::move(one);
        }));
        if (checked && writes_hash && !is_admitted) checked = check_nested_fields(db, call);
        if (!checked) return checked;
        if (command.name() == "migrate") drop_migrating_keys(db, call);
    }
    const std::size_t earlier_changes = deps_.effects.changes().size();
    const std::uint64_t earlier_dirty = deps_.effects.dirty();
    const std::uint64_t earlier_through_writes = through_writes_;
    const bool names_fields = writes_hash && !deps_.effects.tells_members();
    if (names_fields) deps_.effects.set_tells_members(true);
    Status status = handler();
    if (names_fields) deps_.effects.set_tells_members(false);
    if (writes)
        record_writes(db, call, deps_.effects.changes().subspan(earlier_changes),
                      deps_.effects.dirty() - earlier_dirty);
    command_commit_ = through_writes_ != earlier_through_writes ? commit_ : nullptr;
    if (!deps_.effects.flushed_databases().empty()) {  // also DEBUG RELOAD and the like
        for (Store& store : stores_) {
            if (store.writes && command.is(Flag::admin)) store.writes->lifecycle.scan_again();
        }
    }
    return status;
}

Status CommandGuard::check_administration(int db, const Call& call) {
    const Bytes name = call.command->name();
    const auto is_flushed = [&](const Store& store) {
        return call.command->is(Flag::flushes) && (call.command->is(Flag::all_dbs) || db == store.settings.db) &&
               !flush_keeps_prefix(deps_.settings.namespaces, call.words, store.settings.db, store.settings.prefix);
    };
    const bool starts_migration =
        name == "cluster|setslot" && call.words.size() > 3 && equal_nocase(call.words[3], "migrating");
    for (Store& store : stores_) {
        if (is_flushed(store) && deps_.stream.propagation() != Propagation::all) return kNeedsPropagation;
        // The primary's next write to a hash would build a part of its row.
        if (store.writes && deps_.role.is_replica && is_flushed(store))
            return store.check_on_replica(KeyState::pending, Access::modify);
        if (!store.writes || deps_.role.is_replica) continue;
        StoreWriter& writer = store.writes->writer;
        const bool has_pending = writer.pending().key_count() != 0 || store.writes->lifecycle.is_scanning();
        if (has_pending && (is_flushed(store) || name == "cluster|flushslot" || name == "trimslots")) {
            return Error{fmt::format("ERR backing store '{0}' has unsaved writes. Wait for them with STORE SYNC {0} 0",
                                     store.settings.name)};
        }
        // A deposed primary of this shard could overwrite what the target saves.
        if (starts_migration && !writer.has_fence()) {
            writer.want_fence();
            return writer.wait_error("has not taken the fence");
        }
    }
    for (Store& store : stores_) {
        if (is_flushed(store)) store.invalidate_all();
    }
    return {};
}

Status CommandGuard::check_nested(Store& store, Bytes key, Access access) {
    if (is_tracked_) store.note_tracked_read(key);
    const KeyState state = store.state_for(key, access);
    if (deps_.role.is_replica) return store.check_on_replica(state, access);
    Step step = store.step_for(key, state, access);
    if (step == Step::await_save && access != Access::migrate &&
        (store.settings.mode == StoreMode::write_behind || store.writes->writer.is_written_by_request(key)))
        step = Step::run;
    if (step == Step::await_refresh) {  // for the client's next attempt
        KEEL_TRY(store.writes->writer.expedite(key));
        return store.miss_error(false);
    }
    if (step == Step::run) return is_write(access) ? check_nested_write(store, state) : Status{};
    const bool is_down = store.serves_stale || store.is_down();
    if (is_down && !store.is_fenced() && may_run_stale(store.settings.mode, state, access)) return {};
    if (step == Step::await_fence) store.writes->writer.want_fence();
    if (step == Step::await_fence || step == Step::await_handover) return store.wait_error(step);
    ++store.counters.misses;
    if (step == Step::load) store.loads.request(key, deps_.clock.steady_us());  // for the client's next attempt
    if (is_down && state == KeyState::stale) return store.loads.down_error("a stale value cannot be changed");
    return store.miss_error(false);
}

// A request that has begun to write may finish.
Status CommandGuard::check_nested_write(Store& store, KeyState state) {
    const bool is_through = store.settings.mode == StoreMode::write_through;
    if (is_through && through_ != nullptr && through_ != store.writes.get()) return kTwoWriteThroughStores;
    if (store.admits_writes || state == KeyState::pending) return {};
    KEEL_TRY(store.writes->writer.check_capacity());
    store.admits_writes = true;
    return {};
}

Status CommandGuard::check_nested_fields(int db, const Call& call) {
    Status checked = keys_.check_fields(db, call);
    const Store* const store = checked ? nullptr : keys_.store_of(db, call.words[1]);
    if (store != nullptr && store->settings.mode == StoreMode::write_through) rejection_ = Error{checked.error()};
    return checked;
}

// They are clean, so the target can load them.
void CommandGuard::drop_migrating_keys(int db, const Call& call) {
    static_cast<void>(keys_.each(db, call, [](Store& store, Bytes key, Access /*access*/) { store.cache.drop(key); }));
    deps_.executor.drain_effects();
}

void CommandGuard::record_writes(int db, const Call& call, std::span<const Change> changes, std::uint64_t dirty) {
    std::uint64_t removals = 0;
    bool names_a_key = false;
    for (const Change& change : changes) {
        const bool is_removal =
            change.event.name == events::kExpired.name || change.event.name == events::kEvicted.name;
        if (is_removal) ++removals;
        if (is_removal || !change.touches) continue;
        names_a_key = true;
        Store* const store = keys_.store_of(change.db, change.key);
        if (store != nullptr && store->writes)
            record_write(*store, change.key, fields_of(change), change.event.name == events::kHdel.name);
    }
    if (names_a_key || dirty <= removals) return;
    // The change is replicated, but not announced: BITFIELD grows a string even if all its operations fail.
    static_cast<void>(keys_.each(db, call, [this](Store& store, Bytes key, Access access) {
        if (is_write(access) && store.cache.is_in_memory(key)) record_write(store, key, {}, false);
    }));
}

std::span<const Bytes> CommandGuard::fields_of(const Change& change) const {
    for (const ChangedMembers& members : deps_.effects.members()) {
        if (&deps_.effects.changes()[members.change] == &change) return members.names;
    }
    return {};
}

void CommandGuard::record_write(Store& store, Bytes key, std::span<const Bytes> fields, bool deletes_fields) {
    Writes& writes = *store.writes;
    const bool may_have_marker = writes.writer.pending().find(key) || writes.lifecycle.is_scanning();
    KeyChange change = writes.rows.mark_pending(key, fields, may_have_marker);
    change.deletes_fields = deletes_fields;
    writes.writer.on_write(key, change, deps_.clock.steady_us());
    if (client_ != nullptr && client_->trace) [[unlikely]] {
        if (const auto context = trace_context_of(*client_)) store.traces.follow_write(key, *context);
    }
    if (store.settings.mode != StoreMode::write_through) return;
    ++through_writes_;
    if (through_ != nullptr) return;
    through_ = &writes;
    commit_ = writes.writer.pending().all().back().commit;  // now: a transaction may yet demote the server
}

}  // namespace keel::stores
