// SPDX-License-Identifier: BSD-3-Clause
//
// Matcher: one operator of a query. It works on a window, which is a part of one page of document ids, as a bit mask.
//
//     seek(from) ─> filter(window, mask) ─> score(window, mask) and add_places(doc) ─> seek(later) ...
//
// Invariant: the windows of a matcher ascend. It may skip some.
#pragma once

#include <memory>
#include <vector>

#include "datatypes/search/index/column.h"

namespace keel::search {

struct Window {
    DocId page;  // its first id
    DocId first;
    DocId end;
};

// By offset in the page.
using Scores = std::array<double, kPageIds>;
// See Occurrence.
using Places = std::vector<std::uint32_t>;

class Matcher {
  public:
    virtual ~Matcher() = default;

    // No document from `from` up to the result matches. kNoDoc at the end.
    virtual DocId seek(DocId from) { return from; }
    // Removes the documents that do not match. The mask is not empty, and lies within the window.
    virtual void filter(const Window& window, Mask& mask) = 0;
    // Adds the scores of documents that the last filter() has kept.
    virtual void score(const Window& /*window*/, const Mask& /*mask*/, Scores& /*scores*/) {}
    // Appends where the words are in such a document, in any order.
    virtual void add_places(DocId /*doc*/, Places& /*places*/) {}
    // How far apart they are; at least 1.
    virtual double spread(DocId /*doc*/) { return 1; }

    std::size_t max_matches = kNoDoc;
    bool is_leaf = true;  // its seek() calls no other one
};

using MatcherPtr = std::unique_ptr<Matcher>;

}  // namespace keel::search
