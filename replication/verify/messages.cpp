// SPDX-License-Identifier: BSD-3-Clause
#include "replication/verify/messages.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "replication/history.h"

namespace keel::repl::verify {

namespace {

constexpr std::array<Bytes, 4> kKindNames{"sums", "keys", "cancel", "resync"};

std::optional<Ranges> parse_ranges(Bytes text) {
    std::uint64_t bits = 0;
    if (!read_hex(take_word(text, ' '), bits) || bits > Ranges::kMaxBits || text.empty()) return std::nullopt;
    Ranges ranges{static_cast<unsigned>(bits), {}};
    while (!text.empty()) {
        std::uint64_t prefix = 0;
        if (!read_hex(take_word(text, ','), prefix) || prefix >> bits != 0) return std::nullopt;
        const bool ascends = ranges.prefixes.empty() || prefix > ranges.prefixes.back();
        if (!ascends || ranges.prefixes.size() == kMaxKeys) return std::nullopt;
        ranges.prefixes.push_back(prefix);
    }
    return ranges;
}

}  // namespace

std::string Query::text() const {
    return fmt::format("{} {:x} {} {} {:x} {:x} {:x}", kKindNames[static_cast<std::size_t>(kind)], round, primary,
                       fmt::join(replicas, ","), salt, ranges.bits, fmt::join(ranges.prefixes, ","));
}

std::optional<Query> Query::parse(Bytes text) {
    Query query;
    const auto* const name = std::find(kKindNames.begin(), kKindNames.end(), take_word(text, ' '));
    if (name == kKindNames.end() || !read_hex(take_word(text, ' '), query.round)) return std::nullopt;
    query.kind = static_cast<Kind>(name - kKindNames.begin());
    query.primary = take_word(text, ' ');
    for (Bytes ids = take_word(text, ' '); !ids.empty();) query.replicas.emplace_back(take_word(ids, ','));
    if (!read_hex(take_word(text, ' '), query.salt)) return std::nullopt;
    std::optional<Ranges> parsed = parse_ranges(text);
    if (!parsed) return std::nullopt;
    query.ranges = std::move(*parsed);
    return query;
}

std::string Answer::text() const {
    return summary ? fmt::format("{:x} done ", round).append(*summary) : fmt::format("{:x} scanning", round);
}

std::optional<Answer> Answer::parse(Bytes text) {
    Answer answer;
    if (!read_hex(take_word(text, ' '), answer.round)) return std::nullopt;
    if (text == "scanning") return answer;
    if (take_word(text, ' ') != "done") return std::nullopt;
    answer.summary = text;
    return answer;
}

}  // namespace keel::repl::verify
