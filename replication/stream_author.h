// SPDX-License-Identifier: BSD-3-Clause
//
// How a replica learns in the handshake whether its stream comes from keel, Redis or Valkey.
//
// A replica forwards the stream unchanged, so it names the author in its greeting. It continues to do so after a
// promotion, because its backlog still holds that author's commands. Earlier releases ignore the word.
// If the author changes between the greeting and PSYNC, the replica is refused, and repeats its handshake.
#pragma once

#include "datatypes/command/applier.h"

namespace keel::repl {

// A part of the greeting, with its separator.
[[nodiscard]] constexpr Bytes author_word(Author author) {
    switch (author) {
        case Author::keel: return {};
        case Author::peer: return "author:peer ";
        case Author::valkey: return "author:valkey ";
        default: return "author:unknown ";
    }
}

// `greeting` is empty unless the primary is keel. Valkey accepts REPLCONF VERSION, which Redis does not know.
[[nodiscard]] inline Author author_from_handshake(Bytes greeting, bool was_denied, bool accepts_version) {
    if (greeting.empty()) {
        if (was_denied) return Author::unknown;
        return accepts_version ? Author::valkey : Author::peer;
    }
    for (const Author author : {Author::peer, Author::valkey, Author::unknown}) {
        if (greeting.find(author_word(author)) != Bytes::npos) return author;
    }
    return Author::keel;
}

}  // namespace keel::repl
