// SPDX-License-Identifier: BSD-3-Clause
//
// HIGHLIGHT: marks the words of a query in a returned field. It tokenizes the text again, so the index stores no offsets.
#pragma once

#include "datatypes/search/index/index.h"
#include "datatypes/search/parsing/request.h"

namespace keel::search {

class Highlighter {
  public:
    Highlighter(const Schema& schema, const Synonyms& synonyms, const SearchRequest& request);

    // The TEXT field with this name or path, if it is to be highlighted.
    [[nodiscard]] std::optional<FieldId> find_field(Bytes source) const;
    // Appends to `out`, and stops if that exceeds kMaxQueryBytes.
    Steps mark(std::string text, FieldId field, Language language, std::string& out) const;

  private:
    struct Operand {
        const QueryNode* node;
        std::string stem;  // empty if only the pattern matches
    };

    void add_operands(const QueryNode& node, Language language);
    [[nodiscard]] bool are_synonyms(Bytes a, Bytes b) const;
    [[nodiscard]] bool matches(Bytes word, FieldId field, Language language) const;

    const Definition& definition_;
    const Synonyms& synonyms_;
    const Highlighting& options_;
    std::vector<Operand> operands_;
};

}  // namespace keel::search
