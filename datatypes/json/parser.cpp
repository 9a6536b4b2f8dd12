// SPDX-License-Identifier: BSD-3-Clause
//
// Boost.JSON's event parser feeds a Builder, so there is no intermediate tree and no buffer outlives the call.
// This file also compiles the library, and is therefore not part of the unity build.
#include "datatypes/json/parser.h"

#include <algorithm>
#include <boost/json/src.hpp>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>

namespace keel::json {

namespace {

using ParseCode = boost::system::error_code;
using ParseError = boost::json::error;

// Boost's own conversion is not correctly rounded.
double exact_double(Bytes text) {
    double value = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), value).ec == std::errc{}) return value;
    return std::strtod(std::string{text}.c_str(), nullptr);  // distinguishes underflow from overflow
}

enum class Strictness : bool { client, stored };

// The handler of boost::json::basic_parser. A callback returns true to continue.
class ParseEvents {
  public:
    static constexpr std::size_t max_array_size = std::numeric_limits<std::uint32_t>::max();
    static constexpr std::size_t max_object_size = max_array_size;
    static constexpr std::size_t max_string_size = std::numeric_limits<std::size_t>::max();
    static constexpr std::size_t max_key_size = max_string_size;

    ParseEvents(Builder& builder, Strictness strictness) : builder_(builder), strictness_(strictness) {}

    static bool on_document_begin(ParseCode&) { return true; }
    static bool on_document_end(ParseCode&) { return true; }
    static bool on_comment_part(Bytes, ParseCode&) { return true; }
    static bool on_comment(Bytes, ParseCode&) { return true; }

    bool on_array_begin(ParseCode&) { return build(&Builder::open, Kind::array); }
    bool on_object_begin(ParseCode&) { return build(&Builder::open, Kind::object); }
    bool on_array_end(std::size_t, ParseCode&) { return build(&Builder::close); }
    bool on_object_end(std::size_t, ParseCode&) { return build(&Builder::close); }
    bool on_null(ParseCode&) { return build(&Builder::null); }
    bool on_bool(bool value, ParseCode&) { return build(&Builder::boolean, value); }

    bool on_key_part(Bytes part, std::size_t, ParseCode&) { return add_part(part); }
    bool on_string_part(Bytes part, std::size_t, ParseCode&) { return add_part(part); }
    bool on_number_part(Bytes part, ParseCode&) { return add_part(part); }
    bool on_key(Bytes last, std::size_t, ParseCode&) { return build(&Builder::string, whole_token(last)); }
    bool on_string(Bytes last, std::size_t, ParseCode&) { return build(&Builder::string, whole_token(last)); }

    bool on_uint64(std::uint64_t value, Bytes, ParseCode&) { return build(&Builder::unsigned_integer, value); }
    bool on_int64(std::int64_t value, Bytes last, ParseCode&) {
        if (value == 0 && whole_token(last) == "-0") return build(&Builder::number, -0.0);
        return build(&Builder::integer, value);
    }
    bool on_double(double, Bytes last, ParseCode& code) {
        const double value = exact_double(whole_token(last));
        if (std::isfinite(value)) return build(&Builder::number, value);
        if (strictness_ == Strictness::stored) {
            return build(&Builder::number, std::copysign(std::numeric_limits<double>::max(), value));
        }
        code = ParseError::exponent_overflow;
        return false;
    }

  private:
    template <typename Method, typename... Arguments>
    bool build(Method method, Arguments... arguments) {
        (builder_.*method)(arguments...);
        parts_.clear();
        return true;
    }
    bool add_part(Bytes part) {
        parts_.append(part);
        return true;
    }
    Bytes whole_token(Bytes last_part) { return parts_.empty() ? last_part : Bytes{parts_.append(last_part)}; }

    Builder& builder_;
    Strictness strictness_;
    std::string parts_;  // of the current token
};

Bytes parse_error_reason(const ParseCode& code) {
    if (!code || code == ParseError::extra_data) return "trailing characters";
    if (code == ParseError::incomplete) return "EOF while parsing a value";
    if (code == ParseError::too_deep) return "recursion limit exceeded";
    if (code == ParseError::exponent_overflow) return "number out of range";
    return code == ParseError::syntax ? "expected value" : "invalid escape";
}

Error parse_error(const ParseCode& code, Bytes text, std::size_t offset) {
    const Bytes seen = text.substr(0, offset + 1);
    const auto line = 1 + std::count(seen.begin(), seen.end(), '\n');
    const std::size_t column = line == 1 ? seen.size() : seen.size() - seen.rfind('\n') - 1;
    return Error{std::string{parse_error_reason(code)} + " at line " + std::to_string(line) + " column " +
                 std::to_string(column)};
}

Result<Value> parse_text(Bytes text, std::size_t max_depth, Strictness strictness) {
    Builder builder{std::min(text.size(), encoding::kMaxPackedBytes)};
    boost::json::parse_options options;
    options.max_depth = max_depth;
    options.allow_invalid_utf8 = strictness == Strictness::stored;
    boost::json::basic_parser<ParseEvents> parser{options, builder, strictness};
    ParseCode code;
    const std::size_t used = parser.write_some(false, text.data(), text.size(), code);
    if (code || used != text.size()) return parse_error(code, text, used);
    return builder.finish();
}

}  // namespace

Result<Value> parse(Bytes text, std::size_t max_depth) { return parse_text(text, max_depth, Strictness::client); }

Result<Value> parse_stored(Bytes text, std::size_t max_depth) {
    return parse_text(text, max_depth, Strictness::stored);
}

}  // namespace keel::json
