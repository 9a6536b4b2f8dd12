// SPDX-License-Identifier: BSD-3-Clause
#include "server/acl/user_room.h"

#include <algorithm>
#include <cstdint>

#include "protocol/base/memory_use.h"
#include "server/acl/users.h"

namespace keel::acl {

namespace {

constexpr std::uint64_t kBytesPerUser = 4096;

// `text` is one rule, or several with blanks between them.
std::uint64_t memory_of_rules(Bytes text) {
    constexpr std::uint64_t kBytesPerRule = 64;
    constexpr std::uint64_t kBytesPerSelector = 1024;
    const auto selectors = static_cast<std::uint64_t>(std::ranges::count(text, '('));
    const auto rules = static_cast<std::uint64_t>(1 + std::ranges::count(text, ' '));
    return text.size() + rules * kBytesPerRule + selectors * kBytesPerSelector;
}

// A key or channel pattern, a selector, or the first argument of a command.
bool has_free_text(Bytes rule) { return rule.find_first_of("~&(|") != Bytes::npos && !rule.starts_with('>'); }

}  // namespace

Status require_room_for_rules(const Users& users, Bytes name, std::span<const Bytes> rules, const PoolRoom& pool) {
    // A change copies the user, and ACL LIST, ACL SAVE and the comparison with other nodes write its rules as text.
    constexpr std::uint64_t kCopies = 4;
    static constexpr ErrorText kNoRoomForRules{"OOM So many ACL rules do not fit in 'memory-limit'"};
    if (pool.size_bytes == UINT64_MAX) return {};
    const Users::Held user = users.find(name);
    const bool is_pool_short = allocatable_bytes() < pool.size_bytes / 8;
    if (user == nullptr && users.count() * kBytesPerUser > pool.size_bytes / 4 && is_pool_short)
        return Error{"OOM Another user does not fit in 'memory-limit'"};
    constexpr std::ptrdiff_t kFewPasswords = 16;  // a rotation must work while memory is short
    const auto is_password = [](Bytes rule) { return rule.starts_with('>') || rule.starts_with('#'); };
    if (name.size() < kBytesPerUser && std::ranges::none_of(rules, has_free_text) &&
        std::ranges::count_if(rules, is_password) <= kFewPasswords)
        return {};

    std::uint64_t added = user == nullptr ? 2 * name.size() : 0;
    for (const Bytes rule : rules) added += memory_of_rules(rule);
    const bool resets = std::ranges::any_of(rules, [](Bytes rule) { return equal_nocase(rule, "reset"); });
    const std::uint64_t bytes = added + (user == nullptr || resets ? 0 : memory_of_rules(user->text()));
    if (bytes <= kBytesPerUser) return {};
    const bool fits = !is_pool_short && kCopies * bytes <= std::min(PoolRoom::free_bytes(), pool.size_bytes / 2);
    return fits ? Status{} : Status{kNoRoomForRules};
}

}  // namespace keel::acl
