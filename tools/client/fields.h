// SPDX-License-Identifier: BSD-3-Clause
//
// Named values in a reply: the lines of INFO and CLUSTER INFO, or a map, which RESP2 sends as a flat array.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "protocol/base/number.h"
#include "protocol/resp/reply_reader.h"

namespace keel::client {

// The parts of `text` between separators, without empty ones.
[[nodiscard]] inline std::vector<Bytes> split(Bytes text, Bytes separators) {
    std::vector<Bytes> parts;
    for (std::size_t begin = text.find_first_not_of(separators); begin != Bytes::npos;) {
        const std::size_t end = text.find_first_of(separators, begin);
        parts.push_back(text.substr(begin, end - begin));
        begin = text.find_first_not_of(separators, end);
    }
    return parts;
}

// The value of `name` in a map; a null reply if there is none.
[[nodiscard]] inline const ReplyValue& field(const ReplyValue& map, Bytes name) {
    static const ReplyValue missing;
    for (std::size_t i = 0; i + 1 < map.elements.size(); i += 2) {
        if (map.elements[i].text == name) return map.elements[i + 1];
    }
    return missing;
}

// A missing field reads as "" or 0.
struct InfoFields {
    std::map<std::string, std::string, std::less<>> values;

    // With other separators, this also parses a value such as "keys=1,expires=0".
    explicit InfoFields(Bytes text, Bytes between_fields = "\r\n", char after_name = ':') {
        for (const Bytes line : split(text, between_fields)) {
            const std::size_t end = line.find(after_name);
            if (end != Bytes::npos) values.emplace(line.substr(0, end), line.substr(end + 1));
        }
    }
    [[nodiscard]] std::string text(Bytes name) const {
        const auto found = values.find(name);
        return found == values.end() ? "" : found->second;
    }
    [[nodiscard]] double number(Bytes name) const { return parse_double(text(name)).value_or(0); }
};

}  // namespace keel::client
