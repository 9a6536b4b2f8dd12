// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/call_log.h"

#include <fmt/core.h>

#include <algorithm>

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

std::uint64_t logged_bytes(const CallLog::Entry& entry) {
    std::uint64_t bytes = sizeof(entry) + entry.peer.capacity() + entry.client_name.capacity() +
                          entry.words.capacity() * sizeof(std::string);
    for (const std::string& word : entry.words) bytes += word.capacity();
    return bytes;
}

}  // namespace

void CallLog::add(std::span<const Bytes> words, std::uint64_t figure, std::int64_t now_s, Bytes peer, Bytes client_name,
                  std::uint64_t max_entries) {
    entries_.push_front({next_id_++, now_s, figure, shortened(words, max_arguments_, max_argument_bytes_),
                         std::string{peer}, std::string{client_name}});
    bytes_ += logged_bytes(entries_.front());
    trim(max_entries);
}

void CallLog::trim(std::uint64_t max_entries) {
    while (entries_.size() > max_entries || (entries_.size() > 1 && bytes_ > max_bytes_)) {
        bytes_ -= logged_bytes(entries_.back());
        entries_.pop_back();
    }
}

void CallLog::set_max_bytes(std::uint64_t bytes) {
    constexpr std::uint64_t kDefaultLogBytes = std::uint64_t{1} << 20;  // 128 entries of the largest default size
    max_bytes_ = std::max(bytes, kDefaultLogBytes);
    trim(entries_.size());
}

void CallLogs::set_max_bytes(std::uint64_t bytes) {
    for (CallLog* const log : {&slow, &large_request, &large_reply}) log->set_max_bytes(bytes);
}

std::uint64_t CallLogs::memory_bytes() const {
    return slow.memory_bytes() + large_request.memory_bytes() + large_reply.memory_bytes();
}

CallLog* CallLogs::find(Bytes name) {
    if (equal_nocase(name, "slow")) return &slow;
    if (equal_nocase(name, "large-request")) return &large_request;
    if (equal_nocase(name, "large-reply")) return &large_reply;
    return nullptr;
}

}  // namespace keel
