// SPDX-License-Identifier: BSD-3-Clause
//
// DocumentSubset: the documents for which a shard answers, while it also has keys of other slots.
//
// If few keys are selected, or few are not, their slots are read in one step. Otherwise the key of each document is tested.
#pragma once

#include "datatypes/search/index/index.h"

namespace keel {
struct KeySelection;
}

namespace keel::search {

struct DocumentSubset {
    DocSet docs;
    std::size_t count = 0;
    double text_length = 0;
};

// The index must be frozen, and current in the first step.
Steps select_documents(const Index& index, const KeySelection& keys, DocumentSubset& out);

}  // namespace keel::search
