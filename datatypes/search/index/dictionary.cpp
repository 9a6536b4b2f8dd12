// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/dictionary.h"

#include "protocol/base/check.h"

namespace keel::search {

const Term* Dictionary::find(Bytes name) const {
    const std::optional<TermId> id = names_.find(name);
    return id && terms_[*id].documents != 0 ? &terms_[*id] : nullptr;
}

Steps Dictionary::expand(const Pattern& pattern, absl::FunctionRef<void(TermId)> visit) const {
    StepMeter meter;
    const auto test = [&](TermId id) {
        const bool is_match = pattern.matches(names_.name(id)) && terms_[id].documents != 0;
        if (is_match) visit(id);
        return meter.add(names_.name(id).size() + (is_match ? 16 * std::min(terms_[id].documents, 128U) : 0));
    };
    const Bytes prefix = pattern.fixed_prefix();
    if (prefix.empty()) {
        for (TermId id = 0; id < names_.end(); ++id) {
            if (test(id)) co_await kEndOfStep;
        }
        co_return;
    }
    KEEL_DCHECK(is_ordered_);  // invariant 2
    for (auto at = ordered_.lower_bound(prefix); at != ordered_.end() && names_.name(at->id).starts_with(prefix);
         ++at) {
        KEEL_DCHECK(terms_[at->id].documents != 0);  // invariant 2
        if (test(at->id)) co_await kEndOfStep;
    }
}

Steps Dictionary::list(std::vector<TermId>& ids) const {
    StepMeter meter;
    ids.reserve(ordered_.size());
    for (const Ordered one : ordered_) {
        ids.push_back(one.id);
        if (meter.add(0)) co_await kEndOfStep;
    }
}

std::size_t Dictionary::memory() const {
    return names_.memory() + terms_.memory() + ordered_.size() * sizeof(Ordered) * 4 / 3 + posting_bytes_;
}

Dictionary::Ordered Dictionary::ordered(TermId id) const {
    const Bytes name = names_.name(id);
    std::uint32_t head = 0;
    for (std::size_t i = 0; i < sizeof(head); ++i)
        head = head << 8 | (i < name.size() ? load<std::uint8_t>(&name[i]) : 0U);
    return {head, id};
}

bool Dictionary::post(TermId id, Occurrence occurrence) {
    Term& term = terms_.edit(id);
    KEEL_DCHECK(term.documents != 0 || names_.find(names_.name(id)) == id);  // invariant 1
    if (!term.postings.add(occurrence, posting_bytes_)) return false;
    ++records_;
    if (++term.documents == 1 && is_ordered_) ordered_.insert(ordered(id));
    return true;
}

void Dictionary::unpost(TermId id, DocId doc) {
    Term& term = terms_.edit(id);
    if (!term.postings.remove(doc, posting_bytes_)) return;
    --records_;
    KEEL_DCHECK((term.documents == 1) == (term.postings.estimated_size() == 0));  // invariant 1
    if (--term.documents != 0) return;
    KEEL_DCHECK(ordered_.contains(ordered(id)) == is_ordered_);  // invariant 2
    if (is_ordered_) ordered_.erase(ordered(id));
    if (term.references == 0) names_.remove(id);
}

void Dictionary::release(TermId id) {
    Term& term = terms_.edit(id);
    KEEL_DCHECK(term.references != 0);  // invariant 1
    if (--term.references == 0 && term.documents == 0) names_.remove(id);
}

}  // namespace keel::search
