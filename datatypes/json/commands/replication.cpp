// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/replication.h"

#include <algorithm>

#include "datatypes/json/document.h"
#include "datatypes/json/printer.h"

namespace keel::json {

namespace {

// The approximate size of a command's name and RESP framing.
constexpr std::size_t kCommandOverheadBytes = 40;

// Redis and Valkey do not agree on escapes.
bool is_portable_name(Bytes name) {
    const auto needs_escape = [](unsigned char c) { return c < ' ' || c == '"' || c == '\\'; };
    return !name.empty() && std::ranges::none_of(name, needs_escape);
}

std::optional<std::string> static_path_of(Node node, Location location) {
    if (location.empty()) return std::nullopt;  // commands treat the root path specially
    std::string path = "$";
    for (const std::uint32_t index : location) {
        const Child child = *ChildIterator{node, index};
        if (node.kind() == Kind::array) {
            path.append("[").append(std::to_string(index)).append("]");
        } else if (is_portable_name(child.name)) {
            path.append("[\"").append(child.name).append("\"]");
        } else {
            return std::nullopt;
        }
        node = child.value;
    }
    return path;
}

}  // namespace

StaticPaths static_paths_of(const Context& cx, Node root, const Targets& targets, std::size_t argument_bytes) {
    if (!cx.effects.heard()) return {};
    const std::size_t max_bytes = std::max(memory_of(root), encoding::kMaxPackedBytes) + argument_bytes;
    std::size_t bytes = targets.size() * (kCommandOverheadBytes + argument_bytes);
    StaticPaths paths;
    for (const Target& target : targets) {
        std::optional<std::string> path = static_path_of(root, target.location);
        if (!path) return {};
        bytes += path->size();
        if (bytes > max_bytes) return {};
        paths.push_back(*std::move(path));
    }
    return paths;
}

std::span<const Bytes> arguments_after_path(const Context& cx) {
    const auto arguments = cx.args.words();
    return arguments.subspan(std::min<std::size_t>(3, arguments.size()));
}

void replicate_for_each(Context& cx, const StaticPaths& paths, std::span<const Bytes> after_path) {
    for (const std::string& path : paths) {
        std::vector<std::string> command{std::string{cx.args.words()[0]}, std::string{cx.args.words()[1]}, path};
        for (const Bytes argument : after_path) command.emplace_back(argument);
        cx.effects.replicate_as(cx.db().index(), std::move(command));
    }
}

void replicate_request(Context& cx) {
    if (!cx.effects.heard()) return;
    const auto arguments = cx.args.words();
    cx.effects.replicate_as(cx.db().index(), std::vector<std::string>(arguments.begin(), arguments.end()));
}

void replicate_expiry(Context& cx, const Entry& entry) {
    if (entry.has_deadline()) {
        cx.effects.replicate_as(cx.db().index(), {"PEXPIREAT", entry.key(), integer_text(entry.deadline())});
    } else {
        cx.effects.replicate_as(cx.db().index(), {Bytes{"PERSIST"}, entry.key()});
    }
}

void replicate_document(Context& cx, const Entry& entry) {
    if (!cx.effects.heard()) return;
    cx.effects.replicate_as(cx.db().index(), {"JSON.SET", entry.key(), "$", to_text(root_of(entry.payload()))});
    if (entry.has_deadline()) replicate_expiry(cx, entry);
}

}  // namespace keel::json
