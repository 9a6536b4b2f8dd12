// SPDX-License-Identifier: BSD-3-Clause
#include "server/script/number_text.h"

#include <charconv>
#include <cmath>
#include <cstdlib>

#include "protocol/base/number.h"

namespace keel::script {

namespace {

// Writes the values that need no exponent, and for which the shortest digits decide the rounding. Otherwise returns null.
char* write_rounded(char* out, double magnitude, unsigned precision) {
    constexpr double kMinWithoutExponent = 1e-4;
    const std::uint64_t exponent_from = kPowersOf<10, 20>[precision];
    if (!(magnitude < static_cast<double>(exponent_from - 1))) return nullptr;
    if (const auto whole = static_cast<std::int64_t>(magnitude); static_cast<double>(whole) == magnitude) {
        return out + write_integer(out, whole);
    }
    const std::optional<Decimal> shortest = shortest_decimal(magnitude);
    if (!shortest || magnitude < kMinWithoutExponent) return nullptr;
    // It has at least 15 digits. A midpoint between it and the exact value would be as short, and nearer.
    const unsigned dropped = count_digits(shortest->digits) - precision;
    const std::uint64_t unit = kPowersOf<10, 20>[dropped];
    const std::uint64_t raised = shortest->digits + unit / 2;
    if (raised % unit == 0) return nullptr;
    char* const end = write_decimal(out, {raised / unit, shortest->scale - dropped});
    return end[-1] == '0' ? end - 2 : end;
}

}  // namespace

Bytes format_number(NumberBuffer& buffer, double value, int precision) {
    buffer[0] = '-';
    char* const digits = buffer.data() + (std::signbit(value) ? 1 : 0);
    char* end = write_rounded(digits, std::abs(value), static_cast<unsigned>(precision));
    if (end == nullptr)
        end = std::to_chars(buffer.begin(), buffer.end(), value, std::chars_format::general, precision).ptr;
    return {buffer.data(), end};
}

std::size_t read_number(Bytes text, double& value) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error == std::errc{} && std::isfinite(value) && to_lower(*end) != 'x') {
        return static_cast<std::size_t>(end - text.data());
    }
    char* strtod_end = nullptr;  // a plus sign, hexadecimal, out of range, or not a number
    value = std::strtod(text.data(), &strtod_end);
    return static_cast<std::size_t>(strtod_end - text.data());
}

}  // namespace keel::script
