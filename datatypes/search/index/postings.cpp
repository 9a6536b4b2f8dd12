// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/postings.h"

#include <cstring>

#include "protocol/base/check.h"

namespace keel::search {

namespace {

// std::partition_point without unpredictable branches.
template <typename T, typename IsBefore>
const T* bisect(const T* from, const T* end, IsBefore is_before) {
    if (from == end) return from;
    for (std::ptrdiff_t length = end - from; length > 1; length -= length / 2)
        from = is_before(from[length / 2]) ? from + length / 2 : from;
    return from + (is_before(*from) ? 1 : 0);
}

// The size classes of the allocator.
std::size_t quads_for(std::size_t entries) {
    const std::size_t quads = entries <= 2 ? 0 : (entries + 3) / 4;
    const std::size_t step = std::max<std::size_t>(std::bit_floor(quads) / 4, 1);
    return (quads + step - 1) & ~(step - 1);
}

bool fits_entry(DocId offset, unsigned shift) { return std::uint64_t{offset} << shift <= UINT32_MAX; }

}  // namespace

const std::uint32_t* Postings::Chunk::lower_bound(const std::uint32_t* from, DocId doc) const {
    const std::uint64_t bound = std::uint64_t{doc - first} << shift;
    if (end()[-1] < bound) return end();
    // Strides let the processor load the next cache lines ahead, which a binary search does not.
    constexpr std::ptrdiff_t kStride = 16;
    while (end() - from > kStride && from[kStride - 1] < bound) from += kStride;
    return bisect(from, from + std::min(kStride, end() - from), [bound](std::uint32_t entry) { return entry < bound; });
}

void Postings::Chunk::resize(std::size_t count, std::size_t& bytes) {
    const Chunk old = *this;
    size = static_cast<std::uint16_t>(count);
    const std::size_t wanted = quads_for(count);
    if (wanted <= quads && 4 * wanted >= 3 * std::size_t{quads}) return;
    quads = static_cast<std::uint8_t>(wanted);
    if (quads != 0) allocated = new std::uint32_t[4 * wanted];
    std::copy_n(old.begin(), std::min(old.size, size), edit());
    if (old.quads != 0) delete[] old.allocated;
    bytes += 4 * sizeof(std::uint32_t) * (wanted - old.quads);
}

Postings::~Postings() {
    for (const Chunk& chunk : chunks_) {
        if (chunk.quads != 0) delete[] chunk.allocated;
    }
}

std::size_t Postings::chunk_of(DocId doc) const {
    if (chunks_.back().first <= doc) return chunks_.size() - 1;
    const Chunk* const second = chunks_.begin() + 1;
    return static_cast<std::size_t>(
        bisect(second, chunks_.end(), [doc](const Chunk& chunk) { return chunk.first <= doc; }) - second);
}

bool Postings::is_sound(std::size_t at) const {
    const auto precedes = [](const Chunk& one, const Chunk& next) {
        return one.decode(one.end()[-1]) < next.decode(*next.begin());
    };
    const Chunk& chunk = chunks_[at];
    return chunk.size != 0 && chunk.decode(*chunk.begin()).doc == chunk.first &&
           (at == 0 || precedes(chunks_[at - 1], chunk)) &&
           (at + 1 == chunks_.size() || precedes(chunk, chunks_[at + 1]));
}

void Postings::insert_chunks(std::size_t at, std::span<const Occurrence> occurrences, std::size_t& bytes) {
    const std::size_t max_count = occurrences.size() > kMaxEntries ? kMaxEntries / 2 + 1 : kMaxEntries;
    while (!occurrences.empty()) {
        Chunk chunk;
        chunk.first = occurrences.front().doc;
        std::size_t count = 0;
        for (; count < std::min(max_count, occurrences.size()); ++count) {
            const auto shift =
                std::max(chunk.shift, static_cast<std::uint8_t>(std::bit_width(occurrences[count].place)));
            if (!fits_entry(occurrences[count].doc - chunk.first, shift)) break;
            chunk.shift = shift;
        }
        chunk.resize(count, bytes);
        std::ranges::transform(occurrences.first(count), chunk.edit(),
                               [&chunk](Occurrence one) { return (one.doc - chunk.first) << chunk.shift | one.place; });
        chunks_.insert(chunks_.begin() + at++, chunk);
        KEEL_DCHECK(is_sound(at - 1));  // invariant 1
        occurrences = occurrences.subspan(count);
    }
}

// Encodes `count` chunks again, which have at most kMaxEntries together. `added` may be null.
void Postings::rewrite(std::size_t at, std::size_t count, const Occurrence* added, std::size_t& bytes) {
    Occurrence all[kMaxEntries + 1];
    Occurrence* end = all;
    for (Chunk& chunk : std::span{chunks_}.subspan(at, count)) {
        for (const std::uint32_t entry : chunk) *end++ = chunk.decode(entry);
        chunk.resize(0, bytes);
    }
    if (added != nullptr) {
        Occurrence* const position = std::upper_bound(all, end, *added);
        std::copy_backward(position, end, end + 1);
        *position = *added;
        ++end;
    }
    chunks_.erase(chunks_.begin() + at, chunks_.begin() + at + count);
    insert_chunks(at, {all, end}, bytes);
}

bool Postings::add(Occurrence occurrence, std::size_t& bytes) {
    if (chunks_.empty() || occurrence.doc < chunks_.front().first) {
        rewrite(0, chunks_.empty() ? 0 : 1, &occurrence, bytes);
        return true;
    }
    const std::size_t at = chunk_of(occurrence.doc);
    Chunk& chunk = chunks_[at];
    const std::size_t size = chunk.size;
    const auto position =
        static_cast<std::size_t>(chunk.lower_bound(chunk.begin(), occurrence.doc + 1) - chunk.begin());
    const Occurrence previous = chunk.decode(chunk.begin()[position - 1]);
    if (previous == occurrence) return false;
    const DocId offset = occurrence.doc - chunk.first;
    if (position == kMaxEntries) {
        insert_chunks(at + 1, {&occurrence, 1}, bytes);
    } else if (size == kMaxEntries || occurrence.place >> chunk.shift != 0 || !fits_entry(offset, chunk.shift)) {
        rewrite(at, 1, &occurrence, bytes);
    } else {
        chunk.resize(size + 1, bytes);
        std::uint32_t* const entries = chunk.edit();
        std::copy_backward(entries + position, entries + size, entries + size + 1);
        entries[position] = offset << chunk.shift | occurrence.place;
        KEEL_DCHECK(previous < occurrence && is_sound(at));  // invariant 1
    }
    return previous.doc != occurrence.doc;
}

bool Postings::remove(DocId doc, std::size_t& bytes) {
    if (chunks_.empty() || doc < chunks_.front().first) return false;
    const std::size_t last = chunk_of(doc);
    std::size_t at = last + 1;
    bool has_removed = false;
    for (bool may_begin_earlier = true; may_begin_earlier && at > 0;) {
        Chunk& chunk = chunks_[--at];
        may_begin_earlier = chunk.first == doc;
        const std::uint32_t* const from = chunk.lower_bound(chunk.begin(), doc);
        const std::uint32_t* to = from;
        while (to != chunk.end() && chunk.decode(*to).doc == doc) ++to;
        if (to == from) break;
        has_removed = true;
        std::copy(to, chunk.end(), chunk.edit() + (from - chunk.begin()));
        chunk.resize(chunk.size - static_cast<std::size_t>(to - from), bytes);
        if (!may_begin_earlier || chunk.size == 0) continue;
        const DocId offset = *chunk.begin() >> chunk.shift;  // invariant 1
        chunk.first += offset;
        const std::uint32_t shifted = offset << chunk.shift;
        for (std::uint32_t& entry : std::span{chunk.edit(), chunk.size}) entry -= shifted;
    }
    Chunk* const end = chunks_.begin() + last + 1;
    chunks_.erase(std::remove_if(chunks_.begin() + at, end, [](const Chunk& chunk) { return chunk.size == 0; }), end);
    KEEL_DCHECK(at >= chunks_.size() || is_sound(at));                                           // invariant 1
    KEEL_DCHECK(at + 1 >= chunks_.size() || (is_sound(at + 1) && chunks_[at + 1].first > doc));  // invariant 2
    if (at + 1 < chunks_.size() && chunks_[at].size + chunks_[at + 1].size == kMaxEntries / 2)
        rewrite(at, 2, nullptr, bytes);
    if (chunks_.empty()) chunks_.clear();  // which frees the array
    return has_removed;
}

void Postings::Cursor::advance(DocId doc) {
    if (chunk_ + 1 != end_ && chunk_[1].first < doc) {
        chunk_ = bisect(chunk_ + 2, end_, [doc](const Chunk& chunk) { return chunk.first < doc; }) - 1;
        enter_chunk();
    }
    at_ = chunk_->lower_bound(at_, doc);
    if (at_ != chunk_->end()) {
        doc_ = chunk_->decode(*at_).doc;
        return;
    }
    ++chunk_;
    enter_chunk();
}

}  // namespace keel::search
