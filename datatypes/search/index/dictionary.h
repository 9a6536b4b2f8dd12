// SPDX-License-Identifier: BSD-3-Clause
//
// Dictionary: words or tags with their postings.
//
// Invariants:
//   1. A term exists while it has postings or references.
//   2. The terms with postings are in `ordered_`, if the dictionary is ordered.
#pragma once

#include <absl/container/btree_set.h>
#include <absl/functional/function_ref.h>

#include "datatypes/core/steps.h"
#include "datatypes/search/index/name_table.h"
#include "datatypes/search/index/postings.h"
#include "datatypes/search/text/pattern.h"

namespace keel::search {

using TermId = NameTable::Id;

struct Term {
    Postings postings;
    std::uint32_t documents = 0;
    std::uint32_t references = 0;
};

class Dictionary {
  public:
    // Only an ordered one can expand prefixes.
    explicit Dictionary(bool is_ordered = true) : is_ordered_(is_ordered) {}
    Dictionary(const Dictionary&) = delete;
    Dictionary& operator=(const Dictionary&) = delete;

    [[nodiscard]] const NameTable& names() const { return names_; }
    [[nodiscard]] const Term& operator[](TermId id) const { return terms_[id]; }
    // Null unless it has postings.
    [[nodiscard]] const Term* find(Bytes name) const;
    // Visits all terms with postings that match.
    Steps expand(const Pattern& pattern, absl::FunctionRef<void(TermId)> visit) const;
    // The ids of the terms with postings, in the order of their names.
    Steps list(std::vector<TermId>& ids) const;
    // The pairs of a term and a document.
    [[nodiscard]] std::size_t records() const { return records_; }
    [[nodiscard]] std::size_t memory() const;
    [[nodiscard]] std::size_t unused_bytes(std::size_t column_bytes = 0) const {
        return names_.unused_bytes(terms_.memory() + column_bytes);
    }

    // The caller must then post or retain it.
    TermId intern(Bytes name) { return names_.find_or_add(name); }
    // Returns true for the document's first occurrence of the term.
    bool post(TermId id, Occurrence occurrence);
    void unpost(TermId id, DocId doc);
    void retain(TermId id) { ++terms_.edit(id).references; }
    void release(TermId id);

  private:
    // With the first bytes of its name, which decide most comparisons without a cache miss.
    struct Ordered {
        std::uint32_t head;
        TermId id;
    };
    struct ByName {
        using is_transparent = void;
        const NameTable* names;

        bool operator()(Ordered a, Ordered b) const {
            return a.head != b.head ? a.head < b.head : names->name(a.id) < names->name(b.id);
        }
        bool operator()(Ordered a, Bytes b) const { return names->name(a.id) < b; }
        bool operator()(Bytes a, Ordered b) const { return a < names->name(b.id); }
    };

    [[nodiscard]] Ordered ordered(TermId id) const;

    NameTable names_;
    PagedColumn<Term> terms_;
    absl::btree_set<Ordered, ByName> ordered_{ByName{&names_}};
    std::size_t posting_bytes_ = 0;
    std::size_t records_ = 0;
    bool is_ordered_;
};

}  // namespace keel::search
