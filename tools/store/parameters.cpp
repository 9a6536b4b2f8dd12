// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/parameters.h"

#include <algorithm>

#include "protocol/base/check.h"

namespace keel::connector {

namespace {

std::optional<std::size_t> position_of(const Parameters::Names& names, Bytes name) {
    const auto found = std::ranges::find(names, name);
    return found == names.end() ? std::nullopt : std::optional{static_cast<std::size_t>(found - names.begin())};
}

}  // namespace

Result<Parameters> Parameters::of_save(const Names& names, const Names& columns, bool is_hash) {
    const auto key_index = position_of(names, "$key");
    if (!key_index) return Error{"the statement must use $key"};
    Parameters parameters;
    parameters.key_index_ = *key_index;
    parameters.values_.resize(names.size());
    if (!is_hash) {
        parameters.value_index_ = position_of(names, "$value");
        if (parameters.value_index_ && names.size() == 2) return parameters;
        return Error{"a string is saved with the parameters $key and $value; for fields, set 'type hash' in keel.conf"};
    }
    for (const std::string& column : columns) parameters.fields_[column] = position_of(names, "$" + column);
    // A field that is never loaded would be overwritten with NULL by each write to another field.
    for (const std::string& name : names) {
        if (name != "$key" && !(name.starts_with('$') && parameters.fields_.contains(name.substr(1))))
            return Error{fmt::format("the parameter {} is not $key, or $ and a column of the load statement", name)};
    }
    return parameters;
}

Result<Parameters> Parameters::of_delete(const Names& names) {
    if (names != Names{"$key"}) return Error{"$key is the only parameter of a delete statement"};
    return of_save(names, {}, true);
}

Result<Parameters::Values> Parameters::values_of(const Change& change) {
    KEEL_CHECK(key_index_ < values_.size() && !(value_index_ && change.is_delete()));
    std::ranges::fill(values_, nullptr);
    values_[key_index_] = &change.key;
    if (value_index_) values_[*value_index_] = change.values.data();
    const std::span<const Bytes> pairs = change.values;
    for (std::size_t at = 0; at + 1 < pairs.size(); at += 2) {
        const auto field = fields_.find(pairs[at]);
        if (field == fields_.end())
            return Error{fmt::format("the store has no column for the field '{}'", pairs[at].substr(0, 100))};
        const std::optional<std::size_t> index = field->second;
        if (index == key_index_ && pairs[at + 1] != change.key)
            return Error{"the field 'key' must equal the id; rename its column with AS in the load statement"};
        if (index) values_[*index] = &pairs[at + 1];
    }
    return Values{values_};
}

}  // namespace keel::connector
