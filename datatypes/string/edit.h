// SPDX-License-Identifier: BSD-3-Clause
//
// Changing a part of a string.
//
//     splice("Hello", 7, "you")  ->  "Hello\0\0you"
//     splice("Hello", 1, "ipp")  ->  "Hippo"
//
// A heap string is changed in its block, which grows ahead of its use: to twice what is needed, or by 1 MiB when
// that is less. So n appends move O(n) bytes in all. A string that comes to be takes what it needs.
#pragma once

#include "conf/settings/clients.h"
#include "datatypes/command/context.h"
#include "datatypes/command/growth.h"

namespace keel::string {

// Writes `piece` at `offset` into the string at `key`, with zero bytes between its present end and the offset. What
// is left afterwards is text in edited form, or a block. `existing` is what cx.write(key) gave: a string, or null,
// which counts as empty. Keeps the deadline. Returns the length of the string.
// The whole must not be longer than fits(); the piece must not lie in the string itself.
std::size_t splice(Context& cx, const Key& key, Entry* existing, std::size_t offset, Bytes piece);

// Whether the command comes from an AOF or a primary, and a string of this length fits into the machine's memory.
[[nodiscard]] bool is_replayable_length(const Context& cx, std::uint64_t length);

// Whether a string may be this long. proto-max-bulk-len limits only clients.
[[nodiscard]] inline Status check_length(const Context& cx, std::uint64_t length) {
    if (length > cx.settings.clients.max_bulk_bytes && !is_replayable_length(cx, length)) [[unlikely]]
        return errors::kStringTooLong;
    return {};
}

// Whether the memory limits allow a string of `before` bytes to be padded to `after` bytes.
[[nodiscard]] inline Status check_padding(const Context& cx, const Key& key, std::uint64_t before, std::uint64_t after) {
    if (after <= before + kMinDeclaredGrowthBytes) [[likely]]
        return {};
    return check_large_growth(
        cx, {.db = cx.db().index(), .key = key.text, .bytes = after - before, .copied_bytes = before});
}

// Whether there is memory for the copy that a change makes of a string that is shared, or outgrows its block.
[[nodiscard]] Status check_copy(const Context& cx, const Entry* entry, std::uint64_t length);

}  // namespace keel::string
