// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/static_path.h"

#include <algorithm>

#include "datatypes/json/path/scanner.h"
#include "datatypes/json/printer.h"
#include "datatypes/json/value.h"

namespace keel::json {

namespace {

bool is_quotable(Bytes name, char quote) {
    const auto needs_escape = [quote](char c) { return jsonpath::is_control(c) || c == quote || c == '\\'; };
    return !name.empty() && std::ranges::none_of(name, needs_escape) && jsonpath::is_valid_utf8(name);
}

// This function and the next return the size of what they recognize at the start of `rest`, or 0.
std::size_t identifier_size(Bytes rest) {
    const auto is_letter = [](char c) { return c == '_' || (to_lower(c) >= 'a' && to_lower(c) <= 'z'); };
    std::size_t size = 0;
    while (size < rest.size() && (is_letter(rest[size]) || (size > 0 && jsonpath::is_digit(rest[size])))) ++size;
    return size;
}

std::size_t portable_segment_size(Bytes rest, bool is_static) {
    if (rest.starts_with(".*")) return 2;
    if (rest.starts_with("[*]")) return 3;
    if (rest.starts_with('.')) {
        const std::size_t size = identifier_size(rest.substr(1));
        return size == 0 ? 0 : 1 + size;
    }
    if (rest.size() < 3 || rest[0] != '[') return 0;
    std::size_t end = 0;
    if (const char quote = rest[1]; jsonpath::is_quote(quote)) {
        end = rest.find(quote, 2);
        if (end == Bytes::npos || !is_quotable(rest.substr(2, end - 2), quote)) return 0;
        ++end;
    } else {
        end = rest.find_first_not_of("0123456789", is_static && rest[1] == '-' ? 2 : 1);
    }
    return end < rest.size() && rest[end] == ']' ? end + 1 : 0;
}

void append_index(std::string& path, std::uint32_t index) {
    path.append("[").append(std::to_string(index)).append("]");
}

}  // namespace

bool is_portable(const Path& path) {
    Bytes rest = path.text();
    if (rest == ".") return true;
    if (path.is_legacy() ? !path.is_static() : !rest.starts_with('$')) return false;
    rest.remove_prefix(path.is_legacy() ? identifier_size(rest) : 1);
    while (!rest.empty()) {
        const std::size_t size = portable_segment_size(rest, path.is_static());
        if (size == 0) return false;
        rest.remove_prefix(size);
    }
    return true;
}

bool append_portable_name(std::string& path, Bytes name) {
    const char quote = name.find('"') == Bytes::npos ? '"' : '\'';
    if (!is_quotable(name, quote)) return false;
    path.append({'[', quote}).append(name).append({quote, ']'});
    return true;
}

PortablePrefix portable_prefix_of(Node root, Location location) {
    PortablePrefix prefix{.path = "$", .value = root, .is_complete = false};
    for (const std::uint32_t index : location) {
        const Child child = *ChildIterator{prefix.value, index};
        if (prefix.value.kind() == Kind::array) {
            append_index(prefix.path, index);
        } else if (!append_portable_name(prefix.path, child.name)) {
            return prefix;
        }
        prefix.value = child.value;
    }
    prefix.is_complete = true;
    return prefix;
}

void append_escaped_name(std::string& path, Bytes name) {
    path.append("[").append(to_text(Value::string(name).node())).append("]");
}

std::string escaped_path_of(Node root, Location location) {
    std::string path = "$";
    Node node = root;
    for (const std::uint32_t index : location) {
        const Child child = *ChildIterator{node, index};
        if (node.kind() == Kind::array) {
            append_index(path, index);
        } else {
            append_escaped_name(path, child.name);
        }
        node = child.value;
    }
    return path;
}

}  // namespace keel::json
