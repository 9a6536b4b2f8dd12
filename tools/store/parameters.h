// SPDX-License-Identifier: BSD-3-Clause
//
// The values that a change gives to the parameters of a save or delete statement. $key is always the id. The others are
// $value for a string, and the names of the load statement's columns for a hash.
#pragma once

#include <map>

#include "tools/store/writer.h"

namespace keel::connector {

// A statement may change no row and still be right: a trigger or a view wrote in its place, or its condition skipped an
// existing row. So this rejection also needs the load statement to find nothing.
inline constexpr Bytes kNoRowSaved = "the save statement changed no row, and the row does not exist";
inline constexpr Bytes kNoRowDeleted = "the delete statement changed no row, and the row still exists";

class Parameters {
  public:
    using Names = std::vector<std::string>;
    using Values = std::span<const Bytes* const>;  // null for NULL

    // `names` are those of the statement's parameters, in order and with their $.
    [[nodiscard]] static Result<Parameters> of_save(const Names& names, const Names& columns, bool is_hash);
    [[nodiscard]] static Result<Parameters> of_delete(const Names& names);

    // Valid until the next call. An Error is the reason to reject the change.
    [[nodiscard]] Result<Values> values_of(const Change& change);
    [[nodiscard]] std::size_t key_index() const { return key_index_; }

  private:
    std::size_t key_index_ = 0;
    std::optional<std::size_t> value_index_;
    std::map<std::string, std::optional<std::size_t>, std::less<>> fields_;  // no index if it is not saved
    std::vector<const Bytes*> values_;
};

}  // namespace keel::connector
