// SPDX-License-Identifier: BSD-3-Clause
//
// Setting a key to a word of the request, with as little copying as the word allows:
//
//     up to 1 KiB        into the entry; in place if it takes the same size class
//     above              into the heap block that is there, if it is about as large; else into a new one
//     its own block      (from 32 KiB on, as the parser read it) is shared, not copied
#pragma once

#include "datatypes/command/context.h"
#include "datatypes/string/string_value.h"

namespace keel::string {

// Makes `key` hold the word at that place in the request. `existing` is what cx.write(key) gave. Returns the entry.
Entry* store_any_word(Context& cx, const Key& key, Entry* existing, std::size_t word, UnixMs deadline);
// The same, with a shortcut for text that replaces text of the same length.
[[gnu::always_inline]] inline Entry* store_word(Context& cx, const Key& key, Entry* existing, std::size_t word,
                                                UnixMs deadline) {
    cx.overwrites(key, existing, Type::string);
    const Bytes text = cx.args.words()[word];
    if (existing == nullptr || existing->has_deadline() != (deadline != kNoDeadline) || may_be_integer(text) ||
        !existing->overwrite_text(text))
        return store_any_word(cx, key, existing, word, deadline);
    return deadline == kNoDeadline ? existing : cx.db().set_deadline(key, existing, deadline);
}

// The same for any value, whose payload is taken over.
inline Entry* store_value(Context& cx, const Key& key, Entry* existing, const ValueRef& value, UnixMs deadline) {
    Entry* entry = cx.db().put(key, existing, value, deadline);
    if (existing == nullptr) cx.appeared(key.text);
    return entry;
}

}  // namespace keel::string
