// SPDX-License-Identifier: BSD-3-Clause
#include "tools/client/view.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/host.h"
#include "tools/client/fields.h"

namespace keel::client {

namespace {

bool has_flag(Bytes flags, Bytes flag) {
    const std::vector<Bytes> all = split(flags, ",");
    return std::find(all.begin(), all.end(), flag) != all.end();
}

Status parse_endpoint(Bytes text, NodeLine& node) {
    const std::size_t at = text.find('@');
    const std::size_t colon = text.rfind(':', at);
    if (at == Bytes::npos || colon == Bytes::npos) return Error{fmt::format("invalid address '{}'", text)};
    node.address.host = without_brackets(text.substr(0, colon));
    node.address.port = parse_port(text.substr(colon + 1, at - colon - 1)).value_or(0);
    const Bytes rest = text.substr(at + 1);
    const std::size_t comma = rest.find(',');
    node.bus_port = parse_port(rest.substr(0, comma)).value_or(0);
    if (comma != Bytes::npos) node.hostname = rest.substr(comma + 1, rest.find(',', comma + 1) - comma - 1);
    return {};
}

Result<NodeLine> parse_node_line(const std::vector<Bytes>& words) {
    NodeLine node;
    node.id = words[0];
    KEEL_TRY(parse_endpoint(words[1], node));
    node.is_replica = has_flag(words[2], "slave") || has_flag(words[2], "replica");
    node.is_failed = has_flag(words[2], "fail");
    node.is_suspected = has_flag(words[2], "fail?");
    if (words[3] != "-") node.primary = words[3];
    node.is_connected = words[7] == "connected";
    for (std::size_t i = 8; i < words.size(); ++i) {
        const bool is_open = words[i].starts_with('[');  // [5->-ID] or [5-<-ID]
        KEEL_TRY(is_open ? parse_ranges(words[i].substr(1, words[i].find('-') - 1), node.open_slots)
                         : parse_ranges(words[i], node.slots));
        if (const std::size_t arrow = words[i].find("->-"); arrow != Bytes::npos)
            node.migration_targets.emplace_back(words[i].substr(arrow + 3, words[i].find(']') - arrow - 3));
    }
    return node;
}

}  // namespace

const NodeLine* View::find(Bytes id) const {
    const auto found = std::find_if(nodes.begin(), nodes.end(), [id](const NodeLine& node) { return node.id == id; });
    return found == nodes.end() ? nullptr : &*found;
}

Slots View::assigned_slots() const {
    Slots assigned;
    for (const NodeLine& node : nodes) assigned |= node.slots;
    return assigned;
}

Result<View> parse_view(Bytes text) {
    View view;
    bool has_self = false;
    for (const Bytes line : split(text, "\r\n")) {
        const std::vector<Bytes> words = split(line, " ");
        if (words.size() < 8) return Error{fmt::format("too few fields in '{}'", line)};
        if (has_flag(words[2], "handshake")) continue;
        if (has_flag(words[2], "myself")) {
            view.self_index = view.nodes.size();
            has_self = true;
        }
        KEEL_TRY(NodeLine node, parse_node_line(words));
        view.nodes.push_back(std::move(node));
    }
    if (!has_self) return Error{"no line has the flag 'myself'"};
    return view;
}

}  // namespace keel::client
