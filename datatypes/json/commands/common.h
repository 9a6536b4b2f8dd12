// SPDX-License-Identifier: BSD-3-Clause
//
// What all JSON commands share: errors, key lookup, arguments and the common part of their definitions.
#pragma once

#include "datatypes/command/context.h"
#include "datatypes/command/peer_rules.h"
#include "datatypes/command/request_budget.h"
#include "datatypes/json/document.h"
#include "datatypes/json/document_limits.h"
#include "datatypes/json/path/path.h"

namespace keel::json {

inline constexpr ErrorText kWrongKeyType{"Existing key has wrong Redis type"};
inline constexpr ErrorText kMissingKey{"ERR could not perform this operation on a key that doesn't exist"};
inline constexpr ErrorText kMissingPath{"ERR Path does not exist"};
inline constexpr ErrorText kNotAnArray{"ERR Path does not exist or not an array"};
inline constexpr ErrorText kIndexOutOfBounds{"ERR index out of bounds"};

[[nodiscard]] Bytes kind_name(Kind kind);
[[nodiscard]] Error wrong_kind(Kind expected);

// The path of a command that has none.
inline constexpr Bytes kLegacyRoot = ".";

// Both return null if the key does not exist.
Result<const Entry*> read_entry(Context& cx, const Key& key);
Result<Entry*> write_entry(Context& cx, const Key& key);

[[nodiscard]] inline const DocumentLimits& document_limits(const Context& cx) {
    return cx.caller->is_obeyed ? kStorageLimits : kClientLimits;
}
[[nodiscard]] inline Limits path_limits(const Context& cx) {
    if (!cx.caller->is_obeyed) return Limits::client;
    if (!replays_peer(cx)) return Limits::primary;
    return cx.caller->replays_valkey ? Limits::valkey : Limits::redis;
}
inline Result<Path> parse_path(const Context& cx, Bytes text) {
    // keel propagates no filters, but earlier releases did not annotate those from Valkey in their AOF.
    const bool has_valkey_filter = cx.caller->replays_valkey && text.find('?') != Bytes::npos;
    const Limits limits = path_limits(cx);
    return Path::parse(text, limits == Limits::primary && has_valkey_filter ? Limits::valkey : limits);
}
inline Result<Path> next_path(Context& cx) {
    return parse_path(cx, cx.args.more() ? cx.args.next<Bytes>() : kLegacyRoot);
}
Result<Value> next_value(Context& cx);
// Like Args::done(), but surplus arguments are an arity error.
Status finish_arguments(Context& cx);

// Counts a negative index from the end, and limits the result to the array's elements. 0 if it has none.
[[nodiscard]] std::uint32_t clamp_index(std::int64_t index, std::uint32_t size);

// For a read of one document. A path can match a value many times, so its size does not bound the reply.
[[nodiscard]] RequestBudget budget_for(const Context& cx, Node root);
// With the mapping of JSON.RESP.
void reply_as_resp(Reply& reply, Node node);

inline constexpr Flag kGrows = Flag::write | Flag::denyoom;

// The definition of a command whose first argument is its only key.
constexpr CommandSpec define(Bytes name, Handler run, Arity arity, Flag flags, Bytes syntax, Bytes summary) {
    return {.name = name,
            .run = run,
            .arity = arity,
            .flags = flags,
            .categories = Category::json,
            .keys = one_key(has(flags, Flag::write) ? Use::change : Use::read),
            .group = Group::json,
            .since = "8.0.0",
            .complexity =
                "O(M+N) where M is the number of values that the path visits and N is the size of the "
                "values read or written",
            .summary = summary,
            .syntax = syntax};
}

constexpr CommandSpec with_keys(const KeySpecs& keys, CommandSpec spec) {
    spec.keys = keys;
    return spec;
}

extern const std::span<const CommandSpec> kGetCommands;
extern const std::span<const CommandSpec> kInspectCommands;
extern const std::span<const CommandSpec> kSetCommands;
extern const std::span<const CommandSpec> kMsetCommands;
extern const std::span<const CommandSpec> kDeleteCommands;
extern const std::span<const CommandSpec> kArrayCommands;
extern const std::span<const CommandSpec> kScalarCommands;

}  // namespace keel::json
