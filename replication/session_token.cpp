// SPDX-License-Identifier: BSD-3-Clause
#include "replication/session_token.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel::repl {

bool SessionToken::add(Bytes text) {
    if (text.empty() || text.ends_with(',')) return false;
    while (!text.empty()) {
        Bytes entry = take_word(text, ',');
        if (take_word(entry, ':') != "k1") return false;
        const Bytes shard = take_word(entry, ':');
        if (shard.size() != kShardDigits || shard.find_first_not_of("0123456789abcdef") != Bytes::npos) return false;
        LogEnd position;
        if (!read_epoch(take_word(entry, ':'), position.epoch) || position.epoch == 0) return false;
        if (!read_hex(entry, position.offset)) return false;
        raise(shard, position);
        if (positions_.size() > kMaxShards) return false;
    }
    return true;
}

void SessionToken::raise(Bytes shard, const LogEnd& position) {
    LogEnd& known = positions_[std::string{shard.substr(0, kShardDigits)}];
    known = std::max(known, position);
}

std::optional<LogEnd> SessionToken::position_of(Bytes shard) const {
    const auto found = positions_.find(shard.substr(0, kShardDigits));
    if (found == positions_.end()) return std::nullopt;
    return found->second;
}

std::string SessionToken::text() const {
    std::string out;
    for (const auto& [shard, position] : positions_)
        out += fmt::format("{}k1:{}:{:x}:{:x}", out.empty() ? "" : ",", shard, position.epoch, position.offset);
    return out;
}

Reach locate(const History& history, const LogEnd& position) {
    if (position.epoch > history.epoch()) return Reach::behind;
    if (position.epoch == history.epoch()) return position.offset <= history.offset() ? Reach::reached : Reach::behind;
    const auto end = history.end_of_epoch(position.epoch);
    return end && position.offset <= *end ? Reach::reached : Reach::lost;
}

}  // namespace keel::repl
