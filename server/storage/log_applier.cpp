// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/log_applier.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "conf/settings/replication.h"
#include "conf/settings/snapshot.h"
#include "datatypes/cold/store.h"
#include "datatypes/command/effects.h"
#include "datatypes/command/growth.h"
#include "datatypes/command/registry.h"
#include "datatypes/keyspace/compactor.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/lazy_free.h"
#include "datatypes/keyspace/load_room.h"
#include "datatypes/search/migration/replay.h"
#include "protocol/base/background.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "server/acl/users.h"
#include "server/core/cold_keys.h"
#include "server/core/executor.h"
#include "server/storage/command_stream.h"
#include "server/storage/dependencies.h"
#include "server/storage/slot_deletion.h"

namespace keel {

namespace {

bool is_transactional(const Command& command, Bytes name) {
    return command.is(Flag::unqueued) && command.spec().name == name;
}

// Commands about data. Others speak to a client, of which there is none, or steer the server.
bool belongs(const Command& command) {
    const auto in = [](const Command& one) {
        const Bytes name = one.spec().name;
        return name == "select" || name == "script" || name == "multi" || name == "exec";
    };
    return command.is(Flag::write) || command.is(Flag::readonly) || command.is(Flag::may_replicate) || in(command) ||
           (command.parent() != nullptr && in(*command.parent()));
}

bool is_named(const Call& call, Bytes name) { return call.command != nullptr && call.command->name() == name; }

// Control commands that change no keys, but can occur in an AOF or a replication stream. Valkey writes
// CLUSTER SYNCSLOTS before and after the keys of an atomic slot migration.
bool is_ignored(const Call& call) {
    return is_named(call, "ping") || is_named(call, "replconf") || is_named(call, "cluster|syncslots");
}

// CLUSTER FAILOVER FORCE REPLICAID node-id, which a primary sends to all its replicas at SHUTDOWN FAILOVER.
bool is_shutdown_failover(const Call& call) {
    return is_named(call, "cluster|failover") && call.words.size() == 5 && equal_nocase(call.words[2], "force") &&
           equal_nocase(call.words[3], "replicaid");
}

// Earlier versions of keel logged the flush of a replica under the name of the command that caused it.
bool means_flushall(const Call& call) { return is_named(call, "cluster|reset"); }

// Commands that CommandApplier::execute() replaces with others.
bool is_translated(const Call& call) {
    return means_flushall(call) || parse_slot_deletion(call.words) || search::is_search_command(call.words[0]);
}

// For a batch that cannot wait, as in AOF replay or before a failover: it blocks once, not once per command.
std::vector<std::shared_ptr<const KeyLoad>> read_in_parallel(cold::Store& store, Database& db, std::span<const Call> calls) {
    std::vector<std::shared_ptr<const KeyLoad>> loads;
    ColdKeys keys;
    for (const Call& call : calls) {
        if (call.command == nullptr || !call.command->spec().arity.accepts(call.words.size())) continue;
        if (is_named(call, "select")) break;
        keys.each(db, call, [&](const Key& key, const Entry& entry, Use) {
            const cold::View value{entry.payload()};
            if (value.is_on_disk() && !value.is_large()) loads.push_back(store.prefetch(value, key.text));
        });
    }
    for (const auto& load : loads) store.wait_for(*load);
    return loads;
}

}  // namespace

CommandApplier::CommandApplier(const ReplayDependencies& deps) : replay_(deps), session_(0) {
    session_.authenticated = true;
    session_.rights = deps.users.unrestricted();
    session_.deny_blocking = true;
    session_.is_obeyed = true;
    session_.reply.set_muted(true);
    if (deps.has_renames) {
        for (const auto& command : deps.registry.all()) renamed_.emplace(command->spec().name, command.get());
    }
}

LogApplier::LogApplier(const ReplayDependencies& deps, LoadRoom* room) : CommandApplier(deps), room_(room) {
    replay_.effects.set_heard(false);
    replay_.executor.begin_replay();
}

LogApplier::~LogApplier() {
    replay_.executor.end_replay();
    replay_.effects.set_heard(replay_.stream.on());
}

void LogApplier::set_author(Author author) {
    CommandApplier::set_author(author);
    limits_peer_rules_to_geo_ = author == Author::peer_via_release;
}

void CommandApplier::reset() {
    session_.db_index = 0;
    queueing_ = false;
    queue_.clear();
    queued_numbers_.clear();
    next_number_ = 0;
}

void CommandApplier::set_author(Author author) {
    if (author == Author::valkey) replay_.stream.set_valkey_origin(true);
    session_.replays_peer =
        author == Author::unknown ? replay_.stream.has_peer_origin().value_or(true) : author != Author::keel;
}

Applier::Outcome CommandApplier::apply(ArgumentList& words, std::span<const Request> batch) {
    replay_.keyspace.set_now(replay_.clock.wall_ms());
    session_.replays_valkey = replay_.stream.has_valkey_origin();
    calls_.clear();
    for (const Request& request : batch) {
        Call& call = calls_.emplace_back();
        call.words = words.view(request.first, request.count);
        call.list = &words;
        call.first_word = request.first;
        resolve(call);
    }
    std::vector<std::shared_ptr<const KeyLoad>> loads;
    if (cold::Store* const tier = replay_.keyspace.cold_store; tier != nullptr && cold::usage.disk.keys != 0 && !queueing_)
        loads = read_in_parallel(*tier, replay_.keyspace.db(session_.db_index), calls_);
    replay_.executor.prefetch(calls_, session_);
    Outcome outcome;
    for (Call& call : calls_) {
        running_number_ = next_number_++;
        outcome.status = take(call);
        if (!outcome.status) break;
        ++outcome.applied;
        database_ = session_.db_index;
    }
    if (!queued_numbers_.empty()) outcome.queued = next_number_ - queued_numbers_.front();
    outcome.failures.swap(failures_);
    return outcome;
}

void CommandApplier::resolve(Call& call) const {
    replay_.executor.resolve(call);
    if (renamed_.empty() && call.command != nullptr) [[likely]]
        return;
    const Bytes sent = call.words[0];
    const std::string name = search::is_search_command(sent) ? search::public_name(sent) : lower(sent);
    if (const auto found = renamed_.find(name); found != renamed_.end())
        replay_.executor.resolve(call, found->second);
    else if (call.command == nullptr)
        replay_.executor.resolve(call, replay_.registry.find(name));
}

Status CommandApplier::accepts(std::span<const Bytes> words) const {
    Call call;
    call.words = words;
    resolve(call);
    Status checked = check(call);
    if (!checked && (is_ignored(call) || is_translated(call))) return {};
    return checked;
}

Status CommandApplier::check(const Call& call) {
    const Command* const command = call.command;
    if (command == nullptr || !command->runs())
        return Error{fmt::format("Unknown command '{}'", call.words[0].substr(0, 64))};
    if (!belongs(*command) && !is_shutdown_failover(call))
        return Error{fmt::format("A command that is not about data, '{}',", command->name())};
    if (!command->spec().arity.accepts(call.words.size()))
        return Error{fmt::format("Wrong number of arguments for the command '{}'", command->name())};
    return {};
}

Status CommandApplier::take(Call& call) {
    if (Status checked = check(call); !checked) [[unlikely]] {
        if (is_ignored(call)) {
            for (DatasetPart* const part : replay_.keyspace.parts.all()) KEEL_TRY(part->replay(call.words));
            return {};
        }
        if (!is_translated(call)) return checked;
    } else if (is_transactional(*call.command, "multi")) {
        queueing_ = true;
        return {};
    } else if (is_transactional(*call.command, "exec")) {
        return run_queue();
    }
    if (!queueing_) return execute(call);
    queue_.add(call);
    queued_numbers_.push_back(running_number_);
    return {};
}

Status CommandApplier::execute(Call& call) {
    if (call.first_key_at != 0 && call.command->spec().group != Group::search) [[likely]]
        return run(call);
    if (search::is_search_command(call.words[0])) return run_search_command(call);
    if (means_flushall(call)) return run_translation({"flushall"});
    const auto slots = parse_slot_deletion(call.words);
    if (!slots) return run(call);
    const int selected = session_.db_index;
    for (session_.db_index = 0; session_.db_index < replay_.keyspace.count(); ++session_.db_index) {
        Database& db = replay_.keyspace.db(session_.db_index);
        for (const std::string& key : keys_in_slots(db, *slots, replay_.settings.cluster_enabled)) {
            KEEL_TRY(run_translation({"unlink", key}));
        }
    }
    session_.db_index = selected;
    return {};
}

Status CommandApplier::run_search_command(const Call& call) {
    if (!check(call)) {
        search::report_skipped(replay_.keyspace, call.words[0], "it is unknown, or has other arguments in keel");
        return {};
    }
    const std::vector<Bytes> arguments = search::prepare_replay(replay_.keyspace, session_.db_index, call.words);
    if (arguments.empty()) return {};
    Call prepared{.words = arguments};
    resolve(prepared);
    return run(prepared);
}

Status CommandApplier::run_translation(std::initializer_list<Bytes> words) {
    Call call{.words = {words.begin(), words.size()}};
    resolve(call);
    return run(call);
}

std::string CommandApplier::describe_failure(const Call& call) const {
    const Bytes error = session_.reply.last_error();
    const std::size_t code_bytes = std::min(error.find(' '), error.size());  // the message may repeat arguments
    std::string text = fmt::format("'{}'", call.command->name());
    if (call.first_key_at != 0)
        text += fmt::format(" on key {}", quoted(user_data(call.words[call.first_key_at].substr(0, 64))));
    return fmt::format("{} failed: {} {}", text, error.substr(0, code_bytes),
                       user_data(error.substr(std::min(code_bytes + 1, error.size()))));
}

bool CommandApplier::has_lacked_memory() const { return session_.reply.last_error().starts_with(kNoRoomToLoad.text); }

bool CommandApplier::free_memory_for_retry() {
    if (!has_lacked_memory() || replay_.lazy_free.pending_objects() == 0) return false;
    replay_.background.drain();
    return true;
}

Status CommandApplier::run_queue() {
    queueing_ = false;
    Status done;
    auto number = queued_numbers_.begin();
    for (Call& call : queue_.kept()) {
        running_number_ = *number++;
        replay_.executor.close_holes();
        if (done) done = execute(call);
    }
    queued_numbers_.clear();
    queue_.clear();
    return done;
}

// Defragmentation needs some room itself, so it runs before the limit is reached. Values can move only between commands.
void LogApplier::make_room_for(const Call& call) {
    constexpr std::int64_t kLookBytes = std::int64_t{1} << 20;
    constexpr std::uint64_t kCopies = 6;  // a parser's, at worst
    const std::uint64_t bytes = bytes_for_arguments(call.words, /*is_propagated=*/false);
    bytes_until_look_ -= static_cast<std::int64_t>(bytes);
    if (bytes_until_look_ > 0) [[likely]]
        return;
    const std::uint64_t margin = replay_.settings.memory.limit_bytes / 16;
    const bool is_in_vain = !room_->fits(margin + kCopies * bytes) && !close_holes();
    bytes_until_look_ = is_in_vain ? static_cast<std::int64_t>(margin / 2) : kLookBytes;
}

Status LogApplier::require_room() {
    if (room_->fits(0)) [[likely]]
        return {};
    close_holes();
    return room_->require(0);
}

bool LogApplier::close_holes() { return compact_at_once(replay_.keyspace, replay_.clock, replay_.background); }

Status LogApplier::run(Call& call) {
    const std::int32_t delay_us = replay_.settings.snapshot.key_load_delay_us;  // for tests
    if (delay_us > 0) [[unlikely]]
        std::this_thread::sleep_for(std::chrono::microseconds{delay_us});
    // Slot ownership and roles come from nodes.conf. Earlier versions of keel wrote SETSLOT to a replica's AOF.
    if (call.command->parent() != nullptr && (is_named(call, "cluster|setslot") || is_shutdown_failover(call)))
        [[unlikely]]
        return {};
    if (limits_peer_rules_to_geo_) [[unlikely]]
        session_.replays_peer = call.command->spec().group == Group::geo;
    if (room_ != nullptr) make_room_for(call);
    const std::uint64_t errors_before = session_.reply.errors_written();
    replay_.executor.replay(session_, call);
    if (replay_.keyspace.cold_store != nullptr) replay_.keyspace.cold_store->make_room_now(0);
    if (!session_.output.empty()) session_.output.clear();
    if (session_.reply.errors_written() == errors_before) [[likely]]
        return room_ != nullptr ? require_room() : Status{};
    if (free_memory_for_retry()) return run(call);
    // Only once, because each attempt leaves holes of its own.
    if (has_lacked_memory() && room_ != nullptr && !std::exchange(is_retry_, true)) {
        close_holes();
        Status retried = run(call);
        is_retry_ = false;
        return retried;
    }
    // The command is valid, so skipping it would lose a write.
    if (has_lacked_memory()) return Error{describe_failure(call)};
    if (session_.reply.last_error().starts_with("IOERR")) return Error{describe_failure(call)};
    // The data would have writes that the other sites never receive.
    if (is_named(call, "site|apply")) return Error{describe_failure(call)};
    // What follows would go to another database than it was meant for.
    if (call.command->spec().name == "select")
        return Error{fmt::format("Can't SELECT the database {} ({} are configured)", quoted(call.words[1]),
                                 replay_.keyspace.count())};
    if (replay_.settings.replication.propagation_error == Replication::PropagationError::panic)
        return Error{describe_failure(call) + " ('propagation-error-behavior ignore' skips failing commands)"};
    report_failure(call);
    return {};
}

}  // namespace keel
