// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/json/commands/effect_commands.h"

#include "datatypes/json/commands/replication.h"
#include "datatypes/json/commands/static_path.h"
#include "datatypes/json/merge_patch.h"
#include "datatypes/json/printer.h"
#include "datatypes/keyspace/pool_room.h"

namespace keel::json {

namespace {

// Its text can be six times as long. That is copied for the AOF and the replicas, which also parse it beside the original.
bool is_too_large_to_send(Node value) {
    constexpr std::size_t kCopies = 24;
    return memory_of(value) > std::max(PoolRoom::free_bytes() / kCopies, PoolRoom::kMinRequestBytes / 16);
}

PortablePrefix sendable_prefix_of(Node root, Location location) {
    PortablePrefix prefix = portable_prefix_of(root, location);
    if (prefix.is_complete || !is_too_large_to_send(prefix.value)) return prefix;
    Node value = root;
    for (const std::uint32_t index : location) value = (*ChildIterator{value, index}).value;
    return {.path = escaped_path_of(root, location), .value = value, .is_complete = true};
}

}  // namespace

void EffectCommands::add_value(Node root, Location location) {
    if (sends_document_) return;
    const PortablePrefix prefix = sendable_prefix_of(root, location);
    add(root, prefix.path, prefix.value);
}

void EffectCommands::add_values(Node root, const Targets& targets) {
    std::string previous;  // adjacent targets can have the same ancestor
    for (const Target& target : targets) {
        if (sends_document_) return;
        PortablePrefix prefix = sendable_prefix_of(root, target.location);
        if (prefix.path != previous) add(root, prefix.path, prefix.value);
        previous = std::move(prefix.path);
    }
}

bool EffectCommands::add_merge(Node root, const Targets& targets, Node patch) {
    KEEL_CHECK(empty());
    for (const Target& target : targets) {
        if (sends_document_) break;
        PortablePrefix prefix = sendable_prefix_of(root, target.location);
        if (!prefix.is_complete ||
            !add_patch(root, prefix.path, target.node, patch, is_too_large_to_send(target.node))) {
            *this = {};
            return false;
        }
    }
    return true;
}

// Deletions come last, because Redis deletes the key if the root is empty after one.
bool EffectCommands::add_patch(Node root, std::string& path, Node target, Node patch, bool may_escape) {
    if (patch.kind() != Kind::object || target.kind() != Kind::object) {
        add(root, path, without_null_members(patch).node());
        return true;
    }
    const std::size_t path_size = path.size();
    for (const bool deletes : {false, true}) {
        for (const Child& member : patch) {
            const std::optional<Child> old = target.find(member.name);
            if ((member.value.kind() == Kind::null) != deletes || (deletes && !old)) continue;
            if (!append_portable_name(path, member.name)) {
                if (!may_escape) return false;
                append_escaped_name(path, member.name);
            }
            if (deletes) {
                add(root, path, std::nullopt);
            } else if (!add_patch(root, path, old ? old->value : Node{}, member.value, may_escape)) {
                return false;
            }
            path.resize(path_size);
        }
    }
    return true;
}

void EffectCommands::add(Node root, const std::string& path, std::optional<Node> value) {
    sends_document_ |= path == "$" || bytes_ > max_rewritten_bytes(root);
    if (sends_document_) return commands_.clear();
    commands_.push_back({.path = path, .value = value ? to_text(*value) : std::string{}});
    bytes_ += kCommandOverheadBytes + path.size() + commands_.back().value.size();
}

void EffectCommands::replicate(Context& cx, const Entry& entry) const {
    if (empty()) return;
    const Node root = root_of(entry.payload());
    const bool repeats_long_key =
        commands_.size() > 1 && (commands_.size() - 1) * entry.key().size() > max_rewritten_bytes(root);
    // JSON.DEL cannot leave an empty root.
    if (sends_document_ || repeats_long_key || root.size() == 0) {
        cx.effects.replicate_as(cx.db().index(), {"JSON.SET", entry.key(), "$", to_text(root)});
        if (entry.has_deadline()) replicate_expiry(cx, entry);
        return;
    }
    for (const Command& command : commands_) {
        if (command.value.empty()) {
            cx.effects.replicate_as(cx.db().index(), {"JSON.DEL", entry.key(), command.path});
        } else {
            cx.effects.replicate_as(cx.db().index(), {"JSON.SET", entry.key(), command.path, command.value});
        }
    }
}

}  // namespace keel::json
