// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/write_recorder.h"

#include "datatypes/cold/store.h"
#include "datatypes/command/precomputed_commands.h"
#include "datatypes/command/value_replication.h"
#include "datatypes/set/set.h"
#include "datatypes/zset/zset.h"
#include "protocol/base/number.h"

namespace keel::sites {

namespace {

// Invalid arguments select nothing, and make the handler fail.
zset::Ranks ranks_to_remove(Merge merge, const zset::ZSetView& set, std::span<const Bytes> arguments) {
    if (merge == Merge::remove_by_score) {
        const auto range = zset::parse_score_range(arguments[2], arguments[3], false);
        return range ? set.ranks(*range) : zset::Ranks{};
    }
    if (merge == Merge::remove_by_text) {
        const auto range = zset::parse_text_range(arguments[2], arguments[3]);
        return range ? set.ranks(*range) : zset::Ranks{};
    }
    const auto first = arguments.size() > 2 ? parse_integer(arguments[2]) : 1;
    if (merge == Merge::remove_by_rank) {
        const auto last = parse_integer(arguments[3]);
        return first && last ? zset::ranks_between(*first, *last, set.size()) : zset::Ranks{};
    }
    const auto count = std::min(static_cast<std::size_t>(std::max<std::int64_t>(first.value_or(0), 0)), set.size());
    return {merge == Merge::pop_min ? 0 : set.size() - count, count};
}

// The members that a command is about to remove without naming them, or propagating their names.
Result<std::vector<std::string>> unnamed_members(const Keyspace& keyspace, RecordRoom& room, const Entry* entry,
                                                 Merge merge, std::span<const Bytes> arguments) {
    std::vector<std::string> members;
    const Type type = merge == Merge::pop_random ? Type::set : Type::zset;
    if (merge < Merge::remove_by_rank || entry == nullptr || entry->logical_type() != type) return members;
    KEEL_TRY(const cold::LoadedValue value, cold::value_of(keyspace, *entry));
    const auto check_memory = [&](std::uint64_t count, std::uint64_t total) {
        constexpr std::uint64_t kMemberOverheadBytes = 16;
        const std::uint64_t member_bytes = type_ops(type).memory(value.get()) / total;
        return room.add(count * (member_bytes - std::min(member_bytes, kMemberOverheadBytes)), count);
    };
    if (type == Type::zset) {
        const zset::ZSetView set{value.get()};
        const zset::Ranks ranks = ranks_to_remove(merge, set, arguments);
        KEEL_TRY(check_memory(ranks.count, set.size()));
        set.each(set.by_rank(ranks),
                 [&](Bytes member, double /*score*/) { return members.emplace_back(member), true; });
        return members;
    }
    const set::SetView set{value.get()};
    const std::int64_t count = arguments.size() > 2 ? parse_integer(arguments[2]).value_or(0) : 0;
    if (count <= 0) return members;
    KEEL_TRY(check_memory(std::min(static_cast<std::size_t>(count), set.count()), set.count()));
    if (std::cmp_greater_equal(count, set.count()))
        set.each([&](const set::Member& member) { members.emplace_back(member.text()); });
    return members;
}

}  // namespace

void WriteRecorder::prefetch(std::span<Call* const> calls) const {
    absl::InlinedVector<Bytes, 64> keys;
    for (const Call* const call : calls) {
        if (rules_.of(*call->command).merge > Merge::nothing) keys.push_back(call->words[call->first_key_at]);
    }
    site_->history().prefetch(keys);
}

Status WriteRecorder::run(Context& cx, const Session& session, const Call& call, absl::FunctionRef<Status()> handler) {
    const bool is_request = client_ == nullptr;
    if (is_request) {
        client_ = &session;
        room_.clear();
    }
    if (call.command->is(Flag::admin) && client_ == &session) commit();  // invariant 1
    if (script_.call != nullptr && !script_.has_shared_read && session.db_index == 0) note_script_read(call);
    if (call.command->is(Flag::runs_script)) script_ = {&call, session.db_index};
    const MergeRule& rule = rules_.of(*call.command);
    may_divide_ = is_request && rule.merge >= Merge::remove_by_rank;
    removal_count_ = 0;
    Status status = session.db_index != 0         ? handler()
                    : rule.merge > Merge::nothing ? run_write(rule, call, handler)
                                                  : run_other(cx, call, handler);
    if (script_.call == &call) script_ = {};
    if (is_request) {
        client_ = nullptr;
        commit();
    }
    return status;
}

// A write that only reads shared keys, such as SUNIONSTORE into a local one, counts too.
void WriteRecorder::note_script_read(const Call& call) {
    const MergeRule& rule = rules_.of(*call.command);
    if (rule.merge > Merge::nothing && rule.command != "getex") return;
    static_cast<void>(call.command->find_keys(call.words, keys_));  // the handler reports a syntax error
    script_.has_shared_read = std::ranges::any_of(keys_.all(), [&](const KeyPosition& position) {
        return !has(position.use, Use::not_key) && deps_.keyspace.shared.has_prefix(call.words[position.index]);
    });
}

void WriteRecorder::record(const Change& change) {
    script_.has_shared_write = true;
    site_.clock().note_write(site_->group());
    site_->record(change, site_.now_ms());
}

void WriteRecorder::commit() {
    if (site_.get() == nullptr) return;
    site_->commit();
    site_.propagate_records();
}

bool WriteRecorder::is_expired(Bytes key) const {
    const Entry* const entry = deps_.keyspace.shared.has_prefix(key) ? stored_entry(deps_.keyspace, key) : nullptr;
    return entry != nullptr && deps_.keyspace.db(0).due(*entry);
}

// Otherwise remove_if_expired() would delete a live key at all sites.
Status WriteRecorder::check_clock(Bytes key) {
    static constexpr ErrorText kWrongClock{
        "TRYAGAIN the key looks expired only because the clock of this site has jumped"};
    site_.clock().note_write(site_->group());
    const UnixMs stamp_ms = site_.now_ms();
    if (stamp_ms == deps_.keyspace.now() || !is_expired(key)) return {};
    return stored_entry(deps_.keyspace, key)->due(stamp_ms) ? Status{} : Status{kWrongClock};
}

const Entry* WriteRecorder::remove_if_expired(Bytes key) {
    const Entry* const entry = stored_entry(deps_.keyspace, key);
    if (entry == nullptr || !deps_.keyspace.db(0).due(*entry)) return entry;
    site_.clock().note_write(site_->group());
    site_->record_expiry(key, entry->deadline(), site_.now_ms());
    deps_.keyspace.expire_shared(Key{key}, entry);
    return nullptr;
}

Status WriteRecorder::run_write(const MergeRule& rule, const Call& call, absl::FunctionRef<Status()> handler) {
    if (!rule.replaces_expired(call.words) && is_expired(call.words[1])) {
        deps_.keyspace.due_keys = DueKeys::remove;  // which leaves a shared key in place; `hide` would erase it
        return handler();
    }
    if (rule.merge <= Merge::deletion) return run_on_whole_keys(rule, call, handler);
    const Bytes key = call.words[1];
    if (!deps_.keyspace.shared.has_prefix(key)) return handler();
    KEEL_TRY(room_.add_write(rule, call.words));
    KEEL_TRY(check_clock(key));
    const Entry* const before = remove_if_expired(key);
    const bool has_existed = before != nullptr;
    KEEL_TRY(const auto removed, unnamed_members(deps_.keyspace, room_, before, rule.merge, call.words));
    const std::uint64_t dirty = deps_.effects.dirty();
    KEEL_TRY(handler());
    const Write write{rule, call.words, stored_entry(deps_.keyspace, key), !has_existed,
                      deps_.effects.dirty() != dirty};
    for (const std::string& member : removed) record_removal(write, member);
    record_write(write);
    return {};
}

// Invariant 4. SORT does the same for the keys of its patterns, which the request does not name.
Status WriteRecorder::run_other(Context& cx, const Call& call, absl::FunctionRef<Status()> handler) {
    if (!call.command->is(Flag::write)) return handler();
    static_cast<void>(call.command->find_keys(call.words, keys_));  // the handler reports a syntax error
    const auto is_missed = [&](const KeyPosition& position) { return is_expired(call.words[position.index]); };
    if (std::ranges::none_of(keys_.all(), is_missed)) return handler();
    KEEL_TRY(handler());
    for (const keel::Change& change : deps_.effects.changes()) {
        if (!change.touches) continue;
        Database& db = deps_.keyspace.db(change.db);
        if (const Entry* const entry = db.peek(Key{change.key}))
            replicate_value(cx, db, *entry);  // a string, list, set or sorted set, which can always be encoded
        else
            deps_.effects.replicate_as(change.db, {"DEL", change.key});
    }
    return {};
}

Status WriteRecorder::run_on_whole_keys(const MergeRule& rule, const Call& call, absl::FunctionRef<Status()> handler) {
    const SharedKeys& shared = deps_.keyspace.shared;
    static_cast<void>(call.command->find_keys(call.words, keys_));  // the handler reports a syntax error
    const auto is_shared = [&](const KeyPosition& position) { return shared.has_prefix(call.words[position.index]); };
    if (std::ranges::any_of(keys_.all(), is_shared)) {
        KEEL_TRY(room_.add_write(rule, call.words));
    }
    for (const KeyPosition& position : keys_.all()) {
        if (is_shared(position)) remove_if_expired(call.words[position.index]);
    }
    const std::size_t earlier_changes = deps_.effects.changes().size();
    KEEL_TRY(handler());
    if (rule.merge == Merge::deletion) {
        for (const Bytes key : call.words.subspan(1)) {
            if (shared.has_prefix(key)) record({.op = Op::clear, .key = key});
        }
        return {};
    }
    for (const keel::Change& change : deps_.effects.changes().subspan(earlier_changes)) {
        if (change.touches && shared.has_prefix(change.key))
            record_whole_key(change.key, change.event.name == events::kSet.name);
    }
    return {};
}

void WriteRecorder::record_whole_key(Bytes key, bool has_new_value) {
    const Entry* const entry = stored_entry(deps_.keyspace, key);
    if (entry == nullptr) return record({.op = Op::clear, .key = key});
    IntegerText scratch;
    record({.op = has_new_value ? Op::put : Op::ttl,
            .key = key,
            .value = has_new_value ? entry->text(scratch) : Bytes{},
            .expiry_ms = entry->deadline(),
            .sets_expiry = true});
}

Change WriteRecorder::change_of(const Write& write, Op op) {
    return {.op = op,
            .type = write.rule.type,
            .key = write.arguments[1],
            .expiry_ms = write.entry->deadline(),
            .sets_expiry = write.has_created};
}

// Another site merges a record in one step. If that outlasts its election timeout, each new primary starts it again.
void WriteRecorder::record_removal(const Write& write, Bytes member) {
    constexpr std::size_t kMaxRemovalsPerRecord = 10'000;
    record({.op = Op::remove, .type = write.rule.type, .key = write.arguments[1], .cell = member});
    if (may_divide_ && ++removal_count_ % kMaxRemovalsPerRecord == 0) site_->commit();
}

void WriteRecorder::record_write(const Write& write) {
    const std::span<const Bytes> rest = write.arguments.subspan(2);
    switch (write.rule.merge) {
        case Merge::persist:
            if (write.entry != nullptr) record_whole_key(write.arguments[1], /*has_new_value=*/false);
            return;
        case Merge::increment:
        case Merge::decrement: {
            Change change = change_of(write, Op::add);
            if (change.type == CellType::hash) change.cell = rest.front();
            const std::int64_t amount = rest.empty() ? 1 : parse_integer(rest.back()).value_or(0);
            change.delta = write.rule.merge == Merge::increment ? amount : -amount;
            return record(change);
        }
        case Merge::put_members: return record_puts(write);
        case Merge::remove_members:
            for (const Bytes member : rest) record_removal(write, member);
            return;
        case Merge::pop_random:
            for (const Rewrite& removal : deps_.effects.rewrites()) {
                each_command(removal, [&](std::span<const Bytes> words) {
                    for (const Bytes member : words.subspan(2)) record_removal(write, member);
                });
            }
            return;
        default: return;
    }
}

void WriteRecorder::record_puts(const Write& write) {
    const bool is_conditional = write.rule.is_conditional(write.arguments);
    if (is_conditional && !write.has_changed) return;
    Change change = change_of(write, Op::put);
    const bool has_scores = change.type == CellType::zset;
    const std::size_t step = change.type == CellType::set ? 1 : 2;
    const auto rest = write.arguments.subspan(2 + (has_scores ? zadd_options(write.arguments).size() : 0));
    for (std::size_t i = 0; i < rest.size(); i += step) {
        change.cell = rest[has_scores ? i + 1 : i];
        if (step == 2) change.value = rest[has_scores ? i : i + 1];
        const bool was_skipped = is_conditional && has_scores &&
                                 zset::ZSetView{write.entry->value()}.score(change.cell) != parse_double(change.value);
        if (!was_skipped) record(change);
    }
}

}  // namespace keel::sites
