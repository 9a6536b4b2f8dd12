// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/number.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <limits>

#include "protocol/base/check.h"
#include "protocol/base/decimal.h"

namespace keel {

namespace {

constexpr std::array<char, 200> kDigitPairs = [] {
    std::array<char, 200> pairs{};
    for (std::size_t i = 0; i < 100; ++i) {
        pairs[2 * i] = static_cast<char>('0' + i / 10);
        pairs[2 * i + 1] = static_cast<char>('0' + i % 10);
    }
    return pairs;
}();

// Up to 8 digits.
[[gnu::always_inline]] inline std::size_t write_short(char* out, std::uint32_t value) noexcept {
    const std::size_t size = value < 10'000 ? (value < 100 ? (value < 10 ? 1 : 2) : (value < 1'000 ? 3 : 4))
                             : value < 1'000'000 ? (value < 100'000 ? 5 : 6)
                                                 : (value < 10'000'000 ? 7 : 8);
    char* at = out + size;
    for (; value >= 100; value /= 100) std::memcpy(at -= 2, &kDigitPairs[2 * (value % 100)], 2);
    if (value >= 10)
        std::memcpy(out, &kDigitPairs[2 * value], 2);
    else
        *out = static_cast<char>('0' + value);
    return size;
}

constexpr bool is_digit(char c) noexcept { return c >= '0' && c <= '9'; }

constexpr bool is_space(char c) noexcept { return c == ' ' || (c >= '\t' && c <= '\r'); }

// At least one digit, no needless zero in front, and a value that fits. (A needless zero is refused by its length.)
std::optional<std::uint64_t> parse_magnitude(Bytes digits) noexcept {
    if (digits.empty() || digits.size() > kIntegerChars) return std::nullopt;
    if (digits[0] == '0') return digits.size() == 1 ? std::optional<std::uint64_t>{0} : std::nullopt;
    std::uint64_t value = 0;
    // Nineteen digits always fit; only the twentieth needs the checks.
    const std::size_t safe = digits.size() < kIntegerChars ? digits.size() : kIntegerChars - 1;
    for (std::size_t i = 0; i < safe; ++i) {
        if (!is_digit(digits[i])) return std::nullopt;
        value = value * 10 + static_cast<std::uint64_t>(digits[i] - '0');
    }
    if (safe == digits.size()) return value;
    const char last = digits[safe];
    if (!is_digit(last) || __builtin_mul_overflow(value, std::uint64_t{10}, &value) ||
        __builtin_add_overflow(value, static_cast<std::uint64_t>(last - '0'), &value)) {
        return std::nullopt;
    }
    return value;
}

// strtod and strtold want a NUL behind the text, and say through errno what they rounded away.
template <typename Float, typename Convert>
std::optional<Float> parse_with(Convert convert, Bytes text) {
    if (text.empty() || is_space(text[0])) return std::nullopt;
    std::array<char, 128> small;
    std::string large;
    char* copy = small.data();
    if (text.size() >= small.size()) {
        large = text;
        copy = large.data();
    } else {
        std::memcpy(copy, text.data(), text.size());
        copy[text.size()] = '\0';
    }
    char* end = nullptr;
    errno = 0;
    const Float value = convert(copy, &end);
    if (static_cast<std::size_t>(end - copy) != text.size() || std::isnan(value)) return std::nullopt;
    if (errno == ERANGE && (std::isinf(value) || value == 0)) return std::nullopt;
    return value;
}

[[gnu::noinline]] std::optional<std::int64_t> parse_any_integer(Bytes text) noexcept {
    const bool negative = !text.empty() && text[0] == '-';
    const auto magnitude = parse_magnitude(negative ? text.substr(1) : text);
    if (!magnitude) return std::nullopt;
    constexpr auto kMax = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
    if (negative) {
        if (*magnitude == 0 || *magnitude > kMax + 1) return std::nullopt;
        return static_cast<std::int64_t>(0 - *magnitude);
    }
    if (*magnitude > kMax) return std::nullopt;
    return static_cast<std::int64_t>(*magnitude);
}

}  // namespace

std::optional<std::int64_t> parse_integer(Bytes text) noexcept {
    constexpr std::size_t kAlwaysFits = 18;
    if (text.size() - 1 >= kAlwaysFits || text[0] < '1') return text == "0" ? 0 : parse_any_integer(text);
    std::int64_t value = 0;
#pragma GCC unroll 1
    for (const char c : text) {
        const auto digit = static_cast<unsigned char>(c - '0');
        if (digit > 9) return std::nullopt;
        value = value * 10 + digit;
    }
    return value;
}

std::optional<std::uint64_t> parse_unsigned(Bytes text) noexcept { return parse_magnitude(text); }

std::optional<double> parse_short_decimal(Bytes text) noexcept {
    constexpr std::size_t kMaxChars = 16;  // 15 digits are exact, and so is the power of ten: the quotient rounds once
    const bool negative = text.starts_with('-');
    if (negative) text.remove_prefix(1);
    if (text.size() > kMaxChars) return std::nullopt;
    std::int64_t digits = 0;
    std::size_t at = 0;
    for (; at < text.size() && is_digit(text[at]); ++at) digits = digits * 10 + (text[at] - '0');
    if (at == 0 || at + 1 >= text.size() || text[at] != '.') return std::nullopt;
    std::int64_t scale = 1;
    for (++at; at < text.size(); ++at, scale *= 10) {
        if (!is_digit(text[at])) return std::nullopt;
        digits = digits * 10 + (text[at] - '0');
    }
    const double value = static_cast<double>(digits) / static_cast<double>(scale);
    return negative ? -value : value;
}

std::optional<double> parse_double(Bytes text) {
    // Integers of up to 15 digits are exact.
    if (text.size() <= 15) {
        if (const auto integer = parse_integer(text)) return static_cast<double>(*integer);
    }
    // The plain forms, without a copy. Whatever from_chars finds odd (a plus sign, hex, "inf", an extreme exponent)
    // and zero, which it does not tell from underflow, are left to strtod.
    double value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error == std::errc{} && end == text.data() + text.size() && std::isfinite(value) && value != 0) return value;
    return parse_with<double>(std::strtod, text);
}

std::optional<long double> parse_long_double(Bytes text) {
    constexpr std::size_t kRefusedLength = 5 * 1024;
    if (text.size() >= kRefusedLength) return std::nullopt;
    return parse_with<long double>(std::strtold, text);
}

bool is_hexadecimal(Bytes number) noexcept {
    if (!number.empty() && (number[0] == '-' || number[0] == '+')) number.remove_prefix(1);
    return number.size() > 1 && number[0] == '0' && (number[1] == 'x' || number[1] == 'X');
}

std::size_t write_unsigned(char* out, std::uint64_t value) noexcept {
    constexpr std::uint64_t kEightDigits = 100'000'000;
    if (value < kEightDigits) return write_short(out, static_cast<std::uint32_t>(value));
    const std::uint64_t high = value / kEightDigits;
    std::size_t size = 0;
    if (high < kEightDigits) {
        size = write_short(out, static_cast<std::uint32_t>(high));
    } else {
        size = write_short(out, static_cast<std::uint32_t>(high / kEightDigits)) + 8;
        write_eight(out + size - 8, high % kEightDigits);
    }
    write_eight(out + size, value % kEightDigits);
    return size + 8;
}

std::size_t write_integer(char* out, std::int64_t value) noexcept {
    if (value >= 0) return write_unsigned(out, static_cast<std::uint64_t>(value));
    *out = '-';
    return 1 + write_unsigned(out + 1, 0 - static_cast<std::uint64_t>(value));
}

std::string integer_text(std::int64_t value) {
    char text[kIntegerChars];
    return {text, write_integer(text, value)};
}

namespace {

// Digits and the power of ten of the last one, as the newest Redis and Valkey lay them out: whole and fractional numbers without an
// exponent as long as few zeros are needed.
std::size_t lay_out(char* out, Bytes digits, int last) {
    const int count = static_cast<int>(digits.size());
    const int first = last + count - 1;  // the power of the first digit
    char* at = out;
    const auto put = [&at](Bytes text) { at += text.copy(at, text.size()); };
    const auto zeros = [&at](int n) {
        std::memset(at, '0', static_cast<std::size_t>(n));
        at += n;
    };
    if (last >= 0 && first < count + 7) {
        put(digits);
        zeros(last);
    } else if (last < 0 && (last > -7 || std::abs(first) < 4)) {
        const int whole = count + last;  // digits before the point
        if (whole <= 0) {
            put("0.");
            zeros(-whole);
            put(digits);
        } else {
            put(digits.substr(0, static_cast<std::size_t>(whole)));
            put(".");
            put(digits.substr(static_cast<std::size_t>(whole)));
        }
    } else {
        put(digits.substr(0, 1));
        if (count > 1) put(".");
        put(digits.substr(1));
        put(first < 0 ? "e-" : "e+");
        at += write_unsigned(at, static_cast<std::uint64_t>(std::abs(first)));
    }
    return static_cast<std::size_t>(at - out);
}

// Writes a positive number below 10^9 with one to six decimals, or returns 0. No two decimal numbers of up to 15 digits
// have the same double, so one that converts to `value` is its shortest form.
std::size_t write_short_decimal(char* out, double value) noexcept {
    constexpr std::uint64_t kScale = 1'000'000;
    if (!(value > 0 && value < 1e9)) return 0;
    const auto scaled = static_cast<std::uint64_t>(static_cast<std::int64_t>(value * (2 * kScale)) + 1) / 2;
    if (static_cast<double>(scaled) / kScale != value) return 0;
    std::size_t size = write_unsigned(out, scaled / kScale);
    std::array<char, 8> decimals;
    write_eight(decimals.data(), scaled % kScale);
    out[size] = '.';
    std::memcpy(out + size + 1, decimals.data() + 2, 6);
    for (size += 7; out[size - 1] == '0';) --size;
    return size;
}

}  // namespace

std::size_t write_double(char* out, double value) noexcept {
    constexpr double kWhole = 4611686018427387904.0;  // 2^62: whole numbers up to there have all their digits
    if (std::abs(value) <= kWhole && (value != 0 || !std::signbit(value))) {  // minus zero keeps its sign
        const auto whole = static_cast<std::int64_t>(value);
        if (static_cast<double>(whole) == value) return write_integer(out, whole);
    }
    if (const std::size_t size = write_short_decimal(out, value); size != 0) return size;
    if (std::isnan(value)) return Bytes{"nan"}.copy(out, 3);  // without the sign that printf shows
    if (std::signbit(value)) {
        *out = '-';
        return 1 + write_double(out + 1, -value);
    }
    if (std::isinf(value)) return Bytes{"inf"}.copy(out, 3);
    if (auto decimal = shortest_decimal(value)) {
        for (; decimal->digits % 10 == 0; --decimal->scale) decimal->digits /= 10;
        char digits[kIntegerChars];
        return lay_out(out, {digits, write_unsigned(digits, decimal->digits)}, -static_cast<int>(decimal->scale));
    }
    char text[kDoubleChars];  // 1.2345e-07
    const auto [end, error] = std::to_chars(text, text + kDoubleChars, value, std::chars_format::scientific);
    KEEL_DCHECK(error == std::errc{});
    const char* const e = std::find(text, end, 'e');
    int first = 0;
    std::from_chars(e + (e[1] == '+' ? 2 : 1), end, first);
    char digits[kDoubleChars];
    const char* const last_digit = std::remove_copy(static_cast<const char*>(text), e, static_cast<char*>(digits), '.');
    const Bytes all{digits, static_cast<std::size_t>(last_digit - digits)};
    return lay_out(out, all, first - static_cast<int>(all.size()) + 1);
}

std::string double_text(double value) {
    char text[kDoubleChars];
    return {text, write_double(text, value)};
}

std::string long_double_text(long double value) {
    if (std::isnan(value)) return "nan";
    if (std::isinf(value)) return value > 0 ? "inf" : "-inf";
    // The largest value has 4,933 digits before the point.
    std::array<char, 5 * 1024> text;
    const int printed = std::snprintf(text.data(), text.size(), "%.17Lf", value);
    Bytes shown{text.data(), static_cast<std::size_t>(printed)};
    shown.remove_suffix(shown.size() - 1 - shown.find_last_not_of('0'));
    if (shown.back() == '.') shown.remove_suffix(1);
    return std::string{shown == "-0" ? Bytes{"0"} : shown};
}

std::optional<std::uint64_t> parse_memory(Bytes text) noexcept {
    struct Unit {
        Bytes name;
        std::uint64_t bytes;
    };
    static constexpr Unit kUnits[] = {{"", 1},
                                      {"b", 1},
                                      {"k", 1000},
                                      {"kb", 1ULL << 10},
                                      {"m", 1000 * 1000},
                                      {"mb", 1ULL << 20},
                                      {"g", 1000ULL * 1000 * 1000},
                                      {"gb", 1ULL << 30}};
    std::uint64_t count = 0;
    std::size_t digits = 0;
    for (; digits < text.size() && is_digit(text[digits]); ++digits) {
        if (__builtin_mul_overflow(count, std::uint64_t{10}, &count) ||
            __builtin_add_overflow(count, static_cast<std::uint64_t>(text[digits] - '0'), &count)) {
            return std::nullopt;
        }
    }
    if (digits == 0) return std::nullopt;
    for (const Unit& unit : kUnits) {
        if (!equal_nocase(unit.name, text.substr(digits))) continue;
        std::uint64_t bytes = 0;
        return __builtin_mul_overflow(count, unit.bytes, &bytes) ? std::nullopt : std::optional{bytes};
    }
    return std::nullopt;
}

std::string human_bytes(std::uint64_t bytes) {
    static constexpr char kUnits[] = "KMGTP";
    char text[32];
    auto shown =
        static_cast<std::size_t>(std::snprintf(text, sizeof text, "%lluB", static_cast<unsigned long long>(bytes)));
    for (unsigned unit = 0; unit < 5; ++unit) {
        const std::uint64_t from = 1ULL << (10 * (unit + 1));
        if (bytes < from || bytes >> 10 >= from) continue;
        const double count = static_cast<double>(bytes) / static_cast<double>(from);
        shown = static_cast<std::size_t>(std::snprintf(text, sizeof text, "%.2f%c", count, kUnits[unit]));
    }
    return {text, shown};
}

}  // namespace keel
