// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/block_checker.h"

#include "datatypes/core/serde.h"
#include "datatypes/encodings/listpack.h"

namespace keel::stream {

namespace {

constexpr ErrorText kDamagedBlock{"a block of a stream is damaged"};
constexpr std::int64_t kMaxCounter = std::int64_t{1} << 32;

bool has_listpack_frame(Bytes raw) {
    return raw.size() >= ListpackView::kEmptyBytes && raw.size() <= Listpack::kMaxBytes &&
           ListpackView{raw.data()}.size_bytes() == raw.size() && raw.back() == '\xFF';
}

// Reads the items of a listpack that has_listpack_frame(), and validates each one. See listpack.h for the tags.
// A method returns false if an item is missing, corrupt or of another kind; the reader is then unusable.
class ItemReader {
  public:
    explicit ItemReader(Bytes raw)
        : list_(raw.data()), at_(raw.data() + ListpackView::kHeaderBytes), end_(&raw.back()) {}

    [[nodiscard]] bool at_end() const { return at_ == end_; }
    [[nodiscard]] bool has_counted_all() const {
        const auto count = load_le<std::uint16_t>(list_.data() + sizeof(std::uint32_t));
        return count == UINT16_MAX || count == items_;
    }

    [[gnu::always_inline]] bool skip(std::int64_t items) {
        for (; items > 0; --items) {
            if (!step()) return false;
        }
        return true;
    }

    [[gnu::always_inline]] bool integer(std::int64_t& value) {
        const ListpackView::Place item = at_;
        if (const auto tag = static_cast<std::uint8_t>(*item); tag < 0x80) [[likely]] {
            value = tag;
            return step_over(2);
        }
        if (!step()) return false;
        const ListpackItem decoded = list_.get(item);
        value = decoded.integer;
        return decoded.is_integer;
    }

    // An integer that is modified in place, so a small one must be its own tag.
    [[gnu::always_inline]] bool counter(std::int64_t& value) {
        const bool is_tag = static_cast<std::uint8_t>(*at_) < 0x80;
        return integer(value) && (is_tag || (value >= 0x80 && value <= kMaxCounter));
    }

  private:
    [[gnu::always_inline]] bool step_over(std::size_t bytes) {
        if (bytes > static_cast<std::size_t>(end_ - at_) || static_cast<std::uint8_t>(at_[bytes - 1]) != bytes - 1)
            return false;
        at_ += bytes;
        ++items_;
        return true;
    }

    [[gnu::always_inline]] bool step() {
        const auto tag = static_cast<std::uint8_t>(*at_);
        if (tag < 0x80) return step_over(2);
        if (tag < 0xC0) return step_over(2 + (tag & 63U));
        if (tag < 0xE0) return step_over(3);
        if (tag >= 0xF1 && tag <= 0xF4) return step_over(tag == 0xF4 ? 10 : tag - 0xF1U + 4);
        // A block with long strings has few items, so a second pass costs little.
        is_sound_ = is_sound_ || ListpackView::is_sound(list_.bytes());
        if (!is_sound_ || at_end()) return false;
        at_ += ListpackView::entry_bytes(at_);
        ++items_;
        return true;
    }

    ListpackView list_;
    ListpackView::Place at_;
    ListpackView::Place end_;
    std::size_t items_ = 0;
    bool is_sound_ = false;
};

struct EntryHeader {
    std::int64_t flags = 0;
    std::int64_t ms = 0;
    std::int64_t seq = 0;
};

[[gnu::always_inline]] inline bool check_entry(ItemReader& in, std::int64_t master_fields, EntryHeader& out) {
    if (!in.counter(out.flags) || out.flags > 3 || !in.integer(out.ms) || !in.integer(out.seq)) return false;
    std::int64_t values = master_fields;
    std::int64_t items = 3 + values;
    if ((out.flags & 2) == 0) {
        std::int64_t fields = 0;
        if (!in.integer(fields) || fields < 0 || fields > kMaxCounter) return false;
        values = 2 * fields;
        items = 4 + values;
    }
    std::int64_t stored_items = 0;
    return in.skip(values) && in.integer(stored_items) && stored_items == items;
}

Result<StreamId> check_entries(Bytes raw, StreamId master) {
    ItemReader in{raw};
    std::int64_t live = 0;
    std::int64_t deleted = 0;
    std::int64_t fields = 0;
    std::int64_t terminator = 0;
    if (!in.counter(live) || !in.counter(deleted) || !in.integer(fields) || fields < 0) return kDamagedBlock;
    if (!in.skip(fields) || !in.integer(terminator) || terminator != 0 || in.at_end()) return kDamagedBlock;
    StreamId last = master;
    bool has_live = false;
    while (!in.at_end()) {
        EntryHeader entry;
        if (!check_entry(in, fields, entry)) return kDamagedBlock;
        if ((entry.flags & 1) != 0) {
            --deleted;
            continue;
        }
        const StreamId id{master.ms + static_cast<std::uint64_t>(entry.ms),
                          master.seq + static_cast<std::uint64_t>(entry.seq)};
        if (has_live ? id <= last : id < last) return kUnsorted;
        last = id;
        has_live = true;
        --live;
    }
    if (live != 0 || deleted != 0 || !in.has_counted_all()) return kDamagedBlock;
    return last;
}

}  // namespace

Result<StreamId> check_block(Bytes raw, StreamId master) {
    if (!has_listpack_frame(raw)) return kDamagedListpack;
    Result<StreamId> last = check_entries(raw, master);
    if (!last && !ListpackView::is_sound(raw)) return kDamagedListpack;
    return last;
}

}  // namespace keel::stream
