// SPDX-License-Identifier: BSD-3-Clause
//
// The storage, order and conversions of values.
#include "datatypes/search/expression/value.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <new>

#include "datatypes/encodings/hash.h"
#include "protocol/base/number.h"

namespace keel::search::expression {
namespace {

template <typename T>
int three_way(T left, T right) {
    return static_cast<int>(left > right) - static_cast<int>(left < right);
}

int compare_items(std::span<const Value> left, std::span<const Value> right) {
    if (left.data() == right.data()) return 0;
    for (std::size_t i = 0; i < std::min(left.size(), right.size()); ++i) {
        if (const int order = left[i].compare(right[i]); order != 0) return order;
    }
    return three_way(left.size(), right.size());
}

}  // namespace

struct Value::SharedList : Shared {
    std::vector<Value> items;
};

// The analyzer cannot follow reference counts, so it sees neither end of a shared payload's life.
#ifndef __clang_analyzer__
Value::Value(Bytes text) : kind_(Kind::string) {
    payload_.shared = new (::operator new(sizeof(Shared) + text.size())) Shared{1, text.size(), hash_bytes(text)};
    copy_short(reinterpret_cast<char*>(payload_.shared + 1), text);
}

void Value::destroy(Kind kind, Shared* shared) noexcept {
    if (kind == Kind::string)
        ::operator delete(shared);
    else
        delete static_cast<SharedList*>(shared);
}

Value ListBuilder::finish(Value::Kind kind) {
    return {kind, new Value::SharedList{{1, std::exchange(bytes_, 0), std::exchange(hash_, 0)}, std::move(items_)}};
}
#endif

std::span<const Value> Value::items() const { return static_cast<const SharedList*>(payload_.shared)->items; }

std::optional<double> Value::parse_number() const {
    constexpr std::size_t kMaxNumberBytes = 512;
    if (!is_string() || bytes() > kMaxNumberBytes) return std::nullopt;
    return bytes() == 0 ? 0.0 : parse_double(string());
}

std::optional<ExactNumber> Value::to_exact() const {
    if (is_number()) return exact();
    const std::optional<double> number = parse_number();
    return number ? std::optional{ExactNumber::of(string(), *number)} : std::nullopt;
}

std::uint64_t Value::hash_scalar() const {
    if (!is_number() || std::isnan(number())) return 0;
    const double canonical = number() + 0.0;  // -0 becomes 0
    return hash_bytes({reinterpret_cast<const char*>(&canonical), sizeof canonical}) +
           static_cast<std::uint16_t>(rest_);
}

int Value::compare(const Value& other) const {
    if (!exists() && !other.exists()) return 0;
    if (kind_ != other.kind_) return three_way(kind_, other.kind_);
    if (is_string()) return string().compare(other.string());
    if (!is_number()) return compare_items(items(), other.items());
    if (std::isunordered(number(), other.number())) return three_way(std::isnan(number()), std::isnan(other.number()));
    return number() == other.number() ? three_way(rest_, other.rest_) : three_way(number(), other.number());
}

void ListBuilder::add(Value item) {
    bytes_ += sizeof(Value) + item.bytes();
    hash_ = extend_hash(hash_, item.hash());
    items_.push_back(std::move(item));
}

std::string number_text(double number) {
    constexpr int kDigits = 12;
    if (std::isnan(number)) return "nan";
    if (std::abs(number) < 0x1p63 && number == std::trunc(number))
        return integer_text(static_cast<std::int64_t>(number));
    std::array<char, kDoubleChars> text{};
    return {text.data(), std::to_chars(text.begin(), text.end(), number, std::chars_format::general, kDigits).ptr};
}

std::string number_text(ExactNumber number) {
    if (!ExactNumber::may_have_rest(number.value)) return number_text(number.value);
    return number.integer_digits().value_or(number_text(number.value));
}

}  // namespace keel::search::expression
