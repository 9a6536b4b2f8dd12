// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/consistency_prefix.h"

#include <fmt/core.h>

#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

Result<std::int32_t> parse_milliseconds(Bytes option, Bytes value, std::int32_t least) {
    const auto ms = parse_integer(value);
    if (!ms || *ms < least || *ms > kMaxConsistencyTimeoutMs)
        return Error{
            fmt::format("ERR {} must be between {} and {} milliseconds", option, least, kMaxConsistencyTimeoutMs)};
    return static_cast<std::int32_t>(*ms);
}

bool is_prefix_option(Bytes word) {
    return equal_nocase(word, "after") || equal_nocase(word, "maxage") || equal_nocase(word, "timeout");
}

}  // namespace

bool has_prefix_form(std::span<const Bytes> words) {
    return words.size() > 1 && !equal_nocase(words[1], "token") && !equal_nocase(words[1], "help");
}

Result<ConsistencyPrefix> parse_prefix(std::span<const Bytes> words) {
    ConsistencyPrefix prefix;
    prefix.level = parse_level(words[1]);
    if (!prefix.level && !is_prefix_option(words[1]))
        return Error{"ERR unknown consistency level or option. Try EVENTUAL, QUORUM, STRONG, AFTER, MAXAGE or TOKEN"};
    std::size_t& at = prefix.size;
    for (at = prefix.level ? 2 : 1; at < words.size() && is_prefix_option(words[at]); at += 2) {
        const Bytes option = words[at];
        if (at + 1 == words.size()) return Error{"ERR AFTER, MAXAGE and TIMEOUT need a value"};
        if (equal_nocase(option, "after") && !prefix.token) {
            prefix.token = words[at + 1];
        } else if (equal_nocase(option, "maxage") && !prefix.max_age_ms) {
            KEEL_TRY(prefix.max_age_ms, parse_milliseconds("MAXAGE", words[at + 1], 0));
        } else if (equal_nocase(option, "timeout") && prefix.timeout_ms == 0) {
            KEEL_TRY(prefix.timeout_ms, parse_milliseconds("TIMEOUT", words[at + 1], 1));
        } else {
            return Error{"ERR AFTER, MAXAGE and TIMEOUT can each be given once"};
        }
    }
    if (at < words.size() && parse_level(words[at])) return Error{"ERR the level is given once, before the options"};
    return prefix;
}

}  // namespace keel
