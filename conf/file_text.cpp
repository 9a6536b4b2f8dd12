// SPDX-License-Identifier: BSD-3-Clause
#include "conf/file_text.h"

#include <string>
#include <vector>

#include "protocol/base/words.h"

namespace keel {
namespace {

Bytes take_line_up_to(Bytes& text, std::size_t end) {
    const Bytes line = text.substr(0, end);
    text.remove_prefix(line.size());
    if (text.starts_with('\r')) text.remove_prefix(1);
    if (text.starts_with('\n')) text.remove_prefix(1);
    return line;
}

bool has_unbalanced_quotes(Bytes line) {
    const std::size_t first = line.find_first_not_of(" \t");
    std::vector<std::string> arguments;
    return first != Bytes::npos && line[first] != '#' && !split_words(line, arguments);
}

}  // namespace

Bytes take_line(Bytes& text) { return take_line_up_to(text, text.find_first_of("\r\n")); }

Bytes take_config_line(Bytes& text) {
    const std::size_t end = text.find_first_of("\r\n");
    if (end != Bytes::npos && text[end] == '\r' && has_unbalanced_quotes(text.substr(0, end))) {
        const std::size_t line_feed = text.find('\n');
        if (!has_unbalanced_quotes(text.substr(0, line_feed))) return take_line_up_to(text, line_feed);
    }
    return take_line_up_to(text, end);
}

}  // namespace keel
