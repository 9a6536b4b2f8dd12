// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/replication.h"

#include <algorithm>

#include "datatypes/json/commands/static_path.h"

namespace keel::json {

bool needs_static_paths(const Context& cx, const Path& path) {
    return cx.effects.heard() && (cx.caller->replays_peer || !is_portable(path));
}

StaticPaths static_paths_of(Node root, const Targets& targets, std::size_t argument_bytes) {
    const std::size_t max_bytes = max_rewritten_bytes(root) + argument_bytes;
    std::size_t bytes = targets.size() * (kCommandOverheadBytes + argument_bytes);
    StaticPaths paths;
    for (const Target& target : targets) {
        PortablePrefix prefix = portable_prefix_of(root, target.location);
        bytes += prefix.path.size();
        // Commands treat the root path specially.
        if (target.location.empty() || !prefix.is_complete || bytes > max_bytes) return {};
        paths.push_back(std::move(prefix.path));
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

}  // namespace keel::json
