// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/apply_queue.h"

#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "replication/stream_reader.h"

namespace keel {

ApplyQueue::ApplyQueue() : parser_(repl::StreamReader::no_limits()) {}

void ApplyQueue::push(Bytes raw, std::span<const Bytes> words, Position before) {
    commands_.push_back({std::string{raw}, before, db_, {}});
    memory_bytes_ += commands_.back().memory_bytes();
    if (words.size() == 2 && equal_nocase(words[0], "select"))
        db_ = static_cast<int>(parse_integer(words[1]).value_or(db_));
}

void ApplyQueue::run_in_order(std::function<void()> action) {
    if (empty()) return action();
    commands_.back().actions.push_back(std::move(action));
}

ApplyQueue::Parsed ApplyQueue::parse(std::size_t index) {
    KEEL_CHECK(index < commands_.size());
    const Queued& command = commands_[index];
    arguments_.clear();
    const RequestParser::Outcome outcome = parser_.next(command.raw, arguments_);
    KEEL_CHECK(outcome == RequestParser::Outcome::complete);  // the StreamReader has parsed the same bytes
    const Request& request = parser_.request();
    return {arguments_, request, arguments_.view(request.first, request.count), command.db};
}

void ApplyQueue::pop() {
    KEEL_CHECK(!empty());
    const Queued command = std::move(commands_.front());
    commands_.pop_front();
    memory_bytes_ -= command.memory_bytes();
    KEEL_CHECK(empty() == (memory_bytes_ == 0));
    for (const auto& action : command.actions) action();
}

std::optional<ApplyQueue::Position> ApplyQueue::visible() const {
    return empty() ? std::nullopt : std::optional{commands_.front().before};
}

}  // namespace keel
