// SPDX-License-Identifier: BSD-3-Clause
//
// Consumer groups: who was given which entry and has not acknowledged it.
//
//     Group -- pending: id -> { consumer, when, how often }      everything given and not acknowledged
//       `- consumers: name -> Consumer -- pending: ids           the same ids, each at one consumer
//
// Always true:
//   1. An id is in the group's pending list exactly if it is in that of its consumer, and of no other.
//   2. Consumers stay where they are: a Nack points to its own.
//   3. The ids by time are kept only in groups that were asked for them once (XREADGROUP CLAIM).
//   4. An id released by XNACK is the exception to 1: it has no consumer and delivery time 0. It is listed in the order
//      of release instead of by time.
//   5. The memory of a group and its consumers is in a counter that all groups of the stream share.
#pragma once

#include <functional>
#include <limits>
#include <memory>
#include <string>

#include "datatypes/core/newest_part.h"
#include "datatypes/core/steps.h"
#include "datatypes/stream/counted.h"
#include "datatypes/stream/stream_id.h"
#include "protocol/base/clock.h"

namespace keel::stream {

struct Consumer {
    std::string name;
    UnixMs seen_at = 0;     // it last asked
    UnixMs active_at = -1;  // it last was given something; -1: never
    CountedSet<StreamId> pending;
};

// An entry that was given to a consumer.
struct Nack {
    Consumer* consumer = nullptr;
    UnixMs given_at = 0;  // changed by Group::date
    std::int64_t times = 1;

    static constexpr std::int64_t kMaxDeliveries = std::numeric_limits<std::int64_t>::max();  // set by XNACK FATAL

    [[nodiscard]] bool is_released() const { return consumer == nullptr; }
    [[nodiscard]] Bytes owner_name() const { return is_released() ? Bytes{""} : Bytes{consumer->name}; }
    [[nodiscard]] bool is_idle_for(std::int64_t min_idle_ms, UnixMs now) const {
        return min_idle_ms == 0 || is_released() || now - given_at >= min_idle_ms;
    }
    void count_delivery() { times += times < kMaxDeliveries ? 1 : 0; }
};

// Owns the released entries on servers without XNACK. The name sorts before all others.
inline constexpr Bytes kPlaceholderConsumer = "";

inline constexpr std::int64_t kReadUnknown = -1;

class Group {
  public:
    using Pending = CountedMap<StreamId, Nack>;
    using ByTime = CountedSet<std::pair<UnixMs, StreamId>>;
    using ReleaseOrder = CountedMap<std::uint64_t, StreamId>;
    using Consumers = CountedMap<std::string, std::unique_ptr<Consumer>, std::less<>>;

    Group(StreamId last, std::int64_t entries_read, MemoryCounter memory);
    Group(const Group&) = delete;
    ~Group();
    Group& operator=(const Group&) = delete;

    // Gives a new group the consumers and pending entries of another, except those of `omitted`, which may be null.
    Steps copy_from(const Group& other, const Consumer* omitted);

    StreamId last_id;   // the last that was given to anyone
    std::int64_t read;  // how many entries of the stream, ever, come up to last_id; kReadUnknown: not known

    [[nodiscard]] const Pending& pending() const { return pending_; }
    [[nodiscard]] const Consumers& consumers() const { return consumers_; }

    [[nodiscard]] Consumer* find(Bytes name) const;
    Consumer& add(Bytes name, UnixMs now);
    // With all that it had pending.
    void remove(Consumer& consumer);

    [[nodiscard]] Nack* pending_at(StreamId id);
    // The id is `consumer`'s from now on, given now and once, whoever had it.
    Nack& give(StreamId id, Consumer& consumer, UnixMs now);
    // The id, which is pending, counts as given at that moment.
    void date(StreamId id, Nack& nack, UnixMs given_at);
    // The id, which is pending, changes its owner; all else stays.
    void hand_over(StreamId id, Nack& nack, Consumer& to);
    // No longer pending. False if it was not.
    bool acknowledge(StreamId id);
    Pending::const_iterator acknowledge(Pending::const_iterator at);

    // Makes the id pending without a consumer, and last in the order of release. A new one has 0 deliveries.
    Nack& release(StreamId id);
    [[nodiscard]] const ReleaseOrder& released() const;
    [[nodiscard]] std::size_t released_count() const { return released_ ? released_->order.size() : 0; }

    // What is pending, the longest first. O(n log n) when first asked for.
    const ByTime& by_time();
    // Builds the index by time in steps. No other command may use the group until it ends.
    Steps index_by_time();
    // Null until one of these was called.
    [[nodiscard]] const ByTime* time_index() const { return by_time_.get(); }
    // Leaves an id out of it whose entry is gone: it stays pending, but need not be met again.
    ByTime::const_iterator skip_time(ByTime::const_iterator at) { return by_time_->erase(at); }

    // Compaction: moves the pending entries from `from` on, as far as one part goes, and advances `from`. False at the end.
    bool compact_pending(StreamId& from);

  private:
    struct Released {
        explicit Released(MemoryCounter memory) : order(memory), rank(memory) {}

        ReleaseOrder order;
        CountedMap<StreamId, std::uint64_t> rank;  // the inverse of `order`
        Redis88Part marker;
    };

    [[nodiscard]] MemoryCounter memory() const { return pending_.get_allocator(); }
    void create_released();
    // Removes the id from its consumer, or from the released ids.
    void detach(StreamId id, const Nack& nack);
    void forget_time(StreamId id, const Nack& nack) {
        if (by_time_) by_time_->erase({nack.given_at, id});
    }

    Pending pending_;
    std::unique_ptr<ByTime> by_time_;
    std::unique_ptr<Released> released_;  // null if there are none
    Consumers consumers_;
};

using Groups = CountedMap<std::string, std::unique_ptr<Group>, std::less<>>;

// Moves the pending entries of all groups and consumers into fuller memory. The groups may change between the steps.
Steps compact_groups(Groups& groups);

}  // namespace keel::stream
