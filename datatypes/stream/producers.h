// SPDX-License-Identifier: BSD-3-Clause
//
// What a stream remembers of messages that must not come twice (XADD IDMP): for each producer the last ones, and the
// entries that they became.
//
//     Producers ── by name ──> Producer ── messages: text -> id of the entry
//       `- by_oldest_: when a producer's oldest message was added     `─ by_age: the same, the oldest first
//
// Always true:
//   1. A message's age is that of its entry's id. It is forgotten after `seconds`, or when its producer has `most`
//      younger ones; what is due goes with the next message that any producer adds.
//   2. No producer is without messages.
//
// Not here: whether an entry is still in the stream. A message is remembered beyond it.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "datatypes/core/newest_part.h"
#include "datatypes/stream/counted.h"
#include "datatypes/stream/stream_id.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::stream {

struct IdmpLimits {
    std::uint32_t seconds = 100;
    std::uint32_t most = 100;
    bool operator==(const IdmpLimits&) const = default;
};

class Producers {
  public:
    using Limits = IdmpLimits;
    static constexpr Limits kLargest{.seconds = 86'400, .most = 10'000};

    // A map whose names stay where they are.
    template <typename Value>
    using Named = std::map<std::string, Value, std::less<>, CountingAllocator<std::pair<const std::string, Value>>>;
    using ByAge = CountedSet<std::pair<StreamId, Bytes>>;
    struct Producer {
        explicit Producer(MemoryCounter memory) : messages(memory), by_age(memory) {}

        Named<StreamId> messages;
        ByAge by_age;
    };
    using ByName = Named<Producer>;
    struct Count {
        std::size_t producers = 0;
        std::size_t messages = 0;
    };

    Producers() = default;
    Producers(const Producers& other);
    Producers& operator=(const Producers&) = delete;

    std::uint64_t added = 0;  // messages ever remembered
    std::uint64_t twice = 0;  // messages that came again

    [[nodiscard]] const Limits& limits() const { return limits_; }
    // Other limits than before make it forget all messages.
    void limit(const Limits& limits);

    // The entry that the message became, if that is remembered.
    [[nodiscard]] std::optional<StreamId> find(Bytes producer, Bytes message, UnixMs now) const;
    // Replaces an earlier record of the message: a primary's record can expire before its replica's.
    void remember(Bytes producer, Bytes message, StreamId id, UnixMs now);
    // The same for loading: nothing is forgotten for it. False if it is there.
    bool put(Bytes producer, Bytes message, StreamId id);

    [[nodiscard]] const ByName& all() const { return by_name_; }
    // Without what is due. O(producers + what is due).
    [[nodiscard]] Count count(UnixMs now) const;
    [[nodiscard]] std::size_t memory() const;

  private:
    [[nodiscard]] bool is_due(StreamId id, UnixMs now) const;
    void forget(ByName::iterator producer, ByAge::iterator record);
    void forget_oldest(ByName::iterator producer) { forget(producer, producer->second.by_age.begin()); }

    Limits limits_;
    std::size_t node_bytes_ = 0;
    ByName by_name_{MemoryCounter{&node_bytes_}};
    ByAge by_oldest_{MemoryCounter{&node_bytes_}};  // of each producer the oldest message's id, and its name
    std::size_t held_ = 0;
    std::size_t text_bytes_ = 0;
    Redis86Part newest_;
};

// What a message is called that has no name of its own (IDMPAUTO): 16 bytes, the same whatever the order of its fields.
[[nodiscard]] std::string name_of_content(std::span<const Bytes> names_and_values);

}  // namespace keel::stream
