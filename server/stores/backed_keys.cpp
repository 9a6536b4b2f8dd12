// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/backed_keys.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/number.h"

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

std::int64_t target_of_copy(int db, std::span<const Bytes> words) {
    std::int64_t target = db;
    for (std::size_t i = 4; i < words.size(); ++i) {
        if (equal_nocase(words[i - 1], "db")) target = parse_integer(words[i]).value_or(-1);
    }
    return target;
}

}  // namespace

const Store* BackedKeys::reached_indirectly(int db, const Call& call) const {
    const Bytes name = call.command->name();
    const std::span<const Bytes> words = call.words;
    const auto reaches = [&](const StoreSettings& store) {
        if (name == "swapdb") return parse_integer(words[1]) == store.db || parse_integer(words[2]) == store.db;
        if (name == "move") return parse_integer(words[2]) == store.db && words[1].starts_with(store.prefix);
        if (name == "copy") return target_of_copy(db, words) == store.db && words[2].starts_with(store.prefix);
        return (name == "sort" || name == "sort_ro") && db == store.db && may_sort_read(words, store.prefix);
    };
    const auto found = std::ranges::find_if(stores_, reaches, &Store::settings);
    return found == stores_.end() ? nullptr : &*found;
}

Status BackedKeys::each(int db, const Call& call, absl::FunctionRef<void(Store&, Bytes key, Access)> visit) {
    const Command& command = *call.command;
    const Bytes name = command.name();
    if (const Store* const store = reached_indirectly(db, call)) return not_allowed(*store);
    if (name.starts_with("object|") || name.starts_with("memory|")) return {};  // they describe the cache
    static_cast<void>(command.find_keys(call.words, keys_));
    const std::span<const KeyPosition> keys = name == "copy" ? keys_.all().first(1) : keys_.all();
    const auto store_at = [&](const KeyPosition& key) {
        return has(key.use, Use::not_key) ? nullptr : store_of(db, call.words[key.index]);
    };
    const bool invalidates = name == "del" || name == "unlink";
    // The commands of a script are checked one by one.
    for (const KeyPosition& key : keys) {
        if (invalidates || has(key.use, Use::ro) || command.spec().group == Group::scripting) continue;
        if (const Store* const store = store_at(key)) return not_allowed(*store);
    }
    for (const KeyPosition& key : keys) {
        if (Store* const store = store_at(key))
            visit(*store, call.words[key.index], invalidates ? Access::invalidate : Access::read);
    }
    return {};
}

}  // namespace keel::stores
