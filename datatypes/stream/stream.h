// SPDX-License-Identifier: BSD-3-Clause
//
// A stream: entries in the order of their ids, in blocks of about a hundred, and what is remembered of those that are
// gone. Its consumer groups hang on it.
//
//     blocks_:   id of the first entry -> block (block.h)     the last one is appended to, without a search
//
// Always true:
//   1. length() is the sum of the blocks' live entries. Trimming within a block can leave one with none.
//   2. last_id is at or above every id ever added; first_id is that of the first live entry, 0-0 if there is none.
//   3. entries_added counts every entry ever added; max_deleted is the highest id that was taken out by name
//      (XDEL, XDELEX, XACKDEL), or what XSETID said.
//   4. Live entries are in the order of their ids. Deleted ones need not be: XSETID can move last_id below them.
//   5. block_bytes_ is the sum of the blocks' allocations.
//
// Not here: who waits for entries (read_commands.cpp), words of commands.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/functional/function_ref.h>

#include <memory>
#include <utility>

#include "datatypes/core/type.h"
#include "datatypes/stream/block.h"
#include "datatypes/stream/group.h"
#include "datatypes/stream/producers.h"

namespace keel::stream {

// When a block is full; 0: no such bound.
struct BlockLimits {
    std::uint64_t bytes = 4096;
    std::int64_t entries = 100;
};

struct Trim {
    enum class By : std::uint8_t { none, length, id };
    By by = By::none;
    bool approximate = false;  // whole blocks only
    std::uint64_t length = 0;  // so many entries may stay
    StreamId id{};             // entries below it go
    std::int64_t most = 0;     // entries removed at most; 0: no bound
};

class Stream {
  public:
    using Blocks = absl::btree_map<StreamId, void*>;
    // More than this of names and values is refused: a listpack holds no more.
    static constexpr std::size_t kMaxEntryBytes = std::size_t{1} << 30;

    Stream() = default;
    // Takes its IDMP limits from stream-idmp-duration and stream-idmp-maxsize.
    explicit Stream(const Encodings& settings);
    Stream(const Stream&) = delete;
    Stream& operator=(const Stream&) = delete;
    ~Stream();
    // Makes a new stream a copy of another. Its producers are copied in one step.
    Steps copy_from(const Stream& other);

    StreamId last_id{};
    StreamId max_deleted{};
    std::uint64_t entries_added = 0;
    std::unique_ptr<Producers> producers;  // most streams have none

    [[nodiscard]] IdmpLimits idmp_limits() const { return producers ? producers->limits() : initial_idmp_limits_; }
    Producers& ensure_producers();

    [[nodiscard]] std::uint64_t length() const { return length_; }
    [[nodiscard]] StreamId first_id() const { return first_id_; }
    [[nodiscard]] const Blocks& blocks() const { return blocks_; }

    // Takes over a sound block (a released listpack) whose ids are above all others; last_id is the caller's to set.
    // For loading. O(entries of the block).
    void adopt_block(StreamId master, void* raw);
    // Adds an entry; its id is above last_id. Amortised O(bytes).
    void append(StreamId id, FieldWords words, const BlockLimits& limits);
    // Takes the entry out and remembers it as deleted. False if there is none. O(log blocks + entries of a block).
    bool erase(StreamId id);
    // Takes entries out from the front. Returns how many went.
    std::uint64_t trim(const Trim& trim);
    // Trims entry by entry, even if `trim` is approximate, and removes only entries up to `until` that `may_remove`
    // accepts. As in Redis, it ends with the first block that the threshold does not cover completely.
    using TrimFilter = absl::FunctionRef<bool(StreamId)>;
    // `accepts_all` promises that it accepts each of them, so whole blocks are removed without asking.
    std::uint64_t trim_if(const Trim& trim, StreamId until, TrimFilter may_remove, bool accepts_all = false);
    // Sets last_id, which must not be below a live entry.
    void set_last_id(StreamId id);
    [[nodiscard]] bool contains(StreamId id) const;
    // The id of the last live entry; none in an empty stream.
    [[nodiscard]] std::optional<StreamId> last_live() const;
    // About how many entries have IDs in [from, to], judged by their blocks. Counting ends at `enough`.
    [[nodiscard]] std::uint64_t estimate_entries(StreamId from, StreamId to, std::uint64_t enough) const;
    // The first entry that would be looked at by a trim (a deleted one too); kMaxId in an empty stream.
    [[nodiscard]] StreamId trim_edge() const;

    // Groups, by name.
    [[nodiscard]] const Groups& groups() const;
    [[nodiscard]] const Group* group(Bytes name) const;
    [[nodiscard]] Group* group(Bytes name) { return const_cast<Group*>(std::as_const(*this).group(name)); }
    // Null if there is one of that name.
    Group* add_group(Bytes name, StreamId last, std::int64_t entries_read);
    bool remove_group(Bytes name);
    // Of all groups together.
    [[nodiscard]] std::size_t pending_count() const;
    [[nodiscard]] std::size_t group_bytes() const { return groups_ != nullptr ? groups_->bytes : 0; }

    // The counter cannot be a member of the stream, which defragmentation moves.
    struct CountedGroups {
        std::size_t bytes = 0;
        Groups by_name{MemoryCounter{&bytes}};
        Steps compaction{};  // of large groups, during a pass
    };
    struct Omitted {
        const Group* group = nullptr;
        const Consumer* consumer = nullptr;
    };
    // Creates a copy of the groups in `copy`, without their indexes by time.
    Steps copy_groups(std::unique_ptr<CountedGroups>& copy, Omitted omitted) const;
    void exchange_groups(std::unique_ptr<CountedGroups>& others) { groups_.swap(others); }

    // Whether deleted entries may lie above `from`: then counting from there is not possible.
    [[nodiscard]] bool has_gaps_from(StreamId from) const;
    // How many entries of all ever added come up to `id`; kReadUnknown if that cannot be told.
    [[nodiscard]] std::int64_t distance_to(StreamId id) const;
    // Entries that the group has yet to be given; none if that cannot be told.
    [[nodiscard]] std::optional<std::int64_t> lag(const Group& group) const;

    // O(1). Includes groups and producers.
    [[nodiscard]] std::size_t memory() const;
    // See TypeOps::compact; the cursor is a block's id, shortened to 64 bits, and then UINT64_MAX for the groups.
    std::uint64_t compact(std::uint64_t cursor);

    // A walk over the live entries with ids of [from, to], up or down.
    //
    //     for (Stream::Walk walk{s, from, to}; walk.next();) use(walk.id(), walk.entry());
    class Walk {
      public:
        enum class Way : std::uint8_t { up, down };
        Walk(const Stream& stream, StreamId from, StreamId to, Way way = Way::up);
        // Moves on to the next entry; the first call to the first. False: there is none.
        bool next();
        // Moves an upward walk to the entry with this ID, and ends the range there. Returns false if there is none.
        // Continues within the current block if it can, so ascending IDs cost one pass.
        bool find(StreamId id);
        [[nodiscard]] StreamId id() const { return entry_.id; }
        [[nodiscard]] const BlockEntry& entry() const { return entry_; }
        [[nodiscard]] const BlockView& block() const { return *view_; }

      private:
        friend class Stream;
        void seek();
        bool advance();
        bool enter_block();
        const Stream& stream_;
        StreamId from_;
        StreamId to_;
        Way way_;
        bool started_ = false;
        Blocks::const_iterator at_;
        std::optional<BlockView> view_;
        BlockEntry entry_;
    };

  private:
    [[nodiscard]] bool is_full(const BlockView& block, std::size_t more, const BlockLimits& limits) const;
    void add_block(StreamId master, void* raw);
    Blocks::iterator drop_block(Blocks::iterator at);
    std::uint64_t trim_within(Blocks::iterator at, std::size_t offset, const Trim& trim, TrimFilter may_remove);
    bool trim_first_block(const BlockView& block, const Trim& trim);
    void find_first();
    void begin_compaction();
    std::uint64_t compact_blocks(std::uint64_t cursor);

    Blocks blocks_;
    std::size_t block_bytes_ = 0;
    std::uint64_t length_ = 0;
    StreamId first_id_;
    std::size_t first_offset_ = 0;    // in the first block: all entries before it are deleted
    std::unique_ptr<CountedGroups> groups_;  // most streams have none
    IdmpLimits initial_idmp_limits_;  // apply while `producers` is null
};

// serde.cpp
Result<RdbTag> tag_of(const ValueRef& value, const RdbDialect& dialect);
Steps save(const ValueRef& value, RdbTag tag, Saver& out);
Result<ValueRef> load(RdbTag tag, Loader& in, const Encodings& settings);
Steps load_in_steps(RdbTag tag, Loader& in, const Encodings& settings, LoadOutcome& out);

}  // namespace keel::stream
