// SPDX-License-Identifier: BSD-3-Clause
#include "replication/time_records.h"

#include <fmt/core.h>

#include <utility>

#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "replication/stream_reader.h"

namespace keel::repl {

namespace {

std::string encode_time_record(Bytes value) {
    std::string record;
    append_request(record, {"PING", fmt::format("{}time {}", StreamReader::kRecord, value)});
    return record;
}

}  // namespace

void TimeRecords::start() {
    state_ = State::on;
    last_ms_.reset();
    needed_us_ = clock_.steady_us();
}

void TimeRecords::on_record(Bytes text) {
    if (text == "off")
        state_ = State::off;
    else
        start();
}

void TimeRecords::tick(bool is_needed) {
    constexpr std::int64_t kMaxUnneededUs = std::int64_t{3600} * 1'000'000;
    if (state_ != State::on) return;
    if (is_needed)
        needed_us_ = clock_.steady_us();
    else if (clock_.steady_us() - needed_us_ >= kMaxUnneededUs)
        state_ = State::ending;
}

std::optional<std::string> TimeRecords::take_record() {
    if (state_ == State::ending) {
        state_ = State::off;
        return encode_time_record("off");
    }
    // Not the cached time of the event-loop iteration, which can be earlier than a reply to TIME.
    const UnixMs now_ms = clock_.wall_ms();
    if (std::exchange(last_ms_, now_ms) == now_ms) return std::nullopt;
    return encode_time_record(integer_text(now_ms));
}

}  // namespace keel::repl
