// SPDX-License-Identifier: BSD-3-Clause
//
// JSON.SET and JSON.MERGE. Like JSON.MSET, they can create a document or a member.
#include "datatypes/json/commands/key_writer.h"
#include "datatypes/json/commands/replication.h"
#include "datatypes/json/float_format.h"

namespace keel::json {

namespace {

constexpr ErrorText kInvalidFloatFormat{"ERR invalid FPHA type"};

struct SetOptions {
    Condition condition = Condition::always;
    const FloatFormat* float_format = nullptr;
    bool is_portable = true;  // Valkey has only NX and XX
};

Result<const FloatFormat*> parse_float_format(Args& args) {
    for (const FloatFormat* format : {&kFp16, &kBf16, &kFp32, &kFp64}) {
        if (args.accept(format->name)) return format;
    }
    return kInvalidFloatFormat;
}

Result<SetOptions> parse_set_options(Context& cx) {
    Args& args = cx.args;
    SetOptions options;
    while (args.more()) {
        if (options.condition == Condition::always && args.accept("NX")) {
            options.condition = Condition::if_missing;
        } else if (options.condition == Condition::always && args.accept("XX")) {
            options.condition = Condition::if_present;
        } else if (args.accept_with_value("FPHA")) {
            KEEL_TRY(options.float_format, parse_float_format(args));
            options.is_portable = false;
        } else if (args.accept_with_value("FORMAT")) {
            if (!equal_nocase(args.next<Bytes>(), "JSON") && !cx.caller->is_obeyed) return errors::kSyntax;
            options.is_portable = false;
        } else {
            return errors::kSyntax;
        }
    }
    return options;
}

void finish_single_write(Context& cx, KeyWriter& writer, bool applied, Bytes event) {
    if (!applied) return cx.reply().null();
    writer.commit(event);
    if (writer.supplements_request()) replicate_request(cx);
    writer.replicate();
    cx.reply().ok();
}

// JSON.SET key path value [NX|XX] [FPHA type] [FORMAT JSON]
Status json_set(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    // The reply shows whether a filter has matched, which would let a client test the values.
    if (path.has_filter()) {
        KEEL_TRY(cx.key_access().require(key.text, Use::read));
    }
    KEEL_TRY(Value value, next_value(cx));
    KEEL_TRY(const SetOptions options, parse_set_options(cx));
    if (options.float_format != nullptr) {
        // Only earlier releases propagated FPHA.
        const Widening widening = path_limits(cx) == Limits::primary ? Widening::exact : Widening::shortest;
        KEEL_TRY(value, round_float_arrays(value.node(), *options.float_format, widening));
    }
    KEEL_TRY(Entry* const entry, write_entry(cx, key));
    KeyWriter writer{cx, key, entry, KeyWriter::Undo::no};
    if (!options.is_portable) writer.replace_request();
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

constexpr CommandSpec kSetSpecs[] = {
    with_keys(one_key(Use::rw | Use::update),
              define("json.set", json_set, at_least(4), kGrows,
                     "key path value condition=[NX|XX] [FPHA (FP16|BF16|FP32|FP64)] [FORMAT format]",
                     "Creates a JSON document, or sets the values at a path.")),
    define("json.merge", json_merge, exactly(4), kGrows, "key path value",
           "Applies a JSON merge patch (RFC 7396) to the values at a path."),
};

}  // namespace

const std::span<const CommandSpec> kSetCommands{kSetSpecs};

}  // namespace keel::json
