// SPDX-License-Identifier: BSD-3-Clause
//
// JSON.SET, JSON.MSET and JSON.MERGE, the commands that can create a document or a member.
#include <deque>
#include <unordered_map>

#include "datatypes/encodings/hash.h"
#include "datatypes/json/commands/key_writer.h"
#include "datatypes/json/commands/replication.h"
#include "datatypes/json/float_format.h"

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
    KEEL_TRY(const bool applied, writer.set(path, std::move(value), options.condition));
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
    KEEL_TRY(const bool applied, writer.merge(path, std::move(patch)));
    finish_single_write(cx, writer, applied, "json.merge");
    return {};
}

// Adds one writer for each distinct key.
Status apply_triplets(Context& cx, std::deque<KeyWriter>& writers) {
    std::unordered_map<Bytes, KeyWriter*, BytesHash> by_key;
    while (cx.args.more()) {
        const Key key = cx.next_key();
        KEEL_TRY(const Path path, next_path(cx));
        KEEL_TRY(Value value, next_value(cx));
        KeyWriter*& writer = by_key[key.text];
        if (writer == nullptr) {
            KEEL_TRY(Entry* const entry, write_entry(cx, key));
            writer = &writers.emplace_back(cx, key, entry, KeyWriter::Undo::yes);
        }
        const Result<bool> applied = writer->set(path, std::move(value), Condition::always);
        if (applied.value_or(false)) continue;
        // Redis and Valkey skip a path that they cannot create, and replicate the whole command.
        const bool is_unreachable =
            applied || applied.error().is(kIndexOutOfBounds) || applied.error().is(kWrongStaticPath);
        if (!is_unreachable || !cx.caller->is_obeyed) return applied ? Error{kMissingPath} : applied.error();
    }
    return {};
}

// JSON.MSET key path value [key path value ...]
Status json_mset(Context& cx) {
    if (cx.args.left() % 3 != 0) return errors::wrong_arity("json.mset");
    std::deque<KeyWriter> writers;
    if (Status applied = apply_triplets(cx, writers); !applied) {
        for (KeyWriter& writer : writers) writer.roll_back();
        return applied;
    }
    bool replicated = false;
    for (KeyWriter& writer : writers) {
        writer.commit("json.mset");
        if (!writer.needs_correction()) continue;
        if (!std::exchange(replicated, true)) replicate_request(cx);
        writer.replicate_correction();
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
