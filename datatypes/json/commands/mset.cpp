// SPDX-License-Identifier: BSD-3-Clause
//
// JSON.MSET. As in Valkey, each triplet sees the changes of those before it. Redis resolves all paths first, which
// matters only if a key occurs more than once.
#include <algorithm>
#include <deque>
#include <map>
#include <unordered_map>
#include <unordered_set>

#include "datatypes/encodings/hash.h"
#include "datatypes/json/commands/key_writer.h"
#include "datatypes/json/commands/replication.h"
#include "datatypes/json/commands/static_path.h"
#include "datatypes/json/path/budget.h"

namespace keel::json {

namespace {

constexpr std::size_t kTripletArguments = 3;

bool repeats_key(std::span<const Bytes> arguments) {
    std::unordered_set<Bytes, BytesHash> keys;
    for (std::size_t at = 1; at < arguments.size(); at += kTripletArguments) {
        if (!keys.insert(arguments[at]).second) return true;
    }
    return false;
}

// A command from a primary can contain triplets that are skipped.
bool is_portable_mset(const Context& cx) {
    const auto arguments = cx.args.words();
    if (cx.caller->is_obeyed || repeats_key(arguments)) return false;
    for (std::size_t at = 1; at < arguments.size(); at += kTripletArguments) {
        const Result<Path> path = parse_path(cx, arguments[at + 1]);
        if (!path || !path->is_static() || !is_portable(*path)) return false;
    }
    return true;
}

// What a path selects before the command: values to replace, or a member to add.
struct ResolvedPath {
    StaticPaths paths;
    Condition condition = Condition::if_present;
};
// By the argument index of the triplet's key.
using ResolvedPaths = std::map<std::size_t, ResolvedPath>;

Result<ResolvedPath> resolve_path(Node root, const Path& path) {
    ResolvedPath resolved;
    Matches matches;
    KEEL_TRY(path.select(root, matches));
    const std::optional<Bytes> name = path.last_name();
    if (matches.empty() && path.is_static() && name) {
        KEEL_TRY(path.select_parents(root, matches));
        if (matches.empty() || matches[0].node.kind() != Kind::object) return resolved;
        resolved.condition = Condition::if_missing;
        append_escaped_name(resolved.paths.emplace_back(escaped_path_of(root, matches.location(matches[0]))), *name);
        return resolved;
    }
    Targets targets;
    targets.assign(matches, any_kind);
    targets.keep_outermost();
    for (const Target& target : targets) resolved.paths.push_back(escaped_path_of(root, target.location));
    return resolved;
}

// Empty unless the command comes from Redis.
Result<ResolvedPaths> resolve_as_redis(Context& cx) {
    const auto arguments = cx.args.words();
    ResolvedPaths resolved;
    if (path_limits(cx) != Limits::redis || !repeats_key(arguments)) return resolved;
    for (std::size_t at = 1; at < arguments.size(); at += kTripletArguments) {
        KEEL_TRY(const Entry* const entry, write_entry(cx, Key{arguments[at]}));
        KEEL_TRY(const Path path, parse_path(cx, arguments[at + 1]));
        if (entry == nullptr || path.is_root()) continue;
        KEEL_TRY(resolved[at], resolve_path(root_of(entry->payload()), path));
    }
    return resolved;
}

Result<bool> set_resolved(KeyWriter& writer, const ResolvedPath& resolved, Node value) {
    for (const std::string& text : resolved.paths) {
        KEEL_TRY(const Path path, Path::parse(text, Limits::primary));
        if (Result<bool> applied = writer.set(path, Value::copy_of(value), resolved.condition); !applied)
            return applied;
    }
    return true;
}

// Adds one writer for each distinct key.
Status apply_triplets(Context& cx, jsonpath::Budget& steps, std::deque<KeyWriter>& writers) {
    KEEL_TRY(const ResolvedPaths resolved, resolve_as_redis(cx));
    const bool replaces_request = cx.effects.heard() && !is_portable_mset(cx);
    std::unordered_map<Bytes, KeyWriter*, BytesHash> by_key;
    std::size_t growth_bytes = 0;
    for (std::size_t at = 1; cx.args.more(); at += kTripletArguments) {
        const Key key = cx.next_key();
        KEEL_TRY(const Path path, next_path(cx));
        KEEL_TRY(Value value, next_value(cx));
        KeyWriter*& writer = by_key[key.text];
        if (writer == nullptr) {
            KEEL_TRY(Entry* const entry, write_entry(cx, key));
            writer = &writers.emplace_back(cx, key, entry, KeyWriter::Undo::yes, &steps);
            if (replaces_request) writer->replace_request();
        }
        const std::size_t growth_of_others = growth_bytes - writer->growth_bytes();
        const auto found = resolved.find(at);
        const Result<bool> applied = found == resolved.end() ? writer->set(path, std::move(value), Condition::always)
                                                             : set_resolved(*writer, found->second, value.node());
        growth_bytes = growth_of_others + writer->growth_bytes();
        KEEL_TRY(check_maxmemory(cx, growth_bytes));
        if (applied.value_or(false)) continue;
        // Redis and Valkey skip a path that they cannot create, and replicate the whole command.
        const bool is_unreachable =
            applied || applied.error().is(kIndexOutOfRange) || applied.error().is(kWrongStaticPath);
        if (!is_unreachable || !cx.caller->is_obeyed) return applied ? Error{kMissingPath} : applied.error();
    }
    return {};
}

// JSON.MSET key path value [key path value ...]
Status json_mset(Context& cx) {
    if (cx.args.left() % kTripletArguments != 0) return errors::wrong_arity("json.mset");
    jsonpath::Budget steps{Node{}, path_limits(cx)};
    std::deque<KeyWriter> writers;
    if (Status applied = apply_triplets(cx, steps, writers); !applied) {
        for (KeyWriter& writer : writers) writer.roll_back();
        return applied;
    }
    for (KeyWriter& writer : writers) writer.commit("json.mset");
    if (std::ranges::any_of(writers, &KeyWriter::supplements_request)) replicate_request(cx);
    for (KeyWriter& writer : writers) writer.replicate();
    cx.reply().ok();
    return {};
}

constexpr CommandSpec kMsetSpecs[] = {
    with_keys(key_range(Use::change, 1, -1, 3),
              define("json.mset", json_mset, at_least(4), kGrows, "key path value [key path value ...]",
                     "Atomically sets values in one or more JSON documents.")),
};

}  // namespace

const std::span<const CommandSpec> kMsetCommands{kMsetSpecs};

}  // namespace keel::json
