// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/notice.h"

#include "protocol/base/number.h"

namespace keel::sites {

namespace {

constexpr Bytes kNoticeStart = "the other site keeps merging, but reports:";
constexpr Bytes kFullNotice = " its memory is full.";
constexpr Bytes kFeedsNotice = " it sends to a site that does not answer.";
constexpr Bytes kJumpNotice = " its clock has jumped to ";

}  // namespace

std::optional<Notice> Notice::parse(Bytes complaint) {
    if (!complaint.starts_with(kNoticeStart)) return std::nullopt;
    Notice notice{.is_full = complaint.contains(kFullNotice), .feeds_absent_site = complaint.contains(kFeedsNotice)};
    if (const std::size_t at = complaint.find(kJumpNotice); at != Bytes::npos) {
        const Bytes rest = complaint.substr(at + kJumpNotice.size());
        notice.jumped_to_ms = parse_integer(rest.substr(0, rest.find('.'))).value_or(0);
    }
    return notice;
}

std::string Notice::text() const {
    if (*this == Notice{}) return {};
    std::string text{kNoticeStart};
    if (is_full) text += kFullNotice;
    if (feeds_absent_site) text += kFeedsNotice;
    if (jumped_to_ms != 0) text.append(kJumpNotice).append(integer_text(jumped_to_ms)).append(".");
    return text;
}

}  // namespace keel::sites
