// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that modify numbers, strings and booleans: JSON.NUMINCRBY, JSON.NUMMULTBY, JSON.NUMPOWBY,
// JSON.STRAPPEND and JSON.TOGGLE. Arithmetic on two integers gives an integer; any other gives a double.
#include <algorithm>
#include <cmath>

#include "datatypes/json/commands/update.h"
#include "datatypes/json/printer.h"

namespace keel::json {

namespace {

constexpr ErrorText kNotANumber{"ERR Path does not exist or does not contains a number"};
constexpr ErrorText kNotAString{"ERR Path does not exist or not a string"};
constexpr ErrorText kNotABoolean{"ERR Path does not exist or not a bool"};
constexpr ErrorText kBadOperand{"ERR bad input number"};
constexpr ErrorText kNumericOverflow{"ERR numeric overflow"};
constexpr ErrorText kResultNotFinite{"ERR result is not a number"};

struct Arithmetic {
    Bytes event;
    std::optional<std::int64_t> (*on_integers)(std::int64_t, std::int64_t);  // empty on overflow
    double (*on_doubles)(double, double);
};

std::optional<std::int64_t> power_checked(std::int64_t base, std::int64_t exponent) {
    if (exponent < 0) return std::nullopt;
    if (exponent == 0) return 1;
    const auto root = power_checked(base, exponent / 2);
    const auto square = root ? mul_checked(*root, *root) : std::nullopt;
    return square && exponent % 2 == 1 ? mul_checked(*square, base) : square;
}

constexpr Arithmetic kAddition{"json.numincrby", add_checked, [](double a, double b) { return a + b; }};
constexpr Arithmetic kMultiplication{"json.nummultby", mul_checked, [](double a, double b) { return a * b; }};
constexpr Arithmetic kPower{"json.numpowby", power_checked, [](double a, double b) { return std::pow(a, b); }};

// Valkey multiplies only doubles. It stores a whole result as an integer if it fits, or for a sum, if it has up to 17 digits.
Value number_in_valkey(const Arithmetic& arithmetic, double result) {
    constexpr double kMaxSum = 1e17;
    constexpr double kMaxProduct = 0x1p63;
    const bool is_negative_zero = result == 0 && std::signbit(result);
    const bool fits = &arithmetic == &kAddition ? std::abs(result) < kMaxSum && !is_negative_zero
                                                : result >= -kMaxProduct && result < kMaxProduct;
    return fits && std::trunc(result) == result ? Value::integer(static_cast<std::int64_t>(result))
                                                : Value::number(result);
}

Result<Value> calculate(const Context& cx, const Arithmetic& arithmetic, Node a, Node b) {
    const bool as_valkey = path_limits(cx) == Limits::valkey;
    if (a.kind() == Kind::integer && b.kind() == Kind::integer && (!as_valkey || &arithmetic == &kAddition)) {
        if (const auto exact = arithmetic.on_integers(a.integer(), b.integer())) return Value::integer(*exact);
        if (!cx.caller->is_obeyed) return kNumericOverflow;  // Valkey continues with a double
    }
    const double result = arithmetic.on_doubles(a.number(), b.number());
    if (!std::isfinite(result)) return kResultNotFinite;
    return as_valkey ? number_in_valkey(arithmetic, result) : Value::number(result);
}

// Whether Valkey, which also lacks JSON.NUMPOWBY, would store the same result.
bool is_portable_result(const Arithmetic& arithmetic, Node result) {
    constexpr double kMaxExactInteger = 0x1p53;
    if (!result.is_numeric()) return true;  // of a match that is not a target
    if (&arithmetic == &kPower) return false;
    if (result.kind() == Kind::number) return std::trunc(result.number()) != result.number();
    return &arithmetic == &kAddition || std::abs(result.number()) < kMaxExactInteger;
}

// RESP3 has an array of numbers for both kinds of path. RESP2 has JSON text.
void reply_numbers(Reply& reply, const Update& update, const Path& path, const Results& results) {
    if (reply.protocol() == 3) return reply_array(reply, results);
    Printer printer;
    if (path.is_legacy()) {
        printer.value(update.legacy_result(results));
    } else {
        printer.open(Kind::array);
        for (const Value& result : results) {
            printer.element();
            printer.value(result.node());
        }
        printer.close(Kind::array);
    }
    reply.bulk(printer.text());
}

// JSON.NUMINCRBY | JSON.NUMMULTBY | JSON.NUMPOWBY key path value
Status update_numbers(Context& cx, const Arithmetic& arithmetic) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path& path, next_path(cx));
    KEEL_TRY(const Value& operand, next_value(cx));
    if (!operand.node().is_numeric()) return kBadOperand;
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    const auto is_numeric = [](Node node) { return node.is_numeric(); };
    KEEL_TRY(update.select(path, is_numeric, cx.reply().protocol() == 3 ? nullptr : &kNotANumber));

    Results results(update.match_count());
    const Target* previous = nullptr;
    for (const Target& target : update.targets) {
        const bool repeats = previous != nullptr && previous->node.address() == target.node.address();
        const Node before = repeats ? results[previous->match].node() : target.node;
        KEEL_TRY(results[target.match], calculate(cx, arithmetic, before, operand.node()));
        previous = &target;
    }
    bool nodes_are_valid = true;
    for (const Target& target : update.targets) {
        Value result = Value::copy_of(results[target.match].node());
        if (nodes_are_valid) {
            nodes_are_valid = update.document.replace(target.location, target.node, std::move(result));
        } else {
            update.document.replace(target.location, std::move(result));
        }
    }
    const auto is_portable = [&](const Value& result) { return is_portable_result(arithmetic, result.node()); };
    if (cx.effects.heard() && !std::ranges::all_of(results, is_portable)) {
        update.commit_values(arithmetic.event);
    } else if (!update.targets.empty()) {
        update.commit(arithmetic.event);
    }
    reply_numbers(cx.reply(), update, path, results);
    return {};
}

Status json_numincrby(Context& cx) { return update_numbers(cx, kAddition); }
Status json_nummultby(Context& cx) { return update_numbers(cx, kMultiplication); }
Status json_numpowby(Context& cx) { return update_numbers(cx, kPower); }

// JSON.STRAPPEND key [path] value
Status json_strappend(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, cx.args.left() > 1 ? next_path(cx) : parse_path(cx, kLegacyRoot));
    KEEL_TRY(const Value value, next_value(cx));
    KEEL_TRY(finish_arguments(cx));
    const auto is_string = [](Node node) { return node.kind() == Kind::string; };
    if (!is_string(value.node())) return wrong_kind(Kind::string);
    const Bytes suffix = value.node().string();
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    KEEL_TRY(update.select(path, is_string, &kNotAString));
    KEEL_TRY(check_growth(cx, update.document.root(), update.targets.size() * suffix.size()));

    Results lengths(update.match_count());
    for (const Target& target : update.targets) {
        update.document.append_text(target.location, suffix);
        lengths[target.match] = Value::integer(std::ssize(update.document.at(target.location).string()));
    }
    if (!update.targets.empty() && !suffix.empty()) update.commit("json.strappend");
    update.reply(lengths);
    return {};
}

// JSON.TOGGLE key [path]
Status json_toggle(Context& cx) {
    const Key key = cx.next_key();
    KEEL_TRY(const Path path, next_path(cx));
    KEEL_TRY(finish_arguments(cx));
    KEEL_TRY(Entry* const entry, existing_entry(cx, key));
    Update update{cx, key, *entry};
    const auto is_boolean = [](Node node) { return node.kind() == Kind::boolean; };
    KEEL_TRY(update.select(path, is_boolean, &kNotABoolean));
    update.is_ambiguous |= cx.args.words().size() == 2;  // Redis requires the path

    Results results(update.match_count());
    for (const Target& target : update.targets) {
        const Node current = update.document.at(target.location);
        const bool toggled = !current.boolean();
        update.document.replace(target.location, current, Value::boolean(toggled));
        results[target.match] = path.is_legacy() ? Value::string(toggled ? "true" : "false") : Value::integer(toggled);
    }
    if (!update.targets.empty()) update.commit("json.toggle");
    update.reply(results);
    return {};
}

constexpr CommandSpec kScalarSpecs[] = {
    define("json.numincrby", json_numincrby, exactly(4), Flag::write, "key path value:double",
           "Adds a value to the numbers at a path."),
    define("json.nummultby", json_nummultby, exactly(4), Flag::write, "key path value:double",
           "Multiplies the numbers at a path by a value."),
    define("json.numpowby", json_numpowby, exactly(4), Flag::write, "key path value:double",
           "Raises the numbers at a path to a power."),
    define("json.strappend", json_strappend, at_least(3), kGrows, "key [path] value",
           "Appends a JSON string to the strings at a path."),
    // Redis requires the path, but Valkey does not.
    define("json.toggle", json_toggle, at_least(2), Flag::write, "key [path]", "Inverts the booleans at a path."),
};

}  // namespace

const std::span<const CommandSpec> kScalarCommands{kScalarSpecs};

}  // namespace keel::json
