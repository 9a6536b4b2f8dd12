// SPDX-License-Identifier: BSD-3-Clause
//
// TableCore: all of Table that need not know what an item is: the directory, and how segments grow, split and
// merge. The story, with the drawing, is at the head of table.h.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>
#include <vector>

#include "datatypes/encodings/prefetch.h"
#include "datatypes/encodings/table_line.h"
#include "protocol/base/random.h"

namespace keel::table {

class TableCore {
  public:
    // Bits of a hash by which items can be kept together: see Table::each_alike.
    static constexpr unsigned kAlikeFrom = 32;
    static constexpr unsigned kAlikeBits = 14;

    TableCore() noexcept = default;
    TableCore(TableCore&& other) noexcept { swap(other); }
    TableCore& operator=(TableCore&& other) noexcept {
        TableCore taken{std::move(other)};
        swap(taken);
        return *this;
    }
    ~TableCore() { clear_structure(); }

    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
    [[nodiscard]] std::uint64_t segments() const noexcept { return std::uint64_t{mask_} + 1 + split_; }

    // Every segment is selected by this many low bits of the hash, or by one more.
    [[nodiscard]] unsigned level() const noexcept { return level_; }
    // Tables with the same order understand each other's scan cursors.
    [[nodiscard]] std::uint64_t order() const noexcept { return spread_; }

    // A partition of the hashes that splits and merges do not affect: 2^level buckets for a fixed `level`, and 256 marks
    // within each. It changes only when the table becomes empty.
    [[nodiscard]] std::uint32_t bucket_of(std::uint64_t hash, unsigned level) const noexcept {
        return static_cast<std::uint32_t>(spread(hash) & ((std::uint64_t{1} << level) - 1));
    }
    [[nodiscard]] std::uint8_t mark_in_bucket(std::uint64_t hash) const noexcept { return mark_of(spread(hash)); }

    // Bytes the table takes: lines and directory, not the items and not sizeof the table. Lines that lie idle
    // between segments are no table's: line_heap() counts them. O(1).
    [[nodiscard]] std::size_t memory_bytes() const noexcept;
    // Items over slots, 0..1.
    [[nodiscard]] double fill() const noexcept;

    // Gives an empty table the segments and lines that items with these hashes need, so that inserting them moves no
    // item. The caller inserts them next. O(hashes) in all.
    class Presizer {
      public:
        Presizer(TableCore& table, std::span<const std::uint64_t> hashes);
        // Some microseconds of the work. False: it is done.
        bool step();

      private:
        TableCore& table_;
        std::span<const std::uint64_t> hashes_;  // not counted yet
        std::vector<std::uint8_t> counts_;       // by segment
        std::uint32_t sized_segments_ = 0;
    };

    // Makes an empty table refer to the items of another, with the same order(), a few segments at a time. The cursor
    // begins at 0, and is 0 again at the end. Until then, the table may only be destroyed.
    [[nodiscard]] std::uint64_t copy_part(const TableCore& from, std::uint64_t cursor);

    // Forgets every item (they stay as they are: their owner ends them) and frees all memory. O(segments).
    void clear_structure() noexcept;

    // While on: no merging, no shrinking, and splitting only at twice the usual load. For the time in which a
    // forked child shares the memory. What was put off is made up for step by step later.
    void pause_resize(bool on) noexcept { paused_ = on; }
    [[nodiscard]] bool resize_paused() const noexcept { return paused_; }

    // Items whose hashes agree in those bits lie together from now on. Only while the table is empty.
    void keep_alike_together() noexcept { spread_ = 1; }

    // True while a split or merge is outstanding. Inserts and erases do one such step each; an idle caller may
    // do more of them through Table::step().
    [[nodiscard]] bool needs_step() const noexcept { return wants_split() || wants_merge(); }

    // A lookup in three steps, each of which reads only what the step before has prefetched. Take each step for many
    // keys before the next, and do not change the table meanwhile.
    class Probe {
      public:
        Probe() = default;
        [[gnu::always_inline]] Probe(const TableCore& table, std::uint64_t hash) noexcept {
            hash = table.spread(hash);
            const Where at = table.where(hash);
            word_ = table.word_at(at.index);
            tag_ = static_cast<std::uint16_t>(tag_of(hash, at.level));
            mark_ = mark_of(hash);
            prefetch(word_);
        }
        // One item in ten lies behind its home line, so the next line is prefetched too.
        void prefetch_lines() noexcept {
            const Segment segment{*word_};
            home_ = segment.at() + home_line(mark_, segment.lines());
            prefetch(home_);
            prefetch(home_, sizeof(Line));
        }
        // The first item whose mark and tag agree, without reading it: almost always the key's. Null: the key is
        // absent.
        [[nodiscard, gnu::always_inline]] void* candidate() const noexcept {
            if (home_ == nullptr) return nullptr;  // an empty segment
            if (void* const item = candidate_in(*home_)) [[likely]]
                return item;
            return home_->spill() == 0 ? nullptr : spilled_candidate();
        }

      private:
        [[nodiscard, gnu::always_inline]] void* candidate_in(const Line& line) const noexcept {
            for (unsigned bits = line.match(mark_); bits != 0; bits &= bits - 1) {
                const std::uint64_t slot = line.slots[static_cast<unsigned>(std::countr_zero(bits))];
                if (slot >> kTagShift == tag_) [[likely]]
                    return item_of(slot);
            }
            return nullptr;
        }
        [[nodiscard]] void* spilled_candidate() const noexcept;

        const std::uint64_t* word_;
        const Line* home_;
        std::uint16_t tag_;
        std::uint8_t mark_;
    };

  protected:
    using Rehash = std::uint64_t (*)(const void* item);
    void set_order(std::uint64_t order) noexcept { spread_ = order | 1; }  // only while empty

    // A table's own use of a hash: an item's place in one table says nothing of its place in another, nor in this one
    // after it was empty. Without that, filling a table in the order in which another was walked (a SCAN whose keys go
    // elsewhere, SUNIONSTORE of one set) would fill one segment after the other, long before its turn to split. The upper
    // half of the product names the segment: the lower half would not do, as it comes from that of the hash alone.
    [[nodiscard]] std::uint64_t spread(std::uint64_t hash) const noexcept {
        return std::rotl(hash * spread_, 64 - kAlikeFrom);
    }

    // From here on a hash is one that went through spread(), but for insert_item and erase_slot.
    struct Where {
        std::uint32_t index;  // of the segment
        unsigned level;       // how many low bits of the hash name it
    };
    [[nodiscard]] Where where(std::uint64_t hash) const noexcept {
        const std::uint32_t low = static_cast<std::uint32_t>(hash) & mask_;
        const bool deeper = low < split_;
        return {deeper ? static_cast<std::uint32_t>(hash) & (mask_ * 2 + 1) : low, level_ + unsigned{deeper}};
    }
    // The tag of an item in a segment named by `level` bits: 16 bits of the hash from the byte that holds the
    // next deciding bit on.
    [[nodiscard]] static std::uint64_t tag_of(std::uint64_t hash, unsigned level) noexcept {
        return hash >> (level & ~7U) & 0xffff;
    }

    [[nodiscard]] const std::uint64_t* word_at(std::uint32_t index) const noexcept {
        if (level_ >= kChunkLevel) return &directory_.chunks[index >> kChunkLevel][index & (kChunkWords - 1)];
        return level_ == 0 ? &directory_.only : &directory_.words[index];
    }
    [[nodiscard]] std::uint64_t* word_at(std::uint32_t index) noexcept {
        return const_cast<std::uint64_t*>(std::as_const(*this).word_at(index));
    }
    [[nodiscard]] Segment segment_at(std::uint32_t index) const noexcept { return {*word_at(index)}; }

    void insert_item(const void* item, std::uint64_t hash, Rehash rehash);
    void erase_slot(std::uint64_t hash, Line* line, unsigned slot) noexcept;
    void split_or_merge(Rehash rehash);
    Segment compact_lines(std::uint32_t index);

    // A slot drawn evenly from all, 0 when empty. Expected O(1).
    [[nodiscard]] std::uint64_t random_slot(Random& random) const noexcept;

    // Where a scan goes on: home lines of marks from `mark` on, of the segment.
    struct ScanPoint {
        Where at;
        unsigned mark;
    };
    [[nodiscard]] ScanPoint scan_point(std::uint64_t cursor) const noexcept;
    [[nodiscard]] static std::uint64_t cursor_inside(Where at, unsigned mark) noexcept;
    [[nodiscard]] static std::uint64_t cursor_behind(Where at) noexcept;

  private:
    static constexpr unsigned kChunkLevel = 12;
    static constexpr std::uint32_t kChunkWords = 1U << kChunkLevel;
    static constexpr std::uint64_t kSplitAbove = 64;  // mean items of a segment
    static constexpr std::uint64_t kSplitAbovePaused = 128;
    static constexpr std::uint64_t kMergeBelow = 24;
    // Erasing in the order of a walk leaves a few segments with all the items. What would be fuller than this is not
    // merged: the directory waits until they are fewer.
    static constexpr unsigned kMostMerged = 1024;

    // By level: 0 is one segment, its word right here; below kChunkLevel one array whose capacity is the power
    // of two that fits; else chunks, and an array of pointers to them, likewise.
    union Directory {
        std::uint64_t only;
        std::uint64_t* words;
        std::uint64_t** chunks;
    };

    [[nodiscard]] bool wants_split() const noexcept {
        return size_ > segments() * (paused_ ? kSplitAbovePaused : kSplitAbove);
    }
    [[nodiscard]] bool wants_merge() const noexcept {
        return size_ < segments() * kMergeBelow && level_ > 0 && !paused_ && may_merge();
    }
    [[nodiscard]] bool may_merge() const noexcept;
    [[nodiscard]] static std::uint64_t next_spread() noexcept;
    void renew_spread() noexcept {
        if (spread_ != 1) spread_ = next_spread();
    }
    void swap(TableCore& other) noexcept;
    Segment refit(Segment old, unsigned capacity);
    Segment new_segment(unsigned count);
    void drop_lines(Segment segment) noexcept;
    void split(Rehash rehash);
    void merge();
    void grow_directory();
    void shrink_directory();

    std::uint64_t spread_ = next_spread();  // odd; 1: keep_alike_together()
    std::uint64_t size_ = 0;
    Directory directory_{.only = 0};
    std::uint64_t lines_ = 0;  // of all segments
    std::uint32_t mask_ = 0;   // 2^level_ - 1
    std::uint32_t split_ = 0;  // segments below it are split already: named by level_ + 1 bits
    std::uint16_t peak_ = 0;   // no segment holds more
    std::uint8_t level_ = 0;
    bool paused_ = false;
};

}  // namespace keel::table
