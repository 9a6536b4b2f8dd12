// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the top-level fields in the attributes of an element, without allocating. Attributes are stored unchecked, and as in
// Redis the fields before a syntax error count. That is why this is not the strict parser of the JSON type.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/bytes.h"

namespace keel::vector_set {

// The items of a JSON object or array.
class JsonItems {
  public:
    struct Item {
        Bytes name;   // without its quotes, but still escaped; empty in an array
        Bytes value;  // its JSON text; never empty
    };

    [[nodiscard]] static JsonItems of_object(Bytes text) { return {text, '{'}; }
    [[nodiscard]] static JsonItems of_array(Bytes text) { return {text, '['}; }

    // None at the end, and at a syntax error.
    [[nodiscard]] std::optional<Item> next();

  private:
    JsonItems(Bytes text, char opening) : rest_(text), separator_(opening), has_names_(opening == '{') {}

    bool accept(char wanted);
    Bytes take_value();

    Bytes rest_;
    char separator_;  // before the next item
    bool has_names_;
};

[[nodiscard]] Bytes without_leading_space(Bytes text);
// `text` starts with a quote. Returns the length including the closing one, or 0 if that is missing.
[[nodiscard]] std::size_t quoted_length(Bytes text);
// The content of a JSON string, which is given with its quotes.
[[nodiscard]] std::string unescape_json(Bytes quoted);

}  // namespace keel::vector_set
