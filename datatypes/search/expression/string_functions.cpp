// SPDX-License-Identifier: BSD-3-Clause
//
// Functions of strings. They work on bytes, take linear time, and build at most kMaxBuiltBytes.
#include <algorithm>
#include <bitset>
#include <cmath>
#include <cstring>
#include <limits>

#include "datatypes/search/expression/functions.h"

namespace keel::search::expression {
namespace {

constexpr ErrorText kStringTooLong{"The result would be longer than 1 MB"};
constexpr ErrorText kTooManyItems{"The result would have more than 8192 items"};
constexpr ErrorText kBadFormat{"Unknown format specifier: only %s and %% are supported"};
constexpr ErrorText kTooFewForFormat{"Not enough arguments for the format"};

bool are_strings(Operands operands) { return std::ranges::all_of(operands, &Value::is_string); }

template <std::string (*kConvert)(Bytes)>
Result<Value> change_case(Operands operands) {
    if (!are_strings(operands)) return Value::null();
    if (operands[0].bytes() > kMaxBuiltBytes) return kStringTooLong;
    return Value{kConvert(operands[0].string())};
}

Result<Value> measure_string(Operands operands) {
    if (!are_strings(operands)) return kExpectedString;
    return Value{static_cast<double>(operands[0].bytes())};
}

Result<Value> test_prefix(Operands operands) {
    if (!are_strings(operands)) return kExpectedString;
    return Value::boolean(operands[0].string().starts_with(operands[1].string()));
}

Result<Value> count_occurrences(Operands operands) {
    if (!are_strings(operands)) return kExpectedString;
    Bytes rest = operands[0].string();
    const Bytes part = operands[1].string();
    if (part.empty()) return Value{static_cast<double>(rest.size() + 1)};
    double count = 0;
    while (const void* found = memmem(rest.data(), rest.size(), part.data(), part.size())) {
        rest.remove_prefix(static_cast<std::size_t>(static_cast<const char*>(found) - rest.data()) + part.size());
        ++count;
    }
    return Value{count};
}

// A negative offset counts from the end. A negative count leaves out so many bytes at the end.
Result<Value> take_substring(Operands operands) {
    if (!operands[0].is_string()) return kExpectedString;
    const auto offset = operands[1].to_number();
    const auto count = operands[2].to_number();
    if (!offset || !count || std::isunordered(*offset, *count)) return kExpectedNumber;
    const auto size = static_cast<double>(operands[0].bytes());
    const double from = std::trunc(*offset) + (*offset <= -1 ? size : 0);
    if (from < 0 || from > size) return Value{""};
    const double length = std::clamp(std::trunc(*count) + (*count <= -1 ? size - from : 0), 0.0, size - from);
    if (length > kMaxBuiltBytes) return kStringTooLong;
    return Value{operands[0].string().substr(static_cast<std::size_t>(from), static_cast<std::size_t>(length))};
}

Status append_bounded(std::string& out, Bytes text) {
    if (out.size() + text.size() > kMaxBuiltBytes) return kStringTooLong;
    out += text;
    return {};
}

Status append_value(std::string& out, const Value& value) {
    if (!value.exists()) return append_bounded(out, "(null)");
    if (value.is_number()) return append_bounded(out, number_text(value.exact()));
    if (value.is_string()) return append_bounded(out, value.string());
    if (value.bytes() > kMaxBuiltBytes) return kStringTooLong;
    for (Bytes separator; const Value& item : value.items()) {
        KEEL_TRY(append_bounded(out, std::exchange(separator, ",")));
        KEEL_TRY(append_value(out, item));
    }
    return {};
}

Result<Value> convert_to_string(Operands operands) {
    std::string out;
    KEEL_TRY(append_value(out, operands[0]));
    return Value{out};
}

Result<Value> format_values(Operands operands) {
    if (!operands[0].is_string()) return kExpectedString;
    std::string out;
    Bytes rest = operands[0].string();
    std::size_t next_operand = 1;
    for (std::size_t at = rest.find('%'); at != Bytes::npos; at = rest.find('%')) {
        KEEL_TRY(append_bounded(out, rest.substr(0, at)));
        const Bytes specifier = rest.substr(at, 2);
        if (specifier != "%s" && specifier != "%%") return kBadFormat;
        if (specifier == "%s" && next_operand == operands.size()) return kTooFewForFormat;
        KEEL_TRY(specifier == "%s" ? append_value(out, operands[next_operand++]) : append_bounded(out, "%"));
        rest.remove_prefix(at + specifier.size());
    }
    KEEL_TRY(append_bounded(out, rest));
    return Value{out};
}

auto make_byte_test(Bytes members) {
    std::bitset<256> set;
    for (const char member : members) set.set(static_cast<unsigned char>(member));
    return [set](char byte) { return set[static_cast<unsigned char>(byte)]; };
}

Result<Value> split_string(Operands operands) {
    if (!are_strings(operands)) return kExpectedString;
    if (operands[0].bytes() > kMaxBuiltBytes) return kStringTooLong;
    const auto is_separator = make_byte_test(operands.size() > 1 ? operands[1].string() : ",");
    const auto is_stripped = make_byte_test(operands.size() > 2 ? operands[2].string() : " ");
    ListBuilder list;
    for (Bytes rest = operands[0].string(); !rest.empty();) {
        Bytes item{rest.begin(), std::ranges::find_if(rest, is_separator)};
        rest.remove_prefix(std::min(rest.size(), item.size() + 1));
        while (!item.empty() && is_stripped(item.front())) item.remove_prefix(1);
        while (!item.empty() && is_stripped(item.back())) item.remove_suffix(1);
        if (!item.empty()) list.add(Value{item});
        if (list.size() > kMaxSplitItems) return kTooManyItems;
    }
    return list.finish();
}

// The parser appends the list of all matched terms to the operands.
Result<Value> limit_matched_terms(Operands operands) {
    if (operands.size() == 1 || !operands[1].is_list()) return operands.back();
    const auto limit = operands[0].to_number();
    if (!limit) return kExpectedNumber;
    ListBuilder list;
    for (const Value& term : operands[1].items()) {
        if (static_cast<double>(list.size()) < *limit) list.add(term);
    }
    return list.finish();
}

constexpr Function kStringFunctions[] = {
    {"lower", 1, 1, change_case<lower>},   {"upper", 1, 1, change_case<upper>},
    {"strlen", 1, 1, measure_string},      {"startswith", 2, 2, test_prefix},
    {"contains", 2, 2, count_occurrences}, {"substr", 3, 3, take_substring},
    {"to_str", 1, 1, convert_to_string},   {"format", 1, std::numeric_limits<std::size_t>::max(), format_values, true},
    {"split", 1, 3, split_string},         {"matched_terms", 0, 1, limit_matched_terms},
};

}  // namespace

std::span<const Function> string_functions() { return kStringFunctions; }

}  // namespace keel::search::expression
