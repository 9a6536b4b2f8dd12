// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/write_guard.h"

#include <fmt/core.h>

#include "conf/settings/replication.h"
#include "conf/settings/sites.h"
#include "protocol/base/number.h"
#include "server/core/role.h"
#include "server/sites/journal_spill.h"
#include "server/sites/service_status.h"
#include "server/sites/shareable.h"
#include "server/sites/shared_memory.h"
#include "server/sites/write_recorder.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"

namespace keel::sites {

namespace {

constexpr Flag kMayWrite = Flag::write | Flag::may_replicate | Flag::claims_keys;
constexpr ErrorText kIncompleteCopy{"LOADING the shared keys are incomplete until SITE JOIN has succeeded"};
constexpr ErrorText kUncheckedClock{"LOADING the site is comparing its clock with those of the others"};
constexpr ErrorText kWriteWithoutAof{"MISCONF writes to keys shared between sites need appendonly yes"};
constexpr ErrorText kWriteWithoutPropagation{
    "NOMERGE a script may change keys shared between sites only with redis.REPL_ALL"};

Error no_merge(const Call& call, Bytes remedy = {}) {
    return Error{
        fmt::format("NOMERGE '{}' is not allowed on keys shared between sites{}", call.command->name(), remedy)};
}

bool replaces_database_0(const Footprint::Step& step) {
    const Call& call = *step.call;
    if (has(step.flags, Flag::flushes)) return step.db == 0 || has(step.flags, Flag::all_dbs);
    return call.command->name() == "swapdb" &&
           (parse_integer(call.words[1]) == 0) != (parse_integer(call.words[2]) == 0);
}

// The key specs of WATCH and XREADGROUP say RO, as in Redis.
bool only_reads(const Command& command, const KeyPosition& key) {
    return has(key.use, Use::ro) && !command.is(Flag::claims_keys) && command.spec().group != keel::Group::stream;
}

}  // namespace

bool WriteGuard::refuses_reads() const {
    return site_->is_joining() ||
           (!deps_.settings.replication.serve_stale_data && status_.state() != ServiceState::serving);
}

Error WriteGuard::not_serving() const {
    static constexpr ErrorText kCatchingUp{
        "LOADING the site is catching up with the others, and replica-serve-stale-data is set to 'no'"};
    if (status_.state() != ServiceState::must_rejoin) return site_->is_joining() ? kIncompleteCopy : kCatchingUp;
    const Bytes more = site_->is_joining() ? "" : ". SITE UNSENT lists the writes that this would lose";
    return Error{fmt::format("REJOIN {}{}", status_.rejoin_cause(), more)};
}

Error WriteGuard::not_shared_yet(Bytes key) const {
    const Group& group = site_->group();
    const auto proposal =
        std::ranges::find_if(group.proposals(), [key](const Proposal& one) { return key.starts_with(one.prefix); });
    const Member* const awaited = proposal != group.proposals().end() ? group.awaited_by(*proposal) : nullptr;
    return Error{fmt::format("TRYAGAIN SITE SHARE is adding the prefix of this key, and waits for site '{}'",
                             (awaited != nullptr ? *awaited : group.self()).name)};
}

bool WriteGuard::admits_at_once(int db, const Call& call) const {
    const Command& command = *call.command;
    if (refuses_reads()) return false;
    if (!command.is(kMayWrite)) return true;
    if (!deps_.keyspace.shared.proposed.empty()) return false;
    const bool has_one_key = call.first_key_at != 0 && command.first_key() == command.last_key() &&
                             !command.is(Flag::movablekeys) && command.spec().find_database == nullptr;
    return has_one_key && !deps_.keyspace.shared.contains(db, call.words[call.first_key_at]);
}

Status WriteGuard::check(Footprint& footprint, bool has_begun) const {
    if (!has(footprint.flags(), kMayWrite) && !refuses_reads()) return {};
    // Writes to local keys do not exempt a script from SITEFULL, or the journal would have no limit.
    const WriteRecorder::RunningScript& script = recorder_.script();
    const bool must_finish = has_begun && (script.call == nullptr || script.has_shared_write);
    for (const Footprint::Step& step : footprint.steps()) {
        KEEL_TRY(check_step(step, must_finish));
    }
    if (!has_begun && footprint.steps().size() > 1) {
        KEEL_TRY(check_transaction_memory(footprint));
    }
    const bool is_first_script_write = script.call != nullptr && !has_begun && has(footprint.flags(), Flag::write);
    return is_first_script_write ? check_first_script_write(has(footprint.flags(), Flag::denyoom)) : Status{};
}

// So that a transaction is refused as a whole. WriteRecorder would stop it halfway.
Status WriteGuard::check_transaction_memory(Footprint& footprint) const {
    RecordRoom room{deps_.settings.memory};
    for (const Footprint::Step& step : footprint.steps()) {
        const MergeRule& rule = rules_.of(*step.call->command);
        const auto is_shared = [&](const KeyPosition& key) {
            return deps_.keyspace.shared.contains(step.db, step.call->words[key.index]);
        };
        if (rule.merge <= Merge::nothing || std::ranges::none_of(step.keys, is_shared)) continue;
        KEEL_TRY(room.add_write(rule, step.call->words));
    }
    return {};
}

// A script that declares a shared key is refused while it has changed nothing.
Status WriteGuard::check_first_script_write(bool adds_data) const {
    Status capacity = check_room(adds_data);
    if (capacity) return {};
    const WriteRecorder::RunningScript& script = recorder_.script();
    KeyList keys;
    static_cast<void>(script.call->command->find_keys(script.call->words, keys));  // valid, since it runs
    const auto is_shared = [&](const KeyPosition& key) {
        return deps_.keyspace.shared.contains(script.db, script.call->words[key.index]);
    };
    if (std::ranges::none_of(keys.all(), is_shared)) return {};
    return capacity;
}

Status WriteGuard::check_step(const Footprint::Step& step, bool must_finish) const {
    if (step.keys.empty()) return replaces_database_0(step) ? Status{no_merge(*step.call)} : Status{};
    // The commands of a script come here one by one.
    const bool may_write = has(step.flags, kMayWrite) && !has(step.flags, Flag::runs_script);
    const SharedKeys& shared = deps_.keyspace.shared;
    for (const KeyPosition& position : step.keys) {
        const Bytes key = step.call->words[position.index];
        if (may_write && !shared.proposed.empty() && !has(position.use, Use::not_key) &&
            is_proposed(shared, step.written_db(position), key) && !only_reads(*step.call->command, position))
            return not_shared_yet(key);
    }
    for (const KeyPosition& position : step.keys) {
        const Bytes key = step.call->words[position.index];
        const bool is_moved = step.keys.size() == 1 && shared.contains(step.db, key);
        if (has(position.use, Use::not_key) || (!is_moved && !shared.contains(step.written_db(position), key)))
            continue;
        if (refuses_reads()) return not_serving();
        if (may_write && !only_reads(*step.call->command, position)) return check_write(step, must_finish);
        // As at maxmemory, a script whose flags allow writes does not start.
        if (has(step.flags, Flag::runs_script) && has(step.flags, Flag::write) && !must_finish) return check_capacity();
    }
    return {};
}

bool WriteGuard::allows_conditions(const Footprint::Step& step) const {
    const SiteSettings& settings = deps_.settings.sites;
    return settings.allows_local_conditions || std::ranges::all_of(step.keys, [&](const KeyPosition& position) {
               const Bytes key = step.call->words[position.index];
               const auto is_prefix = [key](const std::string& prefix) { return key.starts_with(prefix); };
               return !deps_.keyspace.shared.has_prefix(key) ||
                      std::ranges::any_of(settings.conditional_prefixes, is_prefix);
           });
}

Status WriteGuard::check_write(const Footprint::Step& step, bool must_finish) const {
    constexpr Bytes kSettings = "See site-conditional-prefixes and site-local-conditions";
    const Call& call = *step.call;
    const MergeRule& rule = rules_.of(*call.command);
    if (!rule.allows(call.words)) return no_merge(call);
    if (rule.is_conditional(call.words) && !allows_conditions(step))
        return no_merge(call, fmt::format(" in a form that two sites can both win. {}", kSettings));
    if (recorder_.script().has_shared_read && !rule.merges_after_read() && !allows_conditions(step))
        return no_merge(call, fmt::format(" after the script has read one, as two sites can both win. {}", kSettings));
    if (rule.merge == Merge::nothing) return {};
    if (deps_.role.is_replica) return errors::kReadOnly;
    if (deps_.stream.propagation() != Propagation::all) return kWriteWithoutPropagation;
    if (!deps_.append_log.on()) return kWriteWithoutAof;
    return must_finish ? Status{} : check_room(call.command->is(Flag::denyoom));
}

Status WriteGuard::check_room(bool adds_data) const {
    KEEL_TRY(check_capacity());
    if (!adds_data || !links_) return {};
    if (const Bytes name = links_->full_site(); !name.empty())
        return Error{fmt::format("SITEFULL site '{}' has reached its maxmemory. Delete keys, or raise it", name)};
    if (!memory_.is_rest_reserved()) return {};
    return Error{fmt::format("SITEFULL memory is nearly full, and expired keys must stay until site '{}' returns",
                             site_->group().slowest().name)};
}

Status WriteGuard::check_capacity() const {
    if (status_.state() == ServiceState::must_rejoin) return not_serving();
    // The check begins with the links.
    if (links_ ? site_.clock().is_checking() : site_.clock().needs_check(site_->group()) && site_.check_links())
        return kUncheckedClock;
    const std::optional<std::uint64_t> max_history_bytes = site_.max_history_bytes();
    const bool is_history_full = max_history_bytes && site_->history().memory_bytes() > *max_history_bytes;
    if (!is_history_full && site_->journal().bytes() <= deps_.settings.sites.journal_bytes)
        return spill_.check_capacity();
    const Group& group = site_->group();
    const std::int64_t behind_s = std::max<std::int64_t>(ms_of(group.newest()) - ms_of(group.stable()), 0) / 1000;
    return Error{fmt::format("SITEFULL site '{}' is {} s behind{}", group.slowest().name, behind_s,
                             is_history_full ? ", and the timestamps of changed keys take half of maxmemory" : "")};
}

}  // namespace keel::sites
