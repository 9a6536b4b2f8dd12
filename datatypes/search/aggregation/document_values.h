// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the inputs of an aggregation from a hash or a JSON value.
//
// Invariant: where IndexSource can read an input from a column instead, both give the same value.
#pragma once

#include "datatypes/search/aggregation/source.h"
#include "datatypes/search/index/schema.h"

namespace keel::search::aggregation {

class DocumentValues {
  public:
    DocumentValues(const Schema& schema, int dialect) : schema_(schema), shows_all_matches_(dialect >= 3) {}

    // For a field, a path or the whole document.
    Value read(const Input& input, const Document& document);

  private:
    const FieldPath& path_of(const Input& input);
    Value read_text(const Input& input, const Document& document);
    Value read_json(const Input& input, const Document& document);
    Value read_whole(const Input& input, const Document& document);

    const Schema& schema_;
    bool shows_all_matches_;
    std::map<ColumnId, FieldPath> paths_;
    std::string scratch_;
};

}  // namespace keel::search::aggregation
