// SPDX-License-Identifier: BSD-3-Clause
//
// Postings: the sorted occurrences of one word or tag. They change in place, so there is no garbage to collect.
//
//     chunk    | first document | shift | up to 256 entries |          two entries need no allocation
//     entry    (document - first document) << shift | place            32 bits
//
// Invariants:
//   1. No chunk is empty, and its first entry is of its first document.
//   2. The occurrences of a document can span several chunks.
#pragma once

#include <absl/container/inlined_vector.h>

#include "datatypes/search/index/column.h"

namespace keel::search {

struct Occurrence {
    DocId doc;
    std::uint32_t place;  // below 2^31: the position and field of a word; 0 for a tag

    auto operator<=>(const Occurrence&) const = default;
};

class Postings {
  public:
    class Cursor;

    Postings() = default;
    Postings(Postings&& other) noexcept { chunks_.swap(other.chunks_); }
    ~Postings();

    [[nodiscard]] std::size_t estimated_size() const {
        return chunks_.empty() ? 0 : (chunks_.size() - 1) * kMaxEntries * 3 / 4 + chunks_.back().size;
    }

    // A document's places must be added in ascending order. Returns true for its first. `bytes` follows the allocations.
    bool add(Occurrence occurrence, std::size_t& bytes);
    // Returns false if the document had no occurrence.
    bool remove(DocId doc, std::size_t& bytes);

  private:
    static constexpr std::size_t kMaxEntries = 256;

    struct Chunk {
        union {
            std::uint32_t* allocated;
            std::uint32_t embedded[2] = {};
        };
        DocId first = 0;
        std::uint16_t size = 0;
        std::uint8_t shift = 0;
        std::uint8_t quads = 0;  // the allocated capacity, in fours

        [[nodiscard]] const std::uint32_t* begin() const { return quads == 0 ? embedded : allocated; }
        [[nodiscard]] const std::uint32_t* end() const { return begin() + size; }
        [[nodiscard]] std::uint32_t* edit() { return quads == 0 ? embedded : allocated; }
        [[nodiscard]] Occurrence decode(std::uint32_t entry) const {
            return {first + (entry >> shift), entry & ((1U << shift) - 1)};
        }
        // The first entry of `doc` or a later document. `doc` is at least `first`.
        [[nodiscard]] const std::uint32_t* lower_bound(const std::uint32_t* from, DocId doc) const;
        void resize(std::size_t count, std::size_t& bytes);
    };

    // The last one that begins at or before `doc`, or else the first.
    [[nodiscard]] std::size_t chunk_of(DocId doc) const;
    // Whether the chunk has invariant 1, and is in order with its neighbors.
    [[nodiscard]] bool is_sound(std::size_t at) const;
    void insert_chunks(std::size_t at, std::span<const Occurrence> occurrences, std::size_t& bytes);
    void rewrite(std::size_t at, std::size_t count, const Occurrence* added, std::size_t& bytes);

    absl::InlinedVector<Chunk, 1> chunks_;
};

// Valid until the postings change or move.
class Postings::Cursor {
  public:
    Cursor() = default;
    explicit Cursor(const Postings& postings) : chunk_(postings.chunks_.begin()), end_(postings.chunks_.end()) {
        enter_chunk();
    }

    // kNoDoc at the end.
    [[nodiscard]] DocId doc() const { return doc_; }
    // Only forward.
    void seek(DocId doc) {
        if (doc_ < doc) advance(doc);
    }
    // Visits and passes the occurrences in the documents before `end`.
    template <typename Visit>
    void read_until(DocId end, Visit visit) {
        for (; doc_ < end; ++chunk_, enter_chunk()) {
            const Chunk chunk = *chunk_;
            for (const std::uint32_t *at = at_, *const stop = chunk_->end(); at != stop; ++at) {
                const Occurrence occurrence = chunk.decode(*at);
                if (occurrence.doc >= end) {
                    at_ = at;
                    doc_ = occurrence.doc;
                    return;
                }
                visit(occurrence);
            }
        }
    }

  private:
    void enter_chunk() {
        doc_ = chunk_ == end_ ? kNoDoc : chunk_->first;
        if (chunk_ == end_) return;
        at_ = chunk_->begin();
        if (chunk_ + 1 != end_) prefetch_between(chunk_[1].begin(), chunk_[1].end());
    }
    void advance(DocId doc);

    const Chunk* chunk_ = nullptr;
    const Chunk* end_ = nullptr;
    const std::uint32_t* at_ = nullptr;
    DocId doc_ = kNoDoc;
};

}  // namespace keel::search
