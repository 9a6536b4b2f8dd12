// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/change_fields.h"

#include <algorithm>

namespace keel::connector {

ChangeFields::ChangeFields(const RowLayout& layout, bool is_hash)
    : layout_(layout), is_hash_(is_hash), changed_(layout.fields.size()), values_(layout.fields.size()) {
    for (std::size_t i = 0; i < layout.fields.size(); ++i) indexes_[layout.fields[i].name] = i;
}

Status ChangeFields::assign(const Change& change) {
    KEEL_TRY(key_.assign(change.key, layout_.id_types));
    if (is_hash_) return assign_hash(change);
    changed_[0] = true;
    values_[0] = change.is_delete() ? nullptr : change.values.data();
    return {};
}

bool ChangeFields::may_clear_unknown_column(const Change& change) const {
    if (!is_hash_ || change.is_delete()) return false;
    return change.kind == Change::Kind::replace ||
           std::ranges::any_of(change.changed, [this](Bytes name) { return !indexes_.contains(name); });
}

Status ChangeFields::assign_hash(const Change& change) {
    std::fill(changed_.begin(), changed_.end(), false);
    std::ranges::fill(values_, nullptr);
    const bool is_whole = change.kind == Change::Kind::replace;
    for (std::size_t at = 0; at + 1 < change.values.size(); at += 2) {
        const Bytes name = change.values[at];
        if (const auto found = indexes_.find(name); found != indexes_.end()) {
            values_[found->second] = &change.values[at + 1];
            changed_[found->second] = is_whole;
        } else if (is_whole || std::ranges::count(change.changed, name) > 0) {  // else from a column that was dropped
            return Error{fmt::format("the store has no column for the field '{}'", name.substr(0, 100))};
        }
    }
    ignores_field_ = false;
    for (const Bytes name : change.changed) {
        if (const auto found = indexes_.find(name); found != indexes_.end())
            changed_[found->second] = true;
        else
            ignores_field_ = true;
    }
    for (std::size_t i = 0; i < changed_.size(); ++i) {
        KEEL_TRY(check_key_field(i));
    }
    return {};
}

Status ChangeFields::check_key_field(std::size_t index) const {
    const Field& field = layout_.fields[index];
    if (!changed_[index] || !field.key_part) return {};
    if (values_[index] != nullptr ? *values_[index] == key_.get()[*field.key_part] : !layout_.table) return {};
    if (!layout_.table)
        return Error{"the field 'key' must equal the id; rename its column with AS in the load statement"};
    return Error{fmt::format("the field '{}' belongs to the key, and cannot be changed", field.name)};
}

}  // namespace keel::connector
