// SPDX-License-Identifier: BSD-3-Clause
//
// The values of a FILTER expression, with the conversions of Redis. Two strings are compared as strings, null equals only
// null, and everything else is compared as numbers. A list, and a string that is no number, count as 0.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::vector_set {

class ValueList;

// It refers to text and lists that a ValueStore or the caller owns.
struct FilterValue {
    enum class Kind : std::uint8_t { number, string, list, null };

    Kind kind = Kind::number;
    double number = 0;
    Bytes text{};
    const ValueList* list = nullptr;  // null for a list that is only the JSON in `text`

    [[nodiscard]] double to_number() const;
    [[nodiscard]] bool is_true() const;
    [[nodiscard]] bool equals(const FilterValue& other) const;
    // As an item of a list, or as a substring.
    [[nodiscard]] bool contains(const FilterValue& needle) const;
};

// Sorted, so that a long list of ids costs little for each element.
class ValueList {
  public:
    void add(const FilterValue& item);
    // Call it after the last add().
    void sort();
    [[nodiscard]] bool contains(const FilterValue& needle) const;

  private:
    std::vector<Bytes> strings_;
    std::vector<double> numbers_;
    std::vector<double> strings_as_numbers_;
    bool has_null_ = false;
};

class ValueStore {
  public:
    [[nodiscard]] FilterValue keep_string(std::string text);
    [[nodiscard]] FilterValue keep_list(ValueList list);
    // None for an object, a list of objects, and a malformed number. `json` must outlive the result.
    [[nodiscard]] std::optional<FilterValue> from_json(Bytes json);
    // The same for an item of a list.
    [[nodiscard]] std::optional<FilterValue> item_from_json(Bytes json);
    void clear();

  private:
    std::deque<std::string> strings_;
    std::deque<ValueList> lists_;
};

}  // namespace keel::vector_set
