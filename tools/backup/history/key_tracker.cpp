// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/history/key_tracker.h"

#include <algorithm>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/number.h"

namespace keel::backup {

namespace {

std::int64_t integer_at(std::span<const Bytes> arguments, std::size_t index) {
    return index < arguments.size() ? parse_integer(arguments[index]).value_or(-1) : -1;
}

// The size of `arguments` if there is none.
std::size_t find_option(std::span<const Bytes> arguments, std::size_t from, Bytes option) {
    while (from < arguments.size() && !equal_nocase(arguments[from], option)) ++from;
    return from;
}

// Servers propagate relative TTLs in these absolute forms.
UnixMs expiry_after(const KeyedCommand& command, const KeyPosition& key, UnixMs before) {
    const std::span<const Bytes> arguments = command.arguments;
    const Bytes name = command.definition->name();
    if (name == "pexpireat") return integer_at(arguments, 2);
    if (name == "set") {
        const bool keeps_ttl = find_option(arguments, 3, "keepttl") < arguments.size();
        return keeps_ttl ? before : integer_at(arguments, find_option(arguments, 3, "pxat") + 1);
    }
    if (name.starts_with("restore")) {
        const bool is_absolute = find_option(arguments, 4, "absttl") < arguments.size();
        return is_absolute && integer_at(arguments, 2) > 0 ? integer_at(arguments, 2) : -1;
    }
    const bool may_change_ttl = has(key.use, Use::ow | Use::erase) || name == "getset" || name == "getex" ||
                                name == "increx" || command.definition->spec().group == Group::generic;
    return may_change_ttl ? -1 : before;
}

// CLUSTER FLUSHSLOT slot, or TRIMSLOTS RANGES count first last ...
bool deletes_slot(std::span<const Bytes> arguments, std::int64_t slot) {
    if (equal_nocase(arguments[0], "cluster"))
        return arguments.size() > 2 && equal_nocase(arguments[1], "flushslot") && integer_at(arguments, 2) == slot;
    for (std::size_t i = 3; equal_nocase(arguments[0], "trimslots") && i + 1 < arguments.size(); i += 2) {
        if (integer_at(arguments, i) <= slot && slot <= integer_at(arguments, i + 1)) return true;
    }
    return false;
}

}  // namespace

std::span<const KeyEffect> KeyTracker::apply(const KeyedCommand& command, std::int64_t database, UnixMs time) {
    effects_.clear();
    if (command.kind == KeyedCommand::Kind::keyless) apply_keyless(command.arguments, database);
    if (command.kind == KeyedCommand::Kind::unknown &&
        std::ranges::count(command.arguments.subspan(1), Bytes{key_}) > 0)
        change(database, -1, KeyEffect::Kind::named);
    for (const KeyPosition& key : command.keys) {
        if (command.arguments[key.index] == key_ && command.writes(key)) apply_to_key(command, key, database, time);
    }
    effects_.erase(std::unique(effects_.begin(), effects_.end()), effects_.end());
    return effects_;
}

void KeyTracker::apply_to_key(const KeyedCommand& command, const KeyPosition& key, std::int64_t database, UnixMs time) {
    const Command& definition = *command.definition;
    const UnixMs expiry_ms = find(database).value_or(-1);
    const std::int64_t target = definition.target_database(command.arguments, static_cast<int>(database));
    if (definition.name() == "move") {
        remove(database);
        change(target, expiry_ms);
    } else if (has(key.use, Use::rm)) {
        remove(database, expiry_ms >= 0 && expiry_ms <= time ? KeyEffect::Kind::expired : KeyEffect::Kind::deleted);
    } else if (definition.name() == "getdel" || (definition.name().starts_with("rename") && key.index == 1)) {
        remove(database);
    } else {
        change(target, expiry_after(command, key, expiry_ms));
    }
}

void KeyTracker::apply_keyless(std::span<const Bytes> arguments, std::int64_t database) {
    if (equal_nocase(arguments[0], "flushdb")) {
        remove(database);
    } else if (equal_nocase(arguments[0], "swapdb")) {
        swap_databases(integer_at(arguments, 1), integer_at(arguments, 2));
    } else if (equal_nocase(arguments[0], "flushall") || deletes_slot(arguments, slot_of(key_))) {
        if (std::exchange(is_unknown_, false) && expiry_ms_.empty()) effects_.push_back({KeyEffect::Kind::deleted, -1});
        while (!expiry_ms_.empty()) remove(expiry_ms_.begin()->first);
    }
}

void KeyTracker::swap_databases(std::int64_t first, std::int64_t second) {
    if (first == second) return;
    const std::optional<UnixMs> in_first = find(first);
    const std::optional<UnixMs> in_second = find(second);
    in_second ? change(first, *in_second) : remove(first);
    in_first ? change(second, *in_first) : remove(second);
}

// The expiry time, if the key may exist there.
std::optional<UnixMs> KeyTracker::find(std::int64_t database) {
    if (is_unknown_ && seen_databases_.insert(database).second) expiry_ms_.emplace(database, -1);
    const auto found = expiry_ms_.find(database);
    return found == expiry_ms_.end() ? std::nullopt : std::optional{found->second};
}

void KeyTracker::change(std::int64_t database, UnixMs expiry_ms, KeyEffect::Kind kind) {
    expiry_ms_[database] = expiry_ms;
    if (is_unknown_) seen_databases_.insert(database);
    effects_.push_back({kind, database});
}

void KeyTracker::remove(std::int64_t database, KeyEffect::Kind kind) {
    if (!find(database)) return;
    expiry_ms_.erase(database);
    effects_.push_back({kind, database});
}

}  // namespace keel::backup
