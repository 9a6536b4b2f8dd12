// SPDX-License-Identifier: BSD-3-Clause
//
// JSON.SET, JSON.MSET and JSON.MERGE, the commands that can create a document or a member.
#include <algorithm>
#include <deque>
#include <map>
#include <unordered_map>

#include "datatypes/encodings/hash.h"
#include "datatypes/json/commands/key_writer.h"
#include "datatypes/json/commands/replication.h"
#include "datatypes/json/float_format.h"
#include "datatypes/json/path/budget.h"

namespace keel::json {

namespace {

constexpr ErrorText kInvalidFloatFormat{"ERR invalid FPHA type"};

struct SetOptions {
    Condition condition = Condition::always;
    const FloatFormat* float_format = nullptr;
};

Result<const FloatFormat*> parse_float_format(Args& args) {
    for (const FloatFormat* format : {&kFp16, &kBf16, &kFp32, &kFp64}) {
        if (args.accept(format->name)) return format;
    }
    return kInvalidFloatFormat;
}

Result<SetOptions> parse_set_options(Args& args) {
    SetOptions options;
    while (args.more()) {
        if (options.condition == Condition::always && args.accept("NX")) {
            options.condition = Condition::if_missing;
        } else if (options.condition == Condition::always && args.accept("XX")) {
            options.condition = Condition::if_present;
        } else if (args.accept_with_value("FPHA")) {
            KEEL_TRY(options.float_format, parse_float_format(args));
        } else {
            return errors::kSyntax;
        }
    }
    return options;
}

void finish_single_write(Context& cx, KeyWriter& writer, bool applied, Bytes event) {
    if (!applied) return cx.reply().null();
    writer.commit(event);
    replicate_for_each(cx, writer.take_static_paths(), arguments_after_path(cx));
    if (writer.needs_correction()) {
        if (!writer.is_ambiguous()) replicate_request(cx);
        writer.replicate_correction();
    }
    cx.reply().ok();
}

// JSON.SET key path value [NX|XX] [FPHA type]
Status json_set(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(Value value, next_value(cx));
    KEEL_TRY(const SetOptions options, parse_set_options(cx.args));
    if (options.float_format != nullptr) {
        KEEL_TRY(value, round_float_arrays(value.node(), *options.float_format));
    }
    KEEL_TRY(Entry* const entry, write_entry(cx, key));
    KeyWriter writer{cx, key, entry, KeyWriter::Undo::no};
    KEEL_TRY(const bool applied,
             writer.set(path, std::move(value), arguments_after_path(cx)[0].size(), options.condition));
    finish_single_write(cx, writer, applied, "json.set");
    return {};
}

// JSON.MERGE key path value
Status json_merge(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(Value patch, next_value(cx));
    KEEL_TRY(Entry* const entry, write_entry(cx, key));
    KeyWriter writer{cx, key, entry, KeyWriter::Undo::no};
    KEEL_TRY(const bool applied, writer.merge(path, std::move(patch), arguments_after_path(cx)[0].size()));
    finish_single_write(cx, writer, applied, "json.merge");
    return {};
}

// The triplets of a JSON.MSET that replicas must not get verbatim, by the argument index of their key. Each is repeated
// for its paths.
using RewrittenTriplets = std::map<std::size_t, StaticPaths>;

void replicate_triplets(Context& cx, const RewrittenTriplets& rewritten) {
    if (!cx.effects.heard()) return;
    const auto arguments = cx.args.words();
    std::vector<std::string> command{"JSON.MSET"};
    for (std::size_t at = 1; at < arguments.size(); at += 3) {
        const auto add_triplet = [&](Bytes path) {
            for (const Bytes argument : {arguments[at], path, arguments[at + 2]}) command.emplace_back(argument);
        };
        if (const auto found = rewritten.find(at); found != rewritten.end()) {
            std::ranges::for_each(found->second, add_triplet);
        } else {
            add_triplet(arguments[at + 1]);
        }
    }
    // If all triplets were skipped, nothing has changed.
    if (command.size() > 1) cx.effects.replicate_as(cx.db().index(), std::move(command));
}

// Adds one writer for each distinct key.
Status apply_triplets(Context& cx, jsonpath::Budget& steps, std::deque<KeyWriter>& writers,
                      RewrittenTriplets& rewritten) {
    std::unordered_map<Bytes, KeyWriter*, BytesHash> by_key;
    std::size_t growth_bytes = 0;
    for (std::size_t at = 1; cx.args.more(); at += 3) {
        const Key key = cx.next_key();
        KEEL_TRY(const Path path, next_path(cx));
        KEEL_TRY(Value value, next_value(cx));
        KeyWriter*& writer = by_key[key.text];
        if (writer == nullptr) {
            KEEL_TRY(Entry* const entry, write_entry(cx, key));
            writer = &writers.emplace_back(cx, key, entry, KeyWriter::Undo::yes, &steps);
        }
        const std::size_t growth_of_others = growth_bytes - writer->growth_bytes();
        const Result<bool> applied =
            writer->set(path, std::move(value), cx.args.words()[at + 2].size(), Condition::always);
        growth_bytes = growth_of_others + writer->growth_bytes();
        KEEL_TRY(check_maxmemory(cx, growth_bytes));
        if (applied.value_or(false)) {
            if (StaticPaths paths = writer->take_static_paths(); !paths.empty()) rewritten[at] = std::move(paths);
            continue;
        }
        // Redis and Valkey skip a path that they cannot create, and replicate the whole command.
        const bool is_unreachable =
            applied || applied.error().is(kIndexOutOfBounds) || applied.error().is(kWrongStaticPath);
        if (!is_unreachable || !cx.caller->is_obeyed) return applied ? Error{kMissingPath} : applied.error();
        rewritten[at] = {};
    }
    return {};
}

// JSON.MSET key path value [key path value ...]
Status json_mset(Context& cx) {
    if (cx.args.left() % 3 != 0) return errors::wrong_arity("json.mset");
    jsonpath::Budget steps{Node{}, path_limits(cx)};
    std::deque<KeyWriter> writers;
    RewrittenTriplets rewritten;
    if (Status applied = apply_triplets(cx, steps, writers, rewritten); !applied) {
        for (KeyWriter& writer : writers) writer.roll_back();
        return applied;
    }
    for (KeyWriter& writer : writers) writer.commit("json.mset");
    if (!rewritten.empty() || std::ranges::any_of(writers, &KeyWriter::needs_correction)) {
        replicate_triplets(cx, rewritten);
    }
    for (KeyWriter& writer : writers) {
        if (writer.needs_correction()) writer.replicate_correction();
    }
    cx.reply().ok();
    return {};
}

constexpr CommandSpec kSetSpecs[] = {
    define("json.set", json_set, at_least(4), kGrows, "key path value condition=[NX|XX] [FPHA (FP16|BF16|FP32|FP64)]",
           "Creates a JSON document, or sets the values at a path."),
    define("json.merge", json_merge, exactly(4), kGrows, "key path value",
           "Applies a JSON merge patch (RFC 7396) to the values at a path."),
    with_keys(key_range(Use::change, 1, -1, 3),
              define("json.mset", json_mset, at_least(4), kGrows, "key path value [key path value ...]",
                     "Atomically sets values in one or more JSON documents.")),
};

}  // namespace

const std::span<const CommandSpec> kSetCommands{kSetSpecs};

}  // namespace keel::json
