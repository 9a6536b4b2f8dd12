// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/call_log.h"

#include <fmt/core.h>

namespace keel {

namespace {

std::vector<std::string> shortened(std::span<const Bytes> words, std::size_t max_arguments, std::size_t max_bytes) {
    std::vector<std::string> out;
    const std::size_t kept = words.size() <= max_arguments ? words.size() : max_arguments - 1;
    for (const Bytes word : words.first(kept)) {
        if (word.size() <= max_bytes)
            out.emplace_back(word);
        else
            out.push_back(
                fmt::format("{}... ({} more bytes)", word.substr(0, max_bytes), word.size() - max_bytes));
    }
    if (kept < words.size()) out.push_back(fmt::format("... ({} more arguments)", words.size() - kept));
    return out;
}

}  // namespace

void CallLog::add(std::span<const Bytes> words, std::uint64_t figure, std::int64_t now_s, Bytes peer, Bytes client_name,
                  std::uint64_t max_entries) {
    entries_.push_front({next_id_++, now_s, figure, shortened(words, max_arguments_, max_argument_bytes_),
                         std::string{peer}, std::string{client_name}});
    trim(max_entries);
}

CallLog* CallLogs::find(Bytes name) {
    if (equal_nocase(name, "slow")) return &slow;
    if (equal_nocase(name, "large-request")) return &large_request;
    if (equal_nocase(name, "large-reply")) return &large_reply;
    return nullptr;
}

}  // namespace keel
