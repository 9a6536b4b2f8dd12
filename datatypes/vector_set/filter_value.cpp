// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/vector_set/filter_value.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "datatypes/vector_set/json_fields.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/number.h"

namespace keel::vector_set {

namespace {

// Returns nothing if an item is invalid.
std::optional<bool> json_list_contains(Bytes json, const FilterValue& needle) {
    ValueStore store;
    bool is_found = false;
    for (JsonItems items = JsonItems::of_array(json); const auto item = items.next(); store.clear()) {
        const std::optional<FilterValue> value = store.item_from_json(item->value);
        if (!value) return std::nullopt;
        is_found = is_found || value->equals(needle);
    }
    return is_found;
}

}  // namespace

double FilterValue::to_number() const {
    return kind == Kind::string ? parse_double(without_leading_space(text)).value_or(0) : number;
}

bool FilterValue::is_true() const { return number != 0 || !text.empty() || kind == Kind::list; }

bool FilterValue::equals(const FilterValue& other) const {
    if (kind == Kind::null || other.kind == Kind::null) return kind == other.kind;
    return kind == Kind::string && other.kind == Kind::string ? text == other.text : to_number() == other.to_number();
}

bool FilterValue::contains(const FilterValue& needle) const {
    if (kind == Kind::list) return list != nullptr ? list->contains(needle) : json_list_contains(text, needle) == true;
    if (kind != Kind::string || needle.kind != Kind::string) return false;
    return memmem(text.data(), text.size(), needle.text.data(), needle.text.size()) != nullptr;  // in linear time
}

void ValueList::add(const FilterValue& item) {
    if (item.kind == FilterValue::Kind::string) {
        strings_.push_back(item.text);
        strings_as_numbers_.push_back(item.to_number());
    } else if (item.kind == FilterValue::Kind::null) {
        has_null_ = true;
    } else {
        numbers_.push_back(item.number);
    }
}

void ValueList::sort() {
    std::ranges::sort(strings_);
    std::ranges::sort(numbers_);
    std::ranges::sort(strings_as_numbers_);
}

bool ValueList::contains(const FilterValue& needle) const {
    if (needle.kind == FilterValue::Kind::null) return has_null_;
    if (std::isnan(needle.number)) return false;
    if (!numbers_.empty() && std::ranges::binary_search(numbers_, needle.to_number())) return true;
    return needle.kind == FilterValue::Kind::string ? std::ranges::binary_search(strings_, needle.text)
                                                    : std::ranges::binary_search(strings_as_numbers_, needle.number);
}

FilterValue ValueStore::keep_string(std::string text) {
    return {.kind = FilterValue::Kind::string, .text = strings_.emplace_back(std::move(text))};
}

FilterValue ValueStore::keep_list(ValueList list) {
    list.sort();
    return {.kind = FilterValue::Kind::list, .list = &lists_.emplace_back(std::move(list))};
}

std::optional<FilterValue> ValueStore::item_from_json(Bytes json) {
    switch (json.front()) {
        case '{': return std::nullopt;
        case 'n': return FilterValue{.kind = FilterValue::Kind::null};
        case 't': return FilterValue{.number = 1};
        case 'f':
        case '[': return FilterValue{.number = 0};
        case '"':
            if (json.find('\\') != Bytes::npos) return keep_string(unescape_json(json));
            return FilterValue{.kind = FilterValue::Kind::string, .text = json.substr(1, json.size() - 2)};
        default:
            const std::optional<double> number = parse_double(json);
            return number ? std::optional{FilterValue{.number = *number}} : std::nullopt;
    }
}

std::optional<FilterValue> ValueStore::from_json(Bytes json) {
    if (json.front() != '[') return item_from_json(json);
    // An item of two bytes can take 24, in vectors that grow by doubling. A long list is searched in its text instead.
    constexpr std::size_t kAlwaysSortedBytes = std::size_t{64} << 10;
    constexpr std::size_t kExpansion = 32;
    if (json.size() > kAlwaysSortedBytes && kExpansion * json.size() > allocatable_bytes()) {
        if (!json_list_contains(json, {}).has_value()) return std::nullopt;
        return FilterValue{.kind = FilterValue::Kind::list, .text = json};
    }
    ValueList list;
    for (JsonItems items = JsonItems::of_array(json); const auto item = items.next();) {
        const std::optional<FilterValue> value = item_from_json(item->value);
        if (!value) return std::nullopt;
        list.add(*value);
    }
    return keep_list(std::move(list));
}

void ValueStore::clear() {
    if (!strings_.empty()) strings_.clear();
    if (!lists_.empty()) lists_.clear();
}

}  // namespace keel::vector_set
