// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/label_filter.h"

#include <algorithm>

namespace keel::timeseries {

namespace {

constexpr ErrorText kBadFilter{"ERR TSDB: failed parsing labels"};
constexpr ErrorText kNoIndexedMatcher{"ERR TSDB: please provide at least one matcher"};
constexpr ErrorText kFilterTooLarge{"ERR TSDB: a filter has at most 256 expressions and 100000 listed values"};
constexpr std::size_t kMaxMatchers = 256;
constexpr std::size_t kMaxListedValues = 100000;

Result<LabelMatcher> parse_matcher(Bytes expression, std::size_t& values_left) {
    const std::size_t equals = expression.find('=');
    if (equals == Bytes::npos) return kBadFilter;
    Bytes name = expression.substr(0, equals);
    const Bytes value = expression.substr(equals + 1);
    const bool is_unequal = name.ends_with('!');
    if (is_unequal) name.remove_suffix(1);
    if (name.empty()) return kBadFilter;

    LabelMatcher matcher{.name = std::string{name}, .is_negated = is_unequal != value.empty()};
    if (value.starts_with('(')) {
        if (!value.ends_with(')')) return kBadFilter;
        auto values = split_list(value.substr(1, value.size() - 2), values_left);
        if (!values) return kFilterTooLarge;
        values_left -= values->size();
        std::ranges::sort(*values);
        matcher.values.assign(values->begin(), std::unique(values->begin(), values->end()));
    } else if (!value.empty()) {
        matcher.values.emplace_back(value);
    }
    return matcher;
}

}  // namespace

std::optional<std::vector<Bytes>> split_list(Bytes text, std::size_t max_items) {
    std::vector<Bytes> items;
    while (items.size() < max_items) {
        const std::size_t comma = text.find(',');
        items.push_back(text.substr(0, comma));
        if (comma == Bytes::npos) return items;
        text.remove_prefix(comma + 1);
    }
    return std::nullopt;
}

std::optional<Bytes> find_label(const Series& series, Bytes name) {
    for (const auto& label : series.labels()) {
        if (label.name == name) return label.value;
    }
    return std::nullopt;
}

// A series may have several labels of one name.
bool LabelMatcher::matches(const Series& series) const {
    for (const auto& label : series.labels()) {
        if (label.name == name && (values.empty() || std::binary_search(values.begin(), values.end(), label.value)))
            return !is_negated;
    }
    return is_negated;
}

Result<LabelFilter> LabelFilter::parse(std::span<const Bytes> expressions) {
    if (expressions.size() > kMaxMatchers) return kFilterTooLarge;
    LabelFilter filter;
    std::size_t values_left = kMaxListedValues;
    for (const Bytes expression : expressions) {
        KEEL_TRY(LabelMatcher matcher, parse_matcher(expression, values_left));
        filter.matchers.push_back(std::move(matcher));
    }
    if (std::ranges::none_of(filter.matchers, &LabelMatcher::is_indexed)) return kNoIndexedMatcher;
    return filter;
}

bool LabelFilter::matches(const Series& series) const {
    return std::ranges::all_of(matchers, [&series](const LabelMatcher& matcher) { return matcher.matches(series); });
}

}  // namespace keel::timeseries
