// SPDX-License-Identifier: BSD-3-Clause
//
// JSON.DEL, JSON.FORGET and JSON.CLEAR. They reply with the number of values that they removed or reset, without
// counting values within those.
#include <algorithm>

#include "datatypes/json/commands/replication.h"
#include "datatypes/json/commands/update.h"

namespace keel::json {

namespace {

// Adjacent children are erased together, which rewrites each page once.
void erase_targets(Document& document, const Targets& targets) {
    for (const Target* target = targets.begin(); target != targets.end();) {
        const Location parent = target->location.first(target->location.size() - 1);
        const std::uint32_t end = target->location.back() + 1;
        std::uint32_t first = end;
        for (; target != targets.end() && target->location.back() + 1 == first; ++target, --first) {
            if (!std::equal(parent.begin(), parent.end(), target->location.begin(), target->location.end() - 1)) break;
        }
        document.erase_children(parent, first, end - first);
    }
}

Result<std::int64_t> delete_matches(Context& cx, const Key& key, Entry& entry, const Path& path) {
    Update update{cx, key, entry};
    update.removes_targets = true;
    // In Valkey a filter can match the root, but cannot delete it.
    const auto is_deletable = [&](Node node) { return path.is_root() || node.address() != entry.payload(); };
    KEEL_TRY(update.select_outermost(path, is_deletable));
    if (update.targets.empty()) return 0;
    const bool deletes_root = path.is_root();
    if (!deletes_root) erase_targets(update.document, update.targets);

    const bool emptied = update.document.root().size() == 0;
    if (deletes_root || (emptied && !follows_valkey(cx))) {
        cx.changed(key.text, Event{kNotifyModule, "json.del"});
        // Without a class, only a change feed gets it.
        cx.effects.happened(cx.db().index(), key.text, Event{NotifyFlag{}, events::kDel.name});
        cx.db().erase(key, &entry, true);
        if (!deletes_root || needs_static_paths(cx, path))
            cx.effects.replicate_as(cx.db().index(), {Bytes{"DEL"}, key.text});
    } else {
        update.is_ambiguous |= emptied;
        update.commit("json.del");
    }
    return std::ssize(update.targets);
}

// JSON.DEL key [path]
Status json_del(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(Entry* const entry, write_entry(cx, key));
    KEEL_TRY(const std::int64_t deleted, entry == nullptr ? 0 : delete_matches(cx, key, *entry, path));
    cx.reply().integer(deleted);
    return {};
}

bool only_valkey_clears(Node node) {
    return (node.kind() == Kind::string && !node.string().empty()) || (node.kind() == Kind::boolean && node.boolean());
}

Value cleared_value(Node node) {
    if (node.is_container()) return Value::container(node.kind());
    if (node.is_numeric()) return Value::integer(0);
    return node.kind() == Kind::string ? Value::string({}) : Value::boolean(false);
}

// JSON.CLEAR key [path]
Status json_clear(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    const auto needs_clearing = [&](Node node) {
        if (!only_valkey_clears(node)) return node.is_numeric() ? node.number() != 0 : node.size() > 0;
        update.mark_path_ambiguous();
        update.is_ambiguous |= follows_valkey(cx);
        return follows_valkey(cx);
    };
    KEEL_TRY(update.select_outermost(path, needs_clearing));
    // Redis fails to clear an element of an array of numbers.
    const bool clears_number = std::ranges::any_of(update.targets, &Node::is_numeric, &Target::node);

    for (const Target& target : update.targets) {
        const Node current = update.document.at(target.location);
        update.document.replace(target.location, current, cleared_value(current));
    }
    if (clears_number) {
        update.commit_values("json.clear");
    } else if (!update.targets.empty()) {
        update.commit("json.clear");
    }
    cx.reply().integer(std::ssize(update.targets));
    return {};
}

constexpr CommandSpec kDeleteSpecs[] = {
    define("json.del", json_del, at_least(2), Flag::write, "key [path]",
           "Deletes the values at a path. Deletes the key if the root becomes empty."),
    define("json.forget", json_del, at_least(2), Flag::write, "key [path]", "An alias of JSON.DEL."),
    define("json.clear", json_clear, at_least(2), Flag::write, "key [path]",
           "Empties the arrays and objects at a path, and sets the numbers to 0."),
};

}  // namespace

const std::span<const CommandSpec> kDeleteCommands{kDeleteSpecs};

}  // namespace keel::json
