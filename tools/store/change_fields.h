// SPDX-License-Identifier: BSD-3-Clause
//
// A Change in the terms of a RowLayout: the parts of its key, and which fields get which values.
#pragma once

#include <map>

#include "tools/store/save_plan.h"

namespace keel::connector {

class ChangeFields {
  public:
    ChangeFields(const RowLayout& layout, bool is_hash);

    // `change` must stay valid. An Error is the reason to reject it.
    [[nodiscard]] Status assign(const Change& change);
    // Whether it would set a column to NULL that the table has gained since the layout was read.
    [[nodiscard]] bool may_clear_unknown_column(const Change& change) const;

    [[nodiscard]] const KeyParts& key() const { return key_; }
    [[nodiscard]] const FieldSet& changed() const { return changed_; }
    [[nodiscard]] bool is_hash() const { return is_hash_; }
    // A deleted field has no column.
    [[nodiscard]] bool ignores_field() const { return ignores_field_; }
    // Null for NULL. The value of a field that has not changed may be outdated.
    [[nodiscard]] const Bytes* value(std::size_t field) const { return values_[field]; }

  private:
    Status assign_hash(const Change& change);
    [[nodiscard]] Status check_key_field(std::size_t index) const;

    const RowLayout& layout_;
    bool is_hash_;
    bool ignores_field_ = false;
    std::map<std::string, std::size_t, std::less<>> indexes_;
    KeyParts key_;
    FieldSet changed_;
    std::vector<const Bytes*> values_;
};

}  // namespace keel::connector
