// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/notice.h"

#include "protocol/base/number.h"

namespace keel::sites {

namespace {

constexpr Bytes kNoticeStart = "the other site keeps merging, but reports:";
constexpr Bytes kFullNotice = " its memory is full.";
constexpr Bytes kPauseNotice = " it is short of memory.";
constexpr Bytes kCutOffNotice = " it sends nothing to site ";
constexpr Bytes kJumpNotice = " its clock has jumped to ";

std::vector<std::int64_t> numbers_after(Bytes words, Bytes text) {
    std::vector<std::int64_t> numbers;
    for (std::size_t at = text.find(words); at != Bytes::npos; at = text.find(words)) {
        text.remove_prefix(at + words.size());
        numbers.push_back(parse_integer(text.substr(0, text.find('.'))).value_or(0));
    }
    return numbers;
}

}  // namespace

std::optional<Notice> Notice::parse(Bytes complaint) {
    if (!complaint.starts_with(kNoticeStart)) return std::nullopt;
    Notice notice{.is_full = complaint.contains(kFullNotice), .wants_pause = complaint.contains(kPauseNotice)};
    for (const std::int64_t time_ms : numbers_after(kJumpNotice, complaint)) notice.jumped_to_ms = time_ms;
    for (const std::int64_t site : numbers_after(kCutOffNotice, complaint))
        notice.cut_off.push_back(static_cast<SiteId>(site));
    return notice;
}

std::string Notice::text() const {
    if (*this == Notice{}) return {};
    std::string text{kNoticeStart};
    if (is_full) text += kFullNotice;
    if (wants_pause) text += kPauseNotice;
    if (jumped_to_ms != 0) text.append(kJumpNotice).append(integer_text(jumped_to_ms)).append(".");
    for (const SiteId site : cut_off) text.append(kCutOffNotice).append(integer_text(site)).append(".");
    return text;
}

}  // namespace keel::sites
