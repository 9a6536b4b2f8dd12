// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/shared_data.h"

#include <absl/container/inlined_vector.h>

#include <cstdlib>

#include "conf/settings/memory.h"
#include "datatypes/cold/store.h"
#include "datatypes/hash/hash.h"
#include "datatypes/keyspace/feed_keys.h"
#include "datatypes/keyspace/key_deadlines.h"
#include "datatypes/set/set.h"
#include "datatypes/zset/zset.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "replication/sites/history.h"
#include "replication/sites/increments.h"
#include "server/core/executor.h"
#include "server/core/own_writes.h"

namespace keel::sites {

namespace {

static_assert(kNoExpiry == kNoDeadline);

// By CellType.
constexpr std::array kValueTypes{Type::string, Type::hash, Type::set, Type::zset};
constexpr std::array<Bytes, 4> kRemovalCommands{"DEL", "HDEL", "SREM", "ZREM"};

// Only a value that went to the tier before its key was shared can be unreadable. The partial merge has not reached the
// AOF, so a restart repairs both.
[[noreturn]] void stop_after_failed_merge(Bytes key, const Error& error) {
    log_warning(
        "Cannot merge a change of another site into key {}: {}. Exiting, because the sites would differ. "
        "Restart the server",
        user_data(quoted(key)), error.text());
    std::_Exit(1);
}

cold::LoadedValue must_load(const Keyspace& keyspace, const Entry& entry) {
    Result<cold::LoadedValue> value = cold::value_of(keyspace, entry);
    if (!value) stop_after_failed_merge(entry.key(), value.error());
    return *std::move(value);
}

void each_name(const ValueRef& value, absl::FunctionRef<void(Bytes)> visit) {
    if (value.type == Type::hash) {
        hash::HashView{value}.each([&](const hash::Item& name, const hash::Item& /*value*/, UnixMs /*expiry*/) {
            hash::ItemText scratch;
            visit(name.as_text(scratch));
        });
    } else if (value.type == Type::set) {
        set::SetView{value}.each([&](const set::Member& member) { visit(member.text()); });
    } else {
        zset::ZSetView{value}.each([&](Bytes member, double /*score*/) { return visit(member), true; });
    }
}

}  // namespace

SharedData::SharedData(const Dependencies& deps) : deps_(deps), cx_(deps.context) {
    session_.deny_blocking = session_.is_obeyed = true;
    session_.reply.set_muted(true);
    cx_.caller = &session_;
    cx_.out = &session_.reply;
    KEEL_CHECK(cx_.slicer == nullptr && cx_.precomputed == nullptr && cx_.authorizer == nullptr);
}

void SharedData::prefetch(std::span<const Bytes> keys) const {
    const Database& db = deps_.keyspace.db(0);
    prefetch_keys(db.table(), keys, [](Bytes key) { return hash_key(key); });
    for (const Bytes key : keys) {
        const Entry* const entry = stored_entry(deps_.keyspace, key);
        if (entry == nullptr || entry->is_cold()) continue;
        if (!entry->is_string())
            keel::prefetch(entry->payload());
        else if (entry->has_deadline())
            db.deadlines().prefetch_leaf(entry);
    }
}

bool SharedData::prepare(Bytes key) {
    Database& db = deps_.keyspace.db(0);
    return deps_.keyspace.views.databases == 0 || (db.prepare_write(Key{key}) && prepare_feed_for_write(db, key));
}

std::optional<std::size_t> SharedData::member_count(Bytes key) const {
    const Entry* const entry = stored_entry(deps_.keyspace, key);
    if (entry == nullptr || entry->logical_type() == Type::string) return 0;
    if (entry->is_cold()) return std::nullopt;
    return type_ops(entry->type()).count(entry->value());
}

Command* SharedData::find_command(Bytes name) const {
    const auto is_meant = [name](const auto& command) { return equal_nocase(command->spec().name, name); };
    Command* const named = cx_.registry.find(name);
    return named != nullptr && is_meant(named) ? named : std::ranges::find_if(cx_.registry.all(), is_meant)->get();
}

Status SharedData::run(std::span<const Bytes> arguments) {
    if (last_command_ == nullptr || !equal_nocase(last_command_->spec().name, arguments[0]))
        last_command_ = find_command(arguments[0]);
    const Call call{.words = arguments, .command = last_command_};
    cx_.args = Args{arguments, 1, true};
    cx_.command = call.command;
    cx_.database = &deps_.keyspace.db(0);
    const OwnWriteScope scope{deps_.own_writes, OwnWrite::merge};
    return scope.run_verbatim(0, arguments, [&] { return deps_.run_handler(cx_, call); });
}

void SharedData::must_run(std::initializer_list<Bytes> arguments) {
    const Status status = run({arguments.begin(), arguments.size()});
    if (!status) stop_after_failed_merge(arguments.begin()[1], status.error());
}

const Entry* SharedData::entry_of_type(const CellRef& cell) {
    const Entry* const entry = stored_entry(deps_.keyspace, cell.key);
    if (entry == nullptr || entry->logical_type() == kValueTypes[static_cast<std::size_t>(cell.type)]) return entry;
    erase(cell.key, false);
    return nullptr;
}

void SharedData::add_to_batch(Bytes command, const CellRef& cell, std::initializer_list<Bytes> arguments) {
    if (command != batch_.command || cell.key != batch_.key) {
        flush();
        entry_of_type(cell);
        batch_.command = command;
        batch_.key = cell.key;
    }
    for (const Bytes argument : arguments) {
        batch_.arguments += argument;
        batch_.sizes.push_back(argument.size());
    }
}

void SharedData::flush() {
    constexpr std::size_t kMaxIdleSizes = 1024;
    if (batch_.command.empty()) return;
    absl::InlinedVector<Bytes, 16> arguments{std::exchange(batch_.command, {}), batch_.key};
    Bytes rest = batch_.arguments;
    for (const std::size_t size : batch_.sizes) {
        arguments.push_back(rest.substr(0, size));
        rest.remove_prefix(size);
    }
    if (const Status status = run(arguments); !status) stop_after_failed_merge(batch_.key, status.error());
    if (const auto expiry_ms = std::exchange(batch_.expiry_ms, std::nullopt)) write_expiry(batch_.key, *expiry_ms);
    clear_buffer(batch_.key);
    clear_buffer(batch_.arguments);
    batch_.sizes.clear();
    if (batch_.sizes.capacity() > kMaxIdleSizes) std::vector<std::size_t>{}.swap(batch_.sizes);
}

UnixMs SharedData::expiry_of(Bytes key) const {
    KEEL_CHECK(batch_.command.empty());  // a merge reads TTLs before its first change
    const Entry* const entry = stored_entry(deps_.keyspace, key);
    return entry == nullptr ? kNoExpiry : entry->deadline();
}

void SharedData::put(const CellRef& cell, Bytes value, std::optional<UnixMs> expiry_ms) {
    if (cell.type == CellType::string) {
        flush();
        if (!expiry_ms) return must_run({"SET", cell.key, value, "KEEPTTL"});
        if (*expiry_ms > 0) return must_run({"SET", cell.key, value, "PXAT", integer_text(*expiry_ms)});
        must_run({"SET", cell.key, value});
        if (*expiry_ms == kNoExpiry) return;
    } else {
        if (cell.type == CellType::hash) add_to_batch("HSET", cell, {cell.name, value});
        if (cell.type == CellType::set) add_to_batch("SADD", cell, {cell.name});
        if (cell.type == CellType::zset) add_to_batch("ZADD", cell, {value, cell.name});
    }
    if (expiry_ms) set_expiry(cell.key, *expiry_ms);
}

void SharedData::remove(const CellRef& cell) {
    add_to_batch(kRemovalCommands[static_cast<std::size_t>(cell.type)], cell, {cell.name});
}

// The cell holds one.
std::int64_t SharedData::read_integer(const CellRef& cell) const {
    const cold::LoadedValue loaded = must_load(deps_.keyspace, *stored_entry(deps_.keyspace, cell.key));
    const ValueRef& value = loaded.get();
    if (cell.type == CellType::string) return parse_integer(value.text).value_or(value.integer);
    const hash::HashView fields{value};
    hash::ItemText scratch;
    return parse_integer(fields.value(fields.locate(cell.name)).as_text(scratch)).value_or(0);
}

void SharedData::add(const CellRef& cell, std::int64_t delta, UnixMs expiry_ms) {
    flush();
    entry_of_type(cell);
    const std::string by = integer_text(delta);
    const Status status = cell.type == CellType::string ? run(std::array<Bytes, 3>{"INCRBY", cell.key, by})
                                                        : run(std::array<Bytes, 4>{"HINCRBY", cell.key, cell.name, by});
    if (!status && status.error().is(errors::kIncrementOverflow))
        return put(cell, integer_text(wrapping_sum(read_integer(cell), delta)), expiry_ms);
    if (!status && !status.error().is(errors::kNotInteger) && !status.error().is(errors::kHashNotInteger))
        stop_after_failed_merge(cell.key, status.error());
    set_expiry(cell.key, expiry_ms);
}

void SharedData::erase(Bytes key, bool has_expired) {
    flush();
    const Entry* const entry = stored_entry(deps_.keyspace, key);
    if (entry == nullptr) return;
    if (!has_expired || !entry->has_deadline()) return must_run({"UNLINK", key});
    deps_.keyspace.expire_shared(Key{key}, entry);
    deps_.executor.drain_effects();
}

void SharedData::set_expiry(Bytes key, UnixMs expiry_ms) {
    if (!batch_.command.empty() && key == batch_.key) {
        batch_.expiry_ms = expiry_ms;
        return;
    }
    flush();
    write_expiry(key, expiry_ms);
}

void SharedData::write_expiry(Bytes key, UnixMs expiry_ms) {
    const Entry* const entry = stored_entry(deps_.keyspace, key);
    if (entry == nullptr || entry->deadline() == expiry_ms) return;
    if (expiry_ms == kNoExpiry) return must_run({"PERSIST", key});
    must_run({"PEXPIREAT", key, integer_text(expiry_ms)});
}

void SharedData::retain(Bytes key, CellType type, absl::FunctionRef<bool(Bytes name)> keeps) {
    constexpr std::size_t kMaxArguments = 1024;
    flush();
    const Entry* const entry = entry_of_type({key, type});
    if (entry == nullptr) return;
    std::vector<std::string> removed;
    each_name(must_load(deps_.keyspace, *entry).get(), [&](Bytes name) {
        if (!keeps(name)) removed.emplace_back(name);
    });
    for (auto next = removed.begin(); next != removed.end();) {
        std::vector<Bytes> arguments{kRemovalCommands[static_cast<std::size_t>(type)], key};
        while (next != removed.end() && arguments.size() < kMaxArguments) arguments.emplace_back(*next++);
        if (const Status status = run(arguments); !status) stop_after_failed_merge(key, status.error());
    }
}

}  // namespace keel::sites
