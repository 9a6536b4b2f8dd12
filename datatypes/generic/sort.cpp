// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/generic/sort.h"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <charconv>
#include <clocale>
#include <cmath>
#include <cstdlib>
#include <cstring>

#include "datatypes/core/sort_in_steps.h"
#include "protocol/base/number.h"

namespace keel::generic {

namespace {

// A weight as a number: what strtod reads up to a NUL, and nothing is 0. Refused: NaN, what is too large or too small, and
// a blank in front or hexadecimal digits, which older servers took (`logged`). A NUL follows the text.
std::optional<double> number_of(Bytes text, bool logged) {
    if (const auto integer = parse_integer(text)) return static_cast<double>(*integer);
    double value = 0;
    const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error == std::errc{} && stop == text.data() + text.size() && std::isnormal(value)) return value;
    const bool odd = !text.empty() && (std::isspace(static_cast<unsigned char>(text[0])) != 0 || is_hexadecimal(text));
    if (odd && !logged) return std::nullopt;
    char* end = nullptr;
    errno = 0;
    value = std::strtod(text.data(), &end);
    const bool is_out_of_range = errno == ERANGE && std::fpclassify(value) != FP_SUBNORMAL;
    if (*end != '\0' || is_out_of_range || std::isnan(value)) return std::nullopt;
    return value;
}

// Whether strcoll compares bytes, as strcmp does.
bool collates_by_bytes() {
    const Bytes locale = std::setlocale(LC_COLLATE, nullptr);
    return locale == "C" || locale == "POSIX" || locale == "C.UTF-8" || locale == "C.utf8";
}

struct ByNumber {
    bool descending;
    bool operator()(const Item& a, const Item& b) const {
        const Item& low = descending ? b : a;
        const Item& high = descending ? a : b;
        if (low.weight.number != high.weight.number) return low.weight.number < high.weight.number;
        return low.element->bytes() < high.element->bytes();
    }
};

struct ByText {
    bool descending;
    bool all_bytes;         // else up to a NUL
    bool ties_by_elements;  // else by position

    [[nodiscard]] int compare(const Text* a, const Text* b) const {
        if (a == nullptr || b == nullptr) return (a != nullptr ? 1 : 0) - (b != nullptr ? 1 : 0);
        return all_bytes ? a->bytes().compare(b->bytes()) : std::strcmp(a->c_str(), b->c_str());
    }
    bool operator()(const Item& a, const Item& b) const {
        if (const int order = compare(a.weight.text, b.weight.text); order != 0) return (order < 0) != descending;
        if (ties_by_elements) {
            if (const int order = a.element->bytes().compare(b.element->bytes()); order != 0) return order < 0;
        }
        return a.element->position() < b.element->position();
    }
};

}  // namespace

Window window_of(std::size_t total, std::int64_t offset, std::int64_t count) {
    const auto first = static_cast<std::size_t>(std::max<std::int64_t>(offset, 0));
    if (first >= total) return {};
    const std::size_t left = total - first;
    return {first, count < 0 ? left : std::min(left, static_cast<std::size_t>(count))};
}

Result<std::span<Item>> Sorting::run(Context& cx, const SortRequest& request, const ValueRef& value) {
    if (!request.by) {
        sort_by_elements(request, value, cx.args.logged()).finish();
        return sorted();
    }
    // A set has no order that is the same on every server: what is stored, or what a script goes by, is given one.
    const bool needs_order = value.type == Type::set && (request.destination || cx.caller->in_script);
    if (request.unordered && !needs_order) {
        take(value, window_of(type_ops(value.type).count(value), request.offset, request.count), request.descending);
        KEEL_TRY(texts_.meter().status());
        return std::span<Item>{items_};
    }
    gather(value);
    KEEL_TRY(texts_.meter().status());
    KEEL_TRY(request.alpha || request.unordered ? weigh_by_text(cx, request) : weigh_by_number(cx, request));
    put_in_order(request, value).finish();
    return sorted();
}

Steps Sorting::sort_by_elements(const SortRequest& request, ValueRef value, bool is_logged) {
    const TypeOps& ops = type_ops(value.type);
    const bool is_collated = request.alpha && !request.destination && !collates_by_bytes();
    const auto add_with_weight = [&](Bytes element, double) {
        add(element);
        Item& item = items_.back();
        if (request.alpha)
            item.weight.text = is_collated ? texts_.add_collated(*item.element) : item.element;
        else
            weigh(item, item.element->bytes(), is_logged);
        return true;
    };
    if (!reserve(ops.count(value))) co_return;
    for (Steps steps = ops.each_in_steps(value, add_with_weight); steps.step() && !texts_.meter().has_refused();)
        co_await kEndOfStep;
    KEEL_AWAIT(put_in_order(request, value));
}

Steps Sorting::put_in_order(const SortRequest& request, const ValueRef& value) {
    if (has_bad_weight_ || texts_.meter().has_refused()) return {};
    const std::span<Item> items{items_};
    const Window window = window_of(items.size(), request.offset, request.count);
    window_ = items.subspan(window.first, window.count);
    if (!request.alpha && !request.unordered)
        return sort_in_steps(items, window.first, window.count, ByNumber{request.descending});
    return sort_in_steps(items, window.first, window.count,
                         ByText{.descending = request.descending,
                                .all_bytes = request.destination.has_value(),
                                .ties_by_elements = value.type == Type::set && request.destination});
}

Result<std::span<Item>> Sorting::sorted() const {
    KEEL_TRY(texts_.meter().status());
    if (has_bad_weight_) return errors::kScoresNotDouble;
    return window_;
}

bool Sorting::reserve(std::size_t count) {
    if (!texts_.meter().add(count * sizeof(Item))) return false;
    items_.reserve(count);
    return true;
}

void Sorting::take(const ValueRef& value, Window window, bool descending) {
    if (window.count == 0 || !reserve(window.count)) return;
    const TypeOps& ops = type_ops(value.type);
    std::size_t skip = window.first;
    const auto visit = [&](Bytes element, double) {
        if (skip > 0) return --skip, true;
        add(element);
        return items_.size() < window.count;
    };
    if (ops.walk == nullptr) return ops.each(value, visit);
    ops.walk(value, std::exchange(skip, 0), descending, visit);
}

void Sorting::gather(const ValueRef& value) {
    const TypeOps& ops = type_ops(value.type);
    if (!reserve(ops.count(value))) return;
    ops.each(value, [this](Bytes element, double) {
        add(element);
        return true;
    });
}

void Sorting::weigh(Item& item, Bytes text, bool is_logged) {
    const auto number = number_of(text, is_logged);
    item.weight.number = number.value_or(0);
    has_bad_weight_ = has_bad_weight_ || !number;
}

Status Sorting::weigh_by_number(Context& cx, const SortRequest& request) {
    return look_up(cx, {&*request.by, 1}, items_, [&](Item& item, std::optional<Bytes> found) {
        item.weight.number = 0;
        if (found) weigh(item, scratch_.assign(*found), cx.args.logged());  // a NUL behind it
    });
}

Status Sorting::weigh_by_text(Context& cx, const SortRequest& request) {
    const bool plain = request.destination || collates_by_bytes();
    const auto comparable = [&](const Text* text) { return plain ? text : texts_.add_collated(*text); };
    if (request.unordered) {
        for (Item& item : items_) item.weight.text = comparable(item.element);
        return {};
    }
    KEEL_TRY(look_up(cx, {&*request.by, 1}, items_, [&](Item& item, std::optional<Bytes> found) {
        item.weight.text = found ? comparable(texts_.add(*found)) : nullptr;
    }));
    return {};
}

}  // namespace keel::generic
