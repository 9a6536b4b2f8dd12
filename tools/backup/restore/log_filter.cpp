// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/log_filter.h"

#include <fmt/core.h>

#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"

namespace keel::backup {

LogFilter::LogFilter(AppendFile& out, const Range& range)
    : out_(out), range_(range), offset_(range.input_offset), unit_offset_(range.input_offset) {
    append_request(buffer_, {"SELECT", integer_text(range.database)});
    item_begin_ = unit_begin_ = buffer_.size();
}

Status LogFilter::write(Bytes input) {
    while (!input.empty() && !has_reached_end()) {
        const char* const begin = input.data();
        KEEL_TRY(const StreamItem item, scanner_.scan(input));
        if (offset_ >= range_.base_offset) buffer_.append(begin, static_cast<std::size_t>(input.data() - begin));
        if (item.kind == StreamItem::Kind::incomplete) break;
        KEEL_TRY(end_item(item));
    }
    return buffer_.size() >= 1U << 20U ? flush() : Status{};
}

Status LogFilter::end_item(const StreamItem& item) {
    using Kind = StreamItem::Kind;
    if (item.kind == Kind::time_mark || item.kind == Kind::time_record) time_ = item.number;
    if (item.is_write() && !range_.end_offset && time_ > range_.end_time && offset_ >= range_.base_offset) {
        is_past_time_ = true;
        return take_back(unit_begin_);
    }
    if (!item.belongs_in_aof() || (item.has_search_definitions && time_ >= range_.definitions_end)) {
        KEEL_TRY(take_back(item_begin_));
    }
    offset_ += item.stream_bytes;
    item_begin_ = written_ + buffer_.size();
    if (!scanner_.at_boundary()) return {};
    for (const std::int64_t wanted : {range_.base_offset, range_.end_offset.value_or(0)}) {
        if (unit_offset_ < wanted && wanted < offset_)
            return Error{
                fmt::format("cannot restore offset {}: it is inside a command or transaction; nearest offsets: {}, {}",
                            wanted, unit_offset_, offset_)};
    }
    unit_begin_ = item_begin_;
    unit_offset_ = offset_;
    return {};
}

Status LogFilter::take_back(std::uint64_t size) {
    if (size < written_) {
        KEEL_TRY(out_.truncate(size));
        written_ = size;
    }
    buffer_.resize(size - written_);
    return {};
}

Status LogFilter::flush() {
    KEEL_TRY(append_all(out_, buffer_));
    written_ += buffer_.size();
    buffer_.clear();
    return {};
}

}  // namespace keel::backup
