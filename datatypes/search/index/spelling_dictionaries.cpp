// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/spelling_dictionaries.h"

#include "datatypes/search/index/contents.h"
#include "protocol/base/check.h"

namespace keel::search {

namespace {

// A node of the tree has seven slots and a header. About five are used.
std::size_t word_bytes(Bytes word) { return sizeof(std::string) * 3 / 2 + string_allocation_size(word); }

// Without its words: its node in the map, its reference count, and the root of its tree.
std::size_t word_list_bytes(Bytes name) {
    return map_node_size<SpellingDictionaries::ByName>() + 3 * sizeof(WordList) + string_allocation_size(name);
}

}  // namespace

std::shared_ptr<const WordList> SpellingDictionaries::find(const Database& db, Bytes name) const {
    const auto found = lists_.find({&db, std::string{name}});
    KEEL_DCHECK(found == lists_.end() || !found->second->words.empty());  // invariant 1
    return found == lists_.end() ? nullptr : found->second;
}

bool SpellingDictionaries::add(const Database& db, Bytes name, Bytes word) {
    std::shared_ptr<WordList>& list = lists_[{&db, std::string{name}}];
    if (list == nullptr) {
        bytes_ += word_list_bytes(name);
        list.reset(new WordList,
                   [&lazy_free = lazy_free_](WordList* old) { retire(lazy_free, std::unique_ptr<WordList>{old}); });
    }
    if (!list->words.emplace(word).second) return false;
    list->bytes += word_bytes(word);
    bytes_ += word_bytes(word);
    return true;
}

bool SpellingDictionaries::remove(const Database& db, Bytes name, Bytes word) {
    const auto found = lists_.find({&db, std::string{name}});
    if (found == lists_.end() || found->second->words.erase(word) == 0) return false;
    found->second->bytes -= word_bytes(word);
    bytes_ -= word_bytes(word);
    if (found->second->words.empty()) drop(db, name);
    return true;
}

void SpellingDictionaries::drop(const Database& db, Bytes name) {
    const auto dropped = lists_.extract({&db, std::string{name}});
    if (!dropped.empty()) bytes_ -= word_list_bytes(name) + dropped.mapped()->memory();
}

void SpellingDictionaries::drop_all(const Database& db) {
    for (auto at = lists_.lower_bound({&db, ""}); at != lists_.end() && at->first.first == &db; at = lists_.erase(at))
        bytes_ -= word_list_bytes(at->first.second) + at->second->memory();
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the frame outlives the call
Steps visit_words(std::shared_ptr<const WordList> list, std::function<std::size_t(Bytes)> visit) {
    StepMeter meter;
    for (auto at = list->words.begin(); at != list->words.end();) {
        const Bytes word = *at++;
        if (!meter.add(visit(word))) continue;
        const std::string last{word};
        co_await kEndOfStep;
        at = list->words.upper_bound(last);
    }
}

}  // namespace keel::search
