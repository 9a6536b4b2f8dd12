// SPDX-License-Identifier: BSD-3-Clause
//
// Encodes commands and splits replies for the RESP clients of keel_bench_closed_loop.
#pragma once

#include <charconv>
#include <initializer_list>
#include <string>
#include <string_view>

namespace keel::bench {

inline void append_array_header(std::string& out, std::size_t elements) {
    out.append("*").append(std::to_string(elements)).append("\r\n");
}

inline void append_bulk(std::string& out, std::string_view text) {
    out.append("$").append(std::to_string(text.size())).append("\r\n").append(text).append("\r\n");
}

inline void append_command(std::string& out, std::initializer_list<std::string_view> arguments) {
    append_array_header(out, arguments.size());
    for (const std::string_view argument : arguments) append_bulk(out, argument);
}

inline bool is_value(std::string_view reply) { return reply.starts_with('$') && !reply.starts_with("$-"); }

// 0 while the reply is incomplete. The header of an array and each of its elements count as separate replies.
inline std::size_t reply_length(std::string_view in) {
    const std::size_t line = in.find("\r\n");
    if (line == std::string_view::npos) return 0;
    if (!is_value(in)) return line + 2;
    std::size_t value_bytes = 0;
    std::from_chars(in.data() + 1, in.data() + line, value_bytes);
    const std::size_t length = line + 2 + value_bytes + 2;
    return in.size() >= length ? length : 0;
}

inline std::string_view first_line(std::string_view reply) { return reply.substr(0, reply.find("\r\n")); }

// `reply` is one complete reply.
inline bool has_value(std::string_view reply, std::string_view value) {
    const std::size_t start = first_line(reply).size() + 2;
    return is_value(reply) && reply.substr(start, reply.size() - start - 2) == value;
}

}  // namespace keel::bench
