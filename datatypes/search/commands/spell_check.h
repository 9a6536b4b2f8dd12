// SPDX-License-Identifier: BSD-3-Clause
//
// SpellCheck: one run of FT.SPELLCHECK. A word is misspelled if no document has it. The score of a suggestion is the share
// of the documents that have it.
//
//     one server     count() ──────────────────────────────────> write_reply()
//     a cluster      count() ─> write_counts() ─> add_counts() ─> write_reply()
//                    `──── on each shard ────'    `──── on the coordinator ───'
//
// Only write_reply() reads the dictionaries.
#pragma once

#include <absl/container/btree_map.h>

#include "datatypes/search/execution/execution.h"
#include "datatypes/search/parsing/query.h"
#include "protocol/resp/reply.h"

namespace keel::search {

struct SpellingRequest {
    Query query;
    unsigned distance = 1;
    std::vector<std::shared_ptr<const WordList>> included;
    std::vector<std::shared_ptr<const WordList>> excluded;
};

class SpellCheck {
  public:
    SpellCheck(Execution& execution, const SpellingRequest& request);

    Steps count();
    // [documents, for each word: null if it is known, or {similar word: documents}]
    Steps write_counts(Reply& reply);
    Steps add_counts(Bytes encoded);
    Steps write_reply(Reply& reply);

  private:
    struct Word {
        Pattern pattern;
        const std::vector<FieldId>* fields;  // null: all
        bool is_known = false;
        absl::btree_map<std::string, std::uint64_t> suggestions{};  // with their documents
    };

    void add_words(const QueryNode& node);
    void suggest(Word& word, Bytes suggestion, std::uint64_t documents);
    [[nodiscard]] std::size_t match_cost(Bytes candidate) const;
    Steps count_documents(const Term& term, const Word& word, std::size_t& count);
    Steps find_similar(Word& word);
    Steps apply_dictionaries(Word& word);
    Steps write_suggestions(Word& word, Reply& reply);

    Execution& execution_;
    const SpellingRequest& request_;
    std::vector<Word> words_;  // in the order of the query
    std::uint64_t documents_ = 0;
    StepMeter meter_;
};

}  // namespace keel::search
