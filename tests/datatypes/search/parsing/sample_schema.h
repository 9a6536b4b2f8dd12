// SPDX-License-Identifier: BSD-3-Clause
//
// An index with each type of field, for the tests and fuzz targets of the parsers.
#pragma once

#include <vector>

#include "datatypes/search/parsing/definition.h"

namespace keel::search {

inline std::vector<Bytes> split_arguments(Bytes text, char separator = ' ') {
    std::vector<Bytes> arguments;
    for (std::size_t start = 0; start < text.size(); start += arguments.back().size() + 1) {
        arguments.push_back(text.substr(start, text.find(separator, start) - start));
    }
    return arguments;
}

inline const Definition& sample_schema() {
    static const auto request = parse_create(split_arguments(
        "i SCHEMA t TEXT u TEXT INDEXEMPTY off TEXT NOINDEX g TAG INDEXEMPTY INDEXMISSING c TAG CASESENSITIVE "
        "n NUMERIC at GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 plane GEOSHAPE FLAT globe GEOSHAPE"));
    return request->definition;
}

}  // namespace keel::search
