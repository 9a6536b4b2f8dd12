// SPDX-License-Identifier: BSD-3-Clause
#include "server/observers/monitors.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/keyspace/pool_room.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

// As in the slow log.
void append_shortened(std::string& line, std::span<const Bytes> words) {
    constexpr std::size_t kMaxWords = 32;
    constexpr std::size_t kMaxWordBytes = 128;
    const std::size_t shown = words.size() > kMaxWords ? kMaxWords - 1 : words.size();
    for (const Bytes word : words.first(shown)) {
        std::string text{word.substr(0, kMaxWordBytes)};
        if (word.size() > kMaxWordBytes) text += fmt::format("... ({} more bytes)", word.size() - kMaxWordBytes);
        line.append(" ").append(quoted(text));
    }
    if (shown != words.size()) line += fmt::format(" \"... ({} more arguments)\"", words.size() - shown);
}

bool fits_in_memory(std::span<const Bytes> words) {
    constexpr std::size_t kMaxEscapedBytes = 4;
    constexpr std::size_t kCopies = 4;  // of growing strings, and the shared one
    std::size_t bytes = 0;
    for (const Bytes word : words) bytes += kMaxEscapedBytes * (word.size() + 1);
    return kCopies * bytes <= PoolRoom::free_bytes();
}

}  // namespace

void Monitors::add(Session& session) {
    if (session.monitor) return;
    session.monitor = true;
    ids_.push_back(session.id);
}

void Monitors::remove(Session& session) {
    session.monitor = false;
    std::erase(ids_, session.id);
}

void Monitors::feed(const Session& from, std::span<const Bytes> words) {
    const std::int64_t now_us = clock_.wall_us();
    std::string line = fmt::format("+{}.{:06} [{} {}]", now_us / 1'000'000, now_us % 1'000'000, from.db_index,
                                   from.unix_socket ? "unix:" + from.peer_address : from.peer_address);
    if (fits_in_memory(words)) {
        for (const Bytes word : words) line.append(" ").append(quoted(word));
    } else {
        append_shortened(line, words);
    }
    const SharedChunk shared{line.append("\r\n")};
    for (const std::uint64_t id : ids_) {
        Session* session = find_(id);
        if (session == nullptr) continue;
        if (!session->reply.muted()) session->output.append_shared(shared);
        wrote_(*session);
    }
}

}  // namespace keel
