// SPDX-License-Identifier: BSD-3-Clause
//
// What the stream commands share: finding the stream and the group, reading ids, and replying with entries.
#pragma once

#include <utility>
#include <vector>

#include "datatypes/command/context.h"
#include "datatypes/stream/stream.h"

namespace keel::stream {

[[nodiscard]] inline Stream* stream_of(Entry* entry) {
    return entry == nullptr ? nullptr : static_cast<Stream*>(entry->payload());
}

[[nodiscard]] inline const Stream* stream_of(const Entry* entry) {
    return entry == nullptr ? nullptr : static_cast<const Stream*>(entry->payload());
}

// The stream at a key; null if there is no such key. WRONGTYPE.
[[nodiscard]] Result<const Stream*> read_stream(Context& cx, const Key& key);
// For the commands that change a consumer group, and count as reads of the key.
[[nodiscard]] Result<Stream*> read_stream_to_modify(Context& cx, const Key& key);
[[nodiscard]] Result<Stream*> write_stream(Context& cx, const Key& key);
// An empty stream comes to be at the key, where nothing is.
Stream& create_stream(Context& cx, const Key& key);

// NOGROUP No such key 'k' or consumer group 'g'<where>
[[nodiscard]] Error no_key_or_group(Bytes key, Bytes group, Bytes where = {});
// NOGROUP No such consumer group 'g' for key name 'k'
[[nodiscard]] Error no_group(Bytes key, Bytes group);

inline constexpr ErrorText kInvalidId{"ERR Invalid stream ID specified as stream command argument"};

// kInvalidId if the word is none.
[[nodiscard]] Result<StreamId> read_id(Bytes word, std::uint64_t missing_seq = 0);
[[nodiscard]] Result<std::vector<StreamId>> read_ids(std::span<const Bytes> words);

// A range's ends: "-", "+", an id, or "(" and an id, which is left out.
[[nodiscard]] Result<StreamId> read_start(Bytes word);
[[nodiscard]] Result<StreamId> read_end(Bytes word);

inline void reply_id(Reply& reply, StreamId id) { reply.bulk(Bytes{IdText{id}}); }

// Ends a step after some entries, or after a few large ones.
class ReplyMeter {
  public:
    explicit ReplyMeter(Reply& reply) : output_(reply.output()), bytes_(output_.bytes()) {}
    [[nodiscard]] bool ends_step() {
        const std::size_t before = std::exchange(bytes_, output_.bytes());
        return meter_.add(bytes_ - before);
    }

  private:
    const OutputBuffer& output_;
    std::size_t bytes_;
    StepMeter meter_;
};

// The entry where the walk stands: its id, and names and values in turn.
void reply_entry(Reply& reply, const Stream::Walk& walk);
// The same, and for how long it was pending and how often it was given before.
void reply_delivery(Reply& reply, const Stream::Walk& walk, std::int64_t idle_ms, std::int64_t times);

}  // namespace keel::stream
