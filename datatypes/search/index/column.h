// SPDX-License-Identifier: BSD-3-Clause
//
// Values and bits by integer id, in pages of 1,024. Growth never stalls, and an unused page of values takes no memory.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <span>
#include <vector>

#include "datatypes/encodings/prefetch.h"

namespace keel::search {

using DocId = std::uint32_t;
inline constexpr DocId kNoDoc = UINT32_MAX;
inline constexpr std::uint32_t kPageIds = 1024;

template <typename T>
class PagedColumn {
  public:
    // Requires an earlier edit().
    [[nodiscard]] const T& operator[](std::uint32_t id) const { return pages_[id / kPageIds][id % kPageIds]; }
    // T{} if it was never edited.
    [[nodiscard]] T get(std::uint32_t id) const {
        const std::span<const T> values = page_of(id);
        return id % kPageIds < values.size() ? values[id % kPageIds] : T{};
    }
    // It may be short or empty.
    [[nodiscard]] std::span<const T> page_of(std::uint32_t id) const {
        return id / kPageIds < pages_.size() ? std::span<const T>{pages_[id / kPageIds]} : std::span<const T>{};
    }
    void prefetch(std::uint32_t id) const { keel::prefetch(page_of(id).data(), sizeof(T) * (id % kPageIds)); }
    // A new id may move the values of its page.
    T& edit(std::uint32_t id) {
        if (id % kPageIds >= page_of(id).size()) [[unlikely]]
            grow(id);
        return pages_[id / kPageIds][id % kPageIds];
    }
    [[nodiscard]] std::size_t memory() const { return sizeof(T) * size_; }

  private:
    [[gnu::noinline]] void grow(std::uint32_t id) {
        if (id / kPageIds >= pages_.size()) pages_.resize(id / kPageIds + 1);
        std::vector<T>& page = pages_[id / kPageIds];
        size_ -= page.size();
        page.resize(id < kPageIds ? std::bit_ceil(id + 1) : kPageIds);
        size_ += page.size();
    }

    std::vector<std::vector<T>> pages_;
    std::size_t size_ = 0;
};

// A bit for each id of one page.
struct Mask {
    static constexpr std::uint32_t kWords = kPageIds / 64;
    std::array<std::uint64_t, kWords> words{};

    [[nodiscard]] bool has(std::uint32_t id) const { return (words[id / 64 % kWords] >> id % 64 & 1) != 0; }
    void add(std::uint32_t id) { words[id / 64 % kWords] |= std::uint64_t{1} << id % 64; }
    void remove(std::uint32_t id) { words[id / 64 % kWords] &= ~(std::uint64_t{1} << id % 64); }

    void add(const Mask& other) {
        for (std::uint32_t i = 0; i < kWords; ++i) words[i] |= other.words[i];
    }
    void remove(const Mask& other) {
        for (std::uint32_t i = 0; i < kWords; ++i) words[i] &= ~other.words[i];
    }
    void keep(const Mask& other) {
        for (std::uint32_t i = 0; i < kWords; ++i) words[i] &= other.words[i];
    }

    [[nodiscard]] bool empty() const {
        std::uint64_t any = 0;
        for (const std::uint64_t word : words) any |= word;
        return any == 0;
    }
    [[nodiscard]] std::uint32_t count() const {
        int sum = 0;
        for (const std::uint64_t word : words) sum += std::popcount(word);
        return static_cast<std::uint32_t>(sum);
    }
    // A bit for each word that is not 0. It spares a sparse mask an unpredictable branch per word.
    [[nodiscard]] std::uint32_t used_words() const {
        std::uint32_t used = 0;
        for (std::uint32_t i = 0; i < kWords; ++i) used |= (words[i] != 0 ? 1U : 0U) << i;
        return used;
    }
    // With the offsets in the page, in ascending order.
    template <typename Visit>
    void each(Visit visit) const {
        for (std::uint32_t used = used_words(); used != 0; used &= used - 1) {
            const auto i = static_cast<std::uint32_t>(std::countr_zero(used));
            for (std::uint64_t word = words[i]; word != 0; word &= word - 1)
                visit(64 * i + static_cast<std::uint32_t>(std::countr_zero(word)));
        }
    }
    template <typename Test>
    void keep_if(Test test) {
        for (std::uint32_t used = used_words(); used != 0; used &= used - 1) {
            const auto i = static_cast<std::uint32_t>(std::countr_zero(used));
            std::uint64_t kept = 0;
            for (std::uint64_t word = words[i]; word != 0; word &= word - 1) {
                const auto bit = static_cast<std::uint32_t>(std::countr_zero(word));
                kept |= std::uint64_t{test(64 * i + bit)} << bit;
            }
            words[i] = kept;
        }
    }
};

class DocSet {
  public:
    [[nodiscard]] bool has(DocId doc) const { return page_of(doc).has(doc); }
    [[nodiscard]] const Mask& page_of(DocId doc) const {
        static constexpr Mask kEmpty;
        return doc / kPageIds < pages_.size() ? pages_[doc / kPageIds] : kEmpty;
    }
    // All members are below it.
    [[nodiscard]] DocId end() const { return static_cast<DocId>(pages_.size()) * kPageIds; }

    Mask& edit_page(DocId doc) {
        if (doc / kPageIds >= pages_.size()) pages_.resize(doc / kPageIds + 1);
        return pages_[doc / kPageIds];
    }
    void set(DocId doc, bool is_member) {
        if (is_member)
            edit_page(doc).add(doc);
        else if (doc < end())
            edit_page(doc).remove(doc);
    }

  private:
    std::vector<Mask> pages_;
};

}  // namespace keel::search
