// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/backed_keys.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/number.h"
#include "server/stores/allowed_writes.h"
#include "server/stores/delete_marker.h"

namespace keel::stores {

namespace {

Error not_allowed(const Store& store) {
    return Error{fmt::format("ERR not allowed on a key of backing store '{}'", store.settings.name)};
}

bool may_sort_read(std::span<const Bytes> words, Bytes prefix) {
    for (std::size_t i = 3; i < words.size(); ++i) {
        const std::size_t star = words[i].find('*');
        if (star == Bytes::npos || !(equal_nocase(words[i - 1], "by") || equal_nocase(words[i - 1], "get"))) continue;
        if (prefix.starts_with(words[i].substr(0, std::min(star, prefix.size())))) return true;
    }
    return false;
}

bool is_migrate_with_copy(std::span<const Bytes> words) {
    for (std::size_t i = 6; i < words.size() && !equal_nocase(words[i], "keys"); ++i) {
        if (equal_nocase(words[i], "copy")) return true;
    }
    return false;
}

std::optional<Access> access_of(const Store& store, const Call& call, const KeyPosition& key) {
    const Bytes name = call.command->name();
    if (has(key.use, Use::ro)) return Access::read;
    if (call.command->is(Flag::runs_script)) return Access::declare;  // its commands are checked one by one
    if (name == "migrate" && store.deps.cluster != nullptr && !is_migrate_with_copy(call.words)) return Access::migrate;
    if (store.writes) return write_access_of(call, store.settings.holds_hashes);
    return call.command->is(Flag::only_deletes) ? std::optional{Access::invalidate} : std::nullopt;
}

bool is_reserved_by(const StoreSettings& store, Bytes name) {
    return name.starts_with(store.prefix) || (store.is_writable() && has_marker_prefix(name));
}

// The fields, each followed by its argument, of a write that treats a missing field differently from an existing one.
std::span<const Bytes> fields_created_if_missing(const Call& call) {
    const Bytes name = call.command->name();
    const std::span<const Bytes> words = call.words;
    if (name == "hincrby" || name == "hincrbyfloat" || name == "hsetnx") return words.subspan(2);
    if (name != "hsetex") return {};
    std::span<const Bytes> pairs;
    bool is_conditional = false;
    for (std::size_t at = 2; at < words.size(); ++at) {
        is_conditional = is_conditional || equal_nocase(words[at], "fnx");
        if (!equal_nocase(words[at], "fields") || at + 2 > words.size()) continue;
        const std::size_t count = parse_unsigned(words[at + 1]).value_or(0);
        pairs = words.subspan(at + 2, 2 * std::min(count, (words.size() - at - 2) / 2));
        at += 1 + pairs.size();
    }
    return is_conditional ? pairs : std::span<const Bytes>{};
}

}  // namespace

const Store* BackedKeys::reached_indirectly(int db, const Call& call) const {
    const Bytes name = call.command->name();
    const std::span<const Bytes> words = call.words;
    const auto reaches = [&](const StoreSettings& store) {
        if (name == "swapdb") return parse_integer(words[1]) == store.db || parse_integer(words[2]) == store.db;
        if (call.command->spec().find_database != nullptr)
            return call.command->target_database(words, db) == store.db &&
                   is_reserved_by(store, words[static_cast<std::size_t>(call.command->last_key())]);
        return (name == "sort" || name == "sort_ro") && db == store.db && may_sort_read(words, store.prefix);
    };
    const auto found = std::ranges::find_if(stores_, reaches, &Store::settings);
    return found == stores_.end() ? nullptr : &*found;
}

Status BackedKeys::each(int db, const Call& call, absl::FunctionRef<void(Store&, Bytes key, Access)> visit) {
    const bool has_valid_keys = static_cast<bool>(call.command->find_keys(call.words, keys_));
    return each({&call, db, call.command->flags(), has_valid_keys, keys_.all()}, visit);
}

Status BackedKeys::each(const Footprint::Step& step, absl::FunctionRef<void(Store&, Bytes key, Access)> visit) {
    const Call& call = *step.call;
    const int db = step.db;
    const Command& command = *call.command;
    const Bytes name = command.name();
    if (const Store* const store = reached_indirectly(db, call)) return not_allowed(*store);
    if (name.starts_with("object|") || name.starts_with("memory|")) return {};  // they describe the cache
    // reached_indirectly() has checked the destination of MOVE and COPY.
    const std::span<const KeyPosition> keys = command.spec().find_database != nullptr ? step.keys.first(1) : step.keys;
    uses_.clear();
    through_ = nullptr;
    for (const KeyPosition& key : keys) {
        KEEL_TRY(add_use(db, call, key));
    }
    for (const KeyUse& use : uses_) visit(*use.store, use.key, use.access);
    return {};
}

Status BackedKeys::check_fields(int db, const Call& call) const {
    const std::span<const Bytes> pairs = fields_created_if_missing(call);
    const Store* const store = pairs.empty() ? nullptr : store_of(db, call.words[1]);
    for (std::size_t i = 0; store != nullptr && i < pairs.size(); i += 2) {
        KEEL_TRY(store->columns.check(call.words[1], pairs[i]));
    }
    return {};
}

Store* BackedKeys::store_of_marker(int db, Bytes name) const {
    const std::optional<Bytes> key = key_of_marker(name);
    Store* const store = key ? store_of(db, *key) : nullptr;
    return store != nullptr && store->writes ? store : nullptr;
}

// A client that could write a marker could delete or overwrite any row, regardless of its ACL key patterns.
Status BackedKeys::add_use(int db, const Call& call, const KeyPosition& position) {
    const Bytes name = call.words[position.index];
    Store* const marked = store_of_marker(db, name);
    Store* const store = marked != nullptr ? marked : store_of(db, name);
    if (store == nullptr || has(position.use, Use::not_key)) return {};
    const std::optional<Access> access = access_of(*store, call, position);
    if (!access || (is_write(*access) && has_marker_prefix(name))) return not_allowed(*store);
    if (marked != nullptr && *access != Access::migrate) return {};
    uses_.push_back({store, marked != nullptr ? key_of_marker(name).value_or(name) : name, *access});
    if (!is_write(*access) || store->settings.mode != StoreMode::write_through) return {};
    const Store* const earlier = std::exchange(through_, store);
    return earlier == nullptr || earlier == store ? Status{} : Status{kTwoWriteThroughStores};
}

}  // namespace keel::stores
