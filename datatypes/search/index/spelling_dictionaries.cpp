// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/spelling_dictionaries.h"

#include "datatypes/search/index/contents.h"
#include "protocol/base/check.h"

namespace keel::search {

std::shared_ptr<const WordList> SpellingDictionaries::find(const Database& db, Bytes name) const {
    const auto found = lists_.find({&db, std::string{name}});
    KEEL_DCHECK(found == lists_.end() || !found->second->words.empty());  // invariant 1
    return found == lists_.end() ? nullptr : found->second;
}

bool SpellingDictionaries::add(const Database& db, Bytes name, Bytes word) {
    std::shared_ptr<WordList>& list = lists_[{&db, std::string{name}}];
    if (list == nullptr)
        list.reset(new WordList,
                   [&lazy_free = lazy_free_](WordList* old) { retire(lazy_free, std::unique_ptr<WordList>{old}); });
    if (!list->words.emplace(word).second) return false;
    list->text_bytes += word.size();
    return true;
}

bool SpellingDictionaries::remove(const Database& db, Bytes name, Bytes word) {
    const auto found = lists_.find({&db, std::string{name}});
    if (found == lists_.end() || found->second->words.erase(word) == 0) return false;
    found->second->text_bytes -= word.size();
    if (found->second->words.empty()) drop(db, name);
    return true;
}

void SpellingDictionaries::drop_all(const Database& db) {
    std::erase_if(lists_, [&db](const auto& one) { return one.first.first == &db; });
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
