// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/flat_reply.h"

#include "protocol/base/number.h"

namespace keel::connector {

Status FlatReply::receive(client::Connection& connection) {
    while (true) {
        const Bytes input = connection.input();
        const std::size_t earlier_bytes = bytes_.size();
        KEEL_TRY(const bool is_complete, append(input));
        connection.consume(is_complete ? scanned_bytes_ - earlier_bytes : input.size());
        if (is_complete) return {};
        KEEL_TRY(connection.read_more());
    }
}

Result<bool> FlatReply::append(Bytes input) {
    bytes_.insert(bytes_.end(), input.begin(), input.end());
    KEEL_TRY(scan());
    return missing_items_ == 0;
}

// Stops before an incomplete item.
Status FlatReply::scan() {
    const Bytes all{bytes_.data(), bytes_.size()};
    for (; missing_items_ > 0; --missing_items_) {
        const std::size_t start = scanned_bytes_ + 1;
        std::size_t end = start;
        while (end < all.size() && all[end] != '\r') ++end;
        if (end + 2 > all.size()) break;
        const char type = all[scanned_bytes_];
        const Bytes line = all.substr(start, end - start);
        if (type == '-') return Error{std::string{line}};
        const auto number = type == '+' ? std::ssize(line) : parse_integer(line);
        if (!number) return Error{"invalid reply"};

        Item item{.type = type, .number = *number, .offset = end + 2};
        if (type == '+') item = {.type = '$', .number = *number, .offset = start};
        if (type != ':' && *number < 0) item = {.type = '*'};
        if (item.type == '*') missing_items_ += static_cast<std::size_t>(item.number);
        if (item.type == '$') end = item.offset + static_cast<std::size_t>(item.number);
        if (end + 2 > all.size()) break;
        bytes_[end] = '\0';
        scanned_bytes_ = end + 2;
        items_.push_back(item);
    }
    return {};
}

}  // namespace keel::connector
