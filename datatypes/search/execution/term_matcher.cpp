// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/execution/term_matcher.h"

#include "protocol/base/check.h"

namespace keel::search {

// Returns the number of occurrences.
std::size_t TermMatcher::copy(const Term& term, float idf, FieldWeights fields) {
    const std::uint32_t first = copied_count_;
    Postings::Cursor{term.postings}.read_until(kNoDoc, [&](Occurrence one) {
        if (fields[one.place & (fields.size() - 1)] < 0) return;
        if (one.doc / kPageIds >= copies_.size()) copies_.resize(one.doc / kPageIds + 1);
        copies_[one.doc / kPageIds].push_back({one, idf, first});
        ++copied_count_;
    });
    return copied_count_ - first;
}

TermMatcher::Cost TermMatcher::add(const Term& term, double idf, FieldWeights fields, bool may_copy) {
    constexpr std::size_t kMaxSmallHeap = 64;
    constexpr std::size_t kMaxRareOccurrences = 128;
    constexpr std::size_t kMaxCopies = 4'000'000;
    constexpr std::size_t kOccurrenceNs = 8;
    max_matches += term.documents;
    const std::size_t occurrences = std::max<std::size_t>(term.documents, term.postings.estimated_size());
    if (may_copy && heap_.size() >= kMaxSmallHeap && occurrences <= kMaxRareOccurrences && copied_count_ < kMaxCopies)
        return {sizeof(Copied) * copy(term, static_cast<float>(idf), fields), 4 * kOccurrenceNs * occurrences};
    const auto id = static_cast<std::uint32_t>(heap_.size());
    const Source& source = sources_.edit(id) = {Postings::Cursor{term.postings}, fields, idf};
    heap_.push_back(std::uint64_t{source.cursor.doc()} << 32 | id);
    std::push_heap(heap_.begin(), heap_.end(), std::greater<>{});
    const auto levels = static_cast<std::size_t>(std::bit_width(id));
    return {sizeof(Source) + 2 * sizeof(std::uint64_t), (kOccurrenceNs + levels * levels) * occurrences};
}

// The first source has advanced to `doc`.
void TermMatcher::reorder_next(DocId doc) {
    const std::span heap{heap_};
    const std::uint64_t moved = std::uint64_t{doc} << 32 | static_cast<std::uint32_t>(heap.front());
    std::size_t at = 0;
    for (std::size_t child = 1; child < heap.size(); child = 2 * at + 1) {
        if (child + 1 < heap.size()) child += heap[child + 1] < heap[child] ? 1 : 0;
        if (moved < heap[child]) break;
        heap[std::exchange(at, child)] = heap[child];
    }
    heap[at] = moved;
}

bool TermMatcher::skip_to(DocId doc) {
    for (std::size_t i = 0; i < kMaxSkippedTerms && next_doc() < doc; ++i) {
        Postings::Cursor& cursor = next_source().cursor;
        cursor.seek(doc);
        reorder_next(cursor.doc());
    }
    return next_doc() >= doc;
}

DocId TermMatcher::seek(DocId from) { return skip_to(from) && from / kPageIds >= copies_.size() ? next_doc() : from; }

void TermMatcher::read(Source& source, DocId end, const Mask& wanted, Mask& matched) {
    const FieldWeights fields = source.fields;
    std::size_t count = found_count_;
    std::span room{found_};
    source.cursor.read_until(end, [&](Occurrence one) {
        if (count == room.size()) [[unlikely]] {
            // With the copies for positions. A window can have millions, if its documents repeat a word.
            constexpr std::size_t kBytesPerOccurrence = 4 * sizeof(Occurrence);
            if (count == found_.capacity()) execution_.charge(kBytesPerOccurrence * count);
            if (!execution_.status()) return;
            found_.resize(count < found_.capacity() ? found_.capacity() : std::max<std::size_t>(2 * count, 32));
            room = found_;
        }
        room[count] = one;
        count += std::size_t{wanted.has(one.doc)} & std::size_t{fields[one.place & (fields.size() - 1)] >= 0};
    });
    if (count == found_count_) return;
    const void* const norms = kind_ == Kind::tags ? nullptr : scoring_.norms(end - 1).data();
    for (const Occurrence one : room.first(count).subspan(found_count_)) {
        matched.add(one.doc);
        if (norms != nullptr) prefetch(norms, sizeof(TextIndex::Norms) * (one.doc % kPageIds));
    }
    runs_.push_back({fields, source.idf, found_count_ = count});
}

void TermMatcher::read_copies(DocId page, const Mask& wanted, Mask& matched) {
    std::optional<std::uint32_t> term;
    found_.resize(found_count_);
    // One document can have millions of the terms. The occurrences are copied once more for positions.
    const std::size_t copies = copies_[page / kPageIds].size();
    if (copies > most_read_copies_) {
        execution_.charge((copies - std::exchange(most_read_copies_, copies)) * (sizeof(Run) + 2 * sizeof(Occurrence)));
        if (!execution_.status()) return;
        runs_.reserve(runs_.size() + copies);
        found_.reserve(found_count_ + copies);
    }
    for (const Copied& one : copies_[page / kPageIds]) {
        if (!wanted.has(one.occurrence.doc)) continue;
        if (std::exchange(term, one.term) != one.term) runs_.push_back({sources_[0].fields, one.idf, 0});
        matched.add(one.occurrence.doc);
        found_.push_back(one.occurrence);
        runs_.back().end = ++found_count_;
    }
}

void TermMatcher::filter(const Window& window, Mask& mask) {
    const std::uint32_t used = mask.used_words();
    const auto low = static_cast<std::uint32_t>(std::countr_zero(used));
    const auto high = static_cast<std::uint32_t>(std::bit_width(used)) - 1;
    const DocId first = window.page + 64 * low + static_cast<DocId>(std::countr_zero(mask.words[low]));
    const DocId end = window.page + 64 * high + static_cast<DocId>(std::bit_width(mask.words[high]));
    KEEL_DCHECK(window.first <= first && first < end && end <= window.end);  // the invariant of Matcher
    found_count_ = 0;
    runs_.resize(0);
    merged_.clear();
    Mask matched;
    while (next_doc() < end && execution_.status()) {
        Source& source = next_source();
        source.cursor.seek(first);
        read(source, end, mask, matched);
        reorder_next(source.cursor.doc());
    }
    if (window.page / kPageIds < copies_.size()) read_copies(window.page, mask, matched);
    mask = execution_.status() ? matched : Mask{};
}

std::span<const Occurrence> TermMatcher::merged() {
    if (runs_.size() <= 1) return {found_.data(), found_count_};
    if (merged_.empty()) {
        merged_.assign(found_.data(), found_.data() + found_count_);
        std::ranges::sort(merged_);
        merged_.erase(std::unique(merged_.begin(), merged_.end()), merged_.end());
    }
    return merged_;
}

// Calls visit(offset, score without the idf) once per document.
template <typename Visit>
void TermMatcher::each_score(std::span<const Occurrence> run, FieldWeights fields, const Window& window,
                             Visit visit) const {
    const std::span<const TextIndex::Norms> norms = scoring_.norms(window.page);
    double frequency = 0;
    for (std::size_t i = 0; i < run.size(); ++i) {
        frequency += std::abs(fields[run[i].place & (fields.size() - 1)]);
        if (i + 1 < run.size() && run[i + 1].doc == run[i].doc) continue;
        const std::uint32_t at = run[i].doc % kPageIds;
        visit(at, scoring_.term_score(std::exchange(frequency, 0), norms, at));
    }
}

void TermMatcher::score_best_term(const Window& window, const Mask& mask, Scores& scores) {
    Scores best{};
    std::size_t from = 0;
    for (const Run& run : runs_) {
        each_score({found_.data() + std::exchange(from, run.end), found_.data() + run.end}, run.fields, window,
                   [&best](std::uint32_t at, double score) { best[at] = std::max(best[at], score); });
    }
    mask.each([&](std::uint32_t at) { scores[at] += weight_ * best[at]; });
}

void TermMatcher::score(const Window& window, const Mask& mask, Scores& scores) {
    const auto add_scores = [&](std::span<const Occurrence> run, FieldWeights fields, double idf) {
        each_score(run, fields, window, [&, factor = weight_ * idf](std::uint32_t at, double score) {
            if (mask.has(at)) scores[at] += factor * score;
        });
    };
    if (scoring_.scorer() == Scorer::dismax) return score_best_term(window, mask, scores);
    if (kind_ == Kind::words_as_one) return add_scores(merged(), sources_[0].fields, scoring_.idf(shared_documents));
    std::size_t from = 0;
    for (const Run& run : runs_)
        add_scores({found_.data() + std::exchange(from, run.end), found_.data() + run.end}, run.fields, run.idf);
}

void TermMatcher::add_places(DocId doc, Places& places) {
    if (kind_ == Kind::tags) return;
    const std::span<const Occurrence> all = merged();
    for (auto at = std::ranges::lower_bound(all, doc, {}, &Occurrence::doc); at != all.end() && at->doc == doc; ++at)
        places.push_back(at->place);
}

}  // namespace keel::search
