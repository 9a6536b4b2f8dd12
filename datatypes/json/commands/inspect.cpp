// SPDX-License-Identifier: BSD-3-Clause
//
// The read commands that describe each match: its type, length, member names, RESP form or memory, or the index of an
// element. JSONPath yields an array with null for each match of the wrong kind. A legacy path yields its first match.
#include "datatypes/command/help.h"
#include "datatypes/json/commands/common.h"

namespace keel::json {

namespace {

using Describe = absl::FunctionRef<void(Reply&, Node)>;

constexpr ErrorText kNotAnObject{"ERR Path does not exist or not an object"};

// Redis' commands differ in how they report what is missing. Null means a null reply instead of an error.
struct Inspection {
    std::optional<Kind> kind = {};  // empty: any
    const ErrorText* missing_key = &kMissingKey;
    const ErrorText* legacy_missing_key = nullptr;
    const ErrorText* legacy_missing_path = &kMissingPath;
    const ErrorText* legacy_wrong_kind = nullptr;  // null: WRONGTYPE
    bool reads_contents = false;                   // the work depends on the size of the matches
    bool nested_in_resp3 = false;
};

Status check_total_size(const Context& cx, Node root, const Matches& matches) {
    std::size_t bytes = 0;
    for (const Match& match : matches) bytes += memory_of(match.node);
    return budget_for(cx, root).check_scratch(bytes);
}

Reply& begin_inspection_reply(Context& cx, const Inspection& how) {
    if (how.nested_in_resp3 && cx.reply().protocol() == 3) cx.reply().array(1);
    return cx.reply();
}

Status report_missing(Context& cx, const Inspection& how, const ErrorText* error) {
    if (error != nullptr) return *error;
    begin_inspection_reply(cx, how).null();
    return {};
}

Status inspect_entry(Context& cx, const Entry* entry, const Path& path, const Inspection& how, Describe describe) {
    if (entry == nullptr) return report_missing(cx, how, path.is_legacy() ? how.legacy_missing_key : how.missing_key);
    const Node root = root_of(entry->payload());
    Matches matches{Matches::Locations::omitted};
    KEEL_TRY(path.select(root, matches));
    if (path.is_legacy()) {
        if (matches.empty()) return report_missing(cx, how, how.legacy_missing_path);
        const Node first = matches[0].node;
        if (how.kind && first.kind() != how.kind) {
            return how.legacy_wrong_kind != nullptr ? Error{*how.legacy_wrong_kind} : wrong_kind(*how.kind);
        }
        describe(begin_inspection_reply(cx, how), first);
        return {};
    }
    if (how.reads_contents) {
        KEEL_TRY(check_total_size(cx, root, matches));
    }
    begin_inspection_reply(cx, how).array(matches.size());
    for (const Match& match : matches) {
        if (how.kind && match.node.kind() != how.kind) {
            cx.reply().null();
        } else {
            describe(cx.reply(), match.node);
        }
    }
    return {};
}

// For the commands whose arguments are: key [path]
Status inspect(Context& cx, const Inspection& how, Describe describe) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    return inspect_entry(cx, entry, path, how, describe);
}

void reply_length(Reply& reply, Node node) {
    reply.integer(node.is_container() ? node.size() : std::ssize(node.string()));
}

void reply_names(Reply& reply, Node object) {
    reply.array(object.size());
    for (const Child& member : object) reply.bulk(member.name);
}

Status json_type(Context& cx) {
    return inspect(cx, {.missing_key = nullptr, .legacy_missing_path = nullptr, .nested_in_resp3 = true},
                   [](Reply& reply, Node node) { reply.bulk(kind_name(node.kind())); });
}

Status json_strlen(Context& cx) { return inspect(cx, {.kind = Kind::string}, reply_length); }

Status json_arrlen(Context& cx) {
    return inspect(cx, {.kind = Kind::array, .legacy_wrong_kind = &kNotAnArray}, reply_length);
}

Status json_objlen(Context& cx) {
    return inspect(cx, {.kind = Kind::object, .missing_key = &kNotAnObject, .legacy_missing_path = nullptr},
                   reply_length);
}

Status json_objkeys(Context& cx) {
    return inspect(cx,
                   {.kind = Kind::object,
                    .legacy_missing_path = nullptr,
                    .legacy_wrong_kind = &kNotAnObject,
                    .reads_contents = true},
                   reply_names);
}

Status json_resp(Context& cx) { return inspect(cx, {.missing_key = nullptr, .reads_contents = true}, reply_as_resp); }

// `stop` is exclusive, and 0 means the end.
std::int64_t index_of_element(Node array, Node wanted, std::int64_t start, std::int64_t stop) {
    const std::int64_t end = stop <= 0 ? stop + array.size() : stop;
    for (ChildIterator it{array, clamp_index(start, array.size())}; it != Node::end() && it->index < end; ++it) {
        if (equal(it->value, wanted, NumberEquality::by_kind_and_value)) return it->index;
    }
    return -1;
}

// JSON.ARRINDEX key path value [start [stop]]
Status json_arrindex(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(const Value wanted, next_value(cx));
    const std::int64_t start = cx.args.more() ? cx.args.next<std::int64_t>() : 0;
    const std::int64_t stop = cx.args.more() ? cx.args.next<std::int64_t>() : 0;
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    const Inspection how{
        .kind = Kind::array, .missing_key = &kMissingPath, .legacy_missing_key = &kMissingPath, .reads_contents = true};
    return inspect_entry(cx, entry, path, how, [&](Reply& reply, Node array) {
        reply.integer(index_of_element(array, wanted.node(), start, stop));
    });
}

// JSON.DEBUG MEMORY key [path]
Status json_debug_memory(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(const Entry* const entry, read_entry(cx, key));
    if (entry != nullptr) {
        return inspect_entry(cx, entry, path, {}, [](Reply& reply, Node node) {
            reply.integer(static_cast<std::int64_t>(memory_of(node)));
        });
    }
    if (path.is_legacy()) {
        cx.reply().integer(0);
    } else {
        cx.reply().empty_array();
    }
    return {};
}

std::int64_t count_descendants(Node node) {
    std::int64_t count = node.size();
    for (const Child& child : node) count += count_descendants(child.value);
    return count;
}

// JSON.DEBUG FIELDS key [path]. As in Valkey, a scalar counts itself, and a container does not.
Status json_debug_fields(Context& cx) {
    return inspect(cx, {.missing_key = nullptr, .reads_contents = true},
                   [](Reply& reply, Node node) { reply.integer(node.is_container() ? count_descendants(node) : 1); });
}

constexpr CommandSpec define_inspection(Bytes name, Handler run, Bytes summary) {
    return define(name, run, at_least(2), Flag::readonly, "key [path]", summary);
}

constexpr CommandSpec kDebugSubcommands[] = {
    with_keys(one_key(Use::read, 2), define("fields", json_debug_fields, at_least(3), Flag::readonly, "key [path]",
                                            "Returns the number of nested values within the values at a path.")),
    with_keys(one_key(Use::read, 2), define("memory", json_debug_memory, at_least(3), Flag::readonly, "key [path]",
                                            "Returns the memory usage in bytes of the values at a path.")),
    [] {
        CommandSpec help = help_row(Group::json, "8.0.0");
        help.categories = Category::json;
        return help;
    }(),
};

constexpr CommandSpec kInspectSpecs[] = {
    define_inspection("json.type", json_type, "Returns the types of the values at a path."),
    define_inspection("json.strlen", json_strlen, "Returns the lengths in bytes of the strings at a path."),
    define_inspection("json.arrlen", json_arrlen, "Returns the lengths of the arrays at a path."),
    define_inspection("json.objlen", json_objlen, "Returns the number of members of the objects at a path."),
    define_inspection("json.objkeys", json_objkeys, "Returns the member names of the objects at a path."),
    define_inspection("json.resp", json_resp, "Returns the values at a path as nested RESP replies."),
    define("json.arrindex", json_arrindex, at_least(4), Flag::readonly, "key path value [start:integer [stop:integer]]",
           "Returns the first index of a value in the arrays at a path."),
    {.name = "json.debug",
     .arity = at_least(2),
     .group = Group::json,
     .since = "8.0.0",
     .complexity = "Depends on the subcommand.",
     .summary = "A container for commands that inspect the storage of JSON documents.",
     .subcommands = kDebugSubcommands},
};

}  // namespace

const std::span<const CommandSpec> kInspectCommands{kInspectSpecs};

}  // namespace keel::json
