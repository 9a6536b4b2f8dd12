// SPDX-License-Identifier: BSD-3-Clause
//
// The FILTER expressions of a query. A series matches if it satisfies all of them.
//
//     name=value    name=(a,b)     has the label, with one of these values       name!=    has the label
//     name!=value   name!=(a,b)    lacks the label, or has another value         name=     lacks the label
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "datatypes/timeseries/series.h"

namespace keel::timeseries {

[[nodiscard]] std::optional<Bytes> find_label(const Series& series, Bytes name);

struct LabelMatcher {
    std::string name;
    std::vector<std::string> values{};  // sorted; empty stands for any value
    bool is_negated = false;

    // Whether the label index can list the series that satisfy it.
    [[nodiscard]] bool is_indexed() const { return !is_negated && !values.empty(); }
    [[nodiscard]] bool matches(const Series& series) const;
};

struct LabelFilter {
    std::vector<LabelMatcher> matchers;

    // At least one expression must be indexed.
    static Result<LabelFilter> parse(std::span<const Bytes> expressions);
    [[nodiscard]] bool matches(const Series& series) const;
};

// Splits at commas. Null if there are more than `max_items`.
[[nodiscard]] std::optional<std::vector<Bytes>> split_list(Bytes text, std::size_t max_items);

}  // namespace keel::timeseries
