// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/aof/place_line.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

namespace keel::aof {

namespace {

std::optional<std::uint64_t> leading_hex(Bytes& text) {
    std::uint64_t value = 0;
    const auto [end, wrong] = std::from_chars(text.data(), text.data() + text.size(), value, 16);
    if (wrong != std::errc{}) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return value;
}

}  // namespace

std::string place_line(const StreamPlace& place) {
    return fmt::format("#REPL:{:x}:{}\r\n", place.offset, place.history);
}

std::string skip_line(std::uint64_t bytes) { return fmt::format("#REPL+{:x}\r\n", bytes); }

std::string local_line(std::uint64_t bytes) { return fmt::format("#REPL-{:x}\r\n", bytes); }

std::uint64_t PlaceReader::local_bytes_before(std::uint64_t log_offset) const {
    return log_offset > local_begin_ ? std::min(log_offset - local_begin_, local_bytes_) : 0;
}

void PlaceReader::read(Bytes line, std::uint64_t log_offset) {
    line.remove_prefix(kPrefix.size());
    if (line.empty()) return;
    const char kind = line[0];
    line.remove_prefix(1);
    const auto number = leading_hex(line);
    if (!number) {
        history_.clear();  // another version's: nothing is known
    } else if (kind == '+') {
        ahead_ += *number;
    } else if (kind == '-') {
        ahead_ -= local_bytes_before(log_offset);
        local_begin_ = log_offset;
        local_bytes_ = *number;
    } else if (kind == ':' && line.starts_with(':')) {
        line.remove_prefix(1);
        history_ = line.substr(0, line.find_first_of("\r\n"));
        differs_from_stream_ = differs_from_stream_ || history_.empty();
        ahead_ = *number - log_offset;
        local_bytes_ = 0;
    }
}

std::optional<StreamPlace> PlaceReader::at(std::uint64_t log_offset) const {
    if (history_.empty()) return std::nullopt;
    return StreamPlace{history_, log_offset + ahead_ - local_bytes_before(log_offset), differs_from_stream_};
}

}  // namespace keel::aof
