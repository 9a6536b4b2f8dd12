// SPDX-License-Identifier: BSD-3-Clause
//
// Streams in files (core/serde.h). Ids are two big-endian u64 where they are raw, two lengths elsewhere:
//
//     blocks     count | id of the block (a string of 16 bytes) | the listpack, as a string | ...
//     facts      length | last id | [first id | highest deleted id | entries added]             [from stream2 on]
//     groups     count | name | last id | [entries read] | pending | consumers | [given back] | ...
//     pending    count | raw id | given at, u64 ms | times | ...
//     consumers  count | name | seen at, u64 ms | [active at, u64 ms] | count | raw id | ...    [from stream3 on]
//     given back count | raw id | ...                                                           [from stream5 on]
//     producers  seconds | most | count | producer | count | message | id | ... | added | twice  [from stream4 on]
//
// What producers sent is left out of files for servers that don't know it: the stream is whole without.
// For servers without XNACK, released ("given back") entries are assigned to kPlaceholderConsumer.
#include <absl/container/btree_map.h>

#include <algorithm>
#include <limits>

#include "datatypes/core/loading_in_steps.h"
#include "datatypes/core/rdb_tags.h"
#include "datatypes/core/serde.h"
#include "datatypes/stream/block_checker.h"
#include "datatypes/stream/stream.h"

namespace keel::stream {

namespace {

constexpr ErrorText kBadBlockId{"the id of a stream's block is not 16 bytes"};
constexpr ErrorText kBadLength{"a stream's length is not that of its blocks"};
constexpr ErrorText kBadFacts{"a stream's last id or count of entries contradicts its entries"};
constexpr ErrorText kGroupTwice{"a stream has two groups of one name"};
constexpr ErrorText kConsumerTwice{"a group of a stream has two consumers of one name"};
constexpr ErrorText kPendingTwice{"an entry is pending twice in a group of a stream"};
constexpr ErrorText kNotPending{"a consumer of a stream holds an entry that its group does not know of"};
constexpr ErrorText kNobodys{"an entry is pending in a group of a stream, but at no consumer"};
constexpr ErrorText kBadReleased{"a stream entry released by XNACK is not pending, has a consumer, or is listed twice"};
constexpr ErrorText kMessageTwice{"a stream remembers a message of a producer twice"};
constexpr ErrorText kBadRead{"a group of a stream tells an impossible count of entries read"};

constexpr std::size_t kIdBytes = 16;

std::uint64_t load_big(const char* at) {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < 8; ++i) value = value << 8 | static_cast<std::uint8_t>(at[i]);
    return value;
}

void store_big(char* to, std::uint64_t value) {
    for (std::size_t i = 0; i < 8; ++i) to[i] = static_cast<char>(value >> (56 - 8 * i));
}

struct RawId {
    char bytes[kIdBytes];
    explicit RawId(StreamId id) {
        store_big(bytes, id.ms);
        store_big(bytes + 8, id.seq);
    }
    operator Bytes() const { return {bytes, kIdBytes}; }  // NOLINT: it is the bytes
};

StreamId id_of(Bytes raw) { return {load_big(raw.data()), load_big(raw.data() + 8)}; }

// ---- Loading ----

class StreamLoader {
  public:
    StreamLoader(RdbTag tag, Loader& in, const Encodings& settings, Status& status)
        : tag_(tag), in_(in), status_(status), stream_(std::make_unique<Stream>(settings)) {}

    // Each part does nothing after an error.
    Steps load() {
        KEEL_AWAIT(each(1 + kIdBytes + 1, &StreamLoader::load_block));
        if (status_) status_ = load_facts();
        for (std::uint64_t groups = count(5); groups > 0 && status_; --groups) KEEL_AWAIT(load_group());
        if (status_ && tag_ >= RdbTag::stream4) status_ = load_producers();
    }
    [[nodiscard]] ValueRef release() { return {.type = Type::stream, .payload = stream_.release()}; }

  private:
    struct Given {
        UnixMs at;
        std::int64_t times;
    };

    Steps each(std::uint64_t least_bytes_each, Status (StreamLoader::*load_one)()) {
        return load_counted(in_, least_bytes_each, status_, [this, load_one] { return (this->*load_one)(); });
    }
    std::uint64_t count(std::uint64_t least_bytes_each) {
        if (!status_) return 0;
        const Result<std::uint64_t> many = in_.count(least_bytes_each);
        if (!many) status_ = many.error();
        return many.value_or(0);
    }

    Status load_block() {
        KEEL_TRY(const Bytes raw, in_.string());
        if (raw.size() != kIdBytes) return kBadBlockId;
        const StreamId master = id_of(raw);
        if (!stream_->blocks().empty() && master <= last_) return kUnsorted;
        KEEL_TRY(const Bytes block, in_.string());
        KEEL_TRY(last_, check_block(block, master));
        stream_->adopt_block(master, Listpack::copy_of(block).release());
        return {};
    }

    Status load_facts() {
        KEEL_TRY(const std::uint64_t length, in_.length());
        if (length != stream_->length()) return kBadLength;
        KEEL_TRY(stream_->last_id, load_id());
        stream_->entries_added = length;
        if (tag_ != RdbTag::stream) {
            KEEL_TRY(load_id());  // the first, which the blocks tell
            KEEL_TRY(stream_->max_deleted, load_id());
            KEEL_TRY(stream_->entries_added, in_.length());
        }
        constexpr auto kMost = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
        const bool known = stream_->last_live().value_or(kMinId) <= stream_->last_id;
        if (!known || stream_->entries_added < length || stream_->entries_added > kMost) return kBadFacts;
        stream_->set_last_id(stream_->last_id);
        return {};
    }

    Steps load_group() {
        status_ = begin_group();
        KEEL_AWAIT(each(kIdBytes + 8 + 1, &StreamLoader::load_pending));
        for (std::uint64_t consumers = count(1 + 8 + 1); consumers > 0 && status_; --consumers) {
            status_ = begin_consumer();
            KEEL_AWAIT(each(kIdBytes, &StreamLoader::load_given));
            co_await kEndOfStep;
        }
        if (tag_ >= RdbTag::stream5) KEEL_AWAIT(each(kIdBytes, &StreamLoader::load_released));
        if (status_ && !pending_.empty()) status_ = kNobodys;
    }

    Status begin_group() {
        KEEL_TRY(const Bytes view, in_.string());
        const Blob name{view};
        KEEL_TRY(const StreamId last, load_id());
        std::int64_t read = stream_->distance_to(last);
        if (tag_ != RdbTag::stream) {
            KEEL_TRY(const std::uint64_t told, in_.length());
            read = static_cast<std::int64_t>(told);
            if (read < kReadUnknown) return kBadRead;
        }
        group_ = stream_->add_group(name, last, read);
        return group_ != nullptr ? Status{} : Status{kGroupTwice};
    }

    Status load_released() {
        KEEL_TRY(const Bytes raw, in_.raw(kIdBytes));
        const auto found = pending_.find(id_of(raw));
        if (found == pending_.end()) return kBadReleased;
        group_->release(found->first).times = found->second.times;
        pending_.erase(found);
        return {};
    }

    Status load_pending() {
        KEEL_TRY(const Bytes raw, in_.raw(kIdBytes));
        const StreamId id = id_of(raw);
        KEEL_TRY(const UnixMs at, load_time());
        KEEL_TRY(const std::uint64_t times, in_.length());
        const std::size_t before = pending_.size();
        pending_.try_emplace(pending_.end(), id, Given{at, static_cast<std::int64_t>(times)});
        return pending_.size() != before ? Status{} : Status{kPendingTwice};
    }

    Status begin_consumer() {
        KEEL_TRY(const Bytes view, in_.string());
        const Blob name{view};
        if (group_->find(name) != nullptr) return kConsumerTwice;
        KEEL_TRY(const UnixMs seen_at, load_time());
        consumer_ = &group_->add(name, seen_at);
        consumer_->active_at = seen_at;
        if (tag_ >= RdbTag::stream3) {
            KEEL_TRY(consumer_->active_at, load_time());
        }
        return {};
    }

    Status load_given() {
        KEEL_TRY(const Bytes raw, in_.raw(kIdBytes));
        const auto found = pending_.find(id_of(raw));
        if (found == pending_.end()) return kNotPending;
        group_->give(found->first, *consumer_, found->second.at).times = found->second.times;
        pending_.erase(found);
        return {};
    }

    // Redis writes this for every stream. One that remembers nothing does without, so that older servers can have it.
    Status load_producers() {
        auto producers = std::make_unique<Producers>();
        Producers::Limits limits;
        KEEL_TRY(const std::uint64_t seconds, in_.length());
        KEEL_TRY(const std::uint64_t size, in_.length());
        limits.seconds = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(seconds, 1, Producers::kLargest.seconds));
        limits.most = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(size, 1, Producers::kLargest.most));
        producers->limit(limits);
        KEEL_TRY(const std::uint64_t count, in_.count(2));
        for (std::uint64_t i = 0; i < count; ++i) KEEL_TRY(load_producer(*producers));
        KEEL_TRY(producers->added, in_.length());
        KEEL_TRY(producers->twice, in_.length());
        const bool used = count != 0 || producers->added != 0 || producers->twice != 0;
        if (used || limits != IdmpLimits{} || limits != stream_->idmp_limits())
            stream_->producers = std::move(producers);
        return {};
    }

    Status load_producer(Producers& producers) {
        KEEL_TRY(const Bytes view, in_.string());
        const Blob name{view};
        KEEL_TRY(const std::uint64_t messages, in_.count(3));
        for (std::uint64_t i = 0; i < messages; ++i) {
            KEEL_TRY(const Bytes text, in_.string());
            const Blob message{text};
            KEEL_TRY(const StreamId id, load_id());
            if (!producers.put(name, message, id)) return kMessageTwice;
        }
        return {};
    }

    Result<StreamId> load_id() {
        KEEL_TRY(const std::uint64_t ms, in_.length());
        KEEL_TRY(const std::uint64_t seq, in_.length());
        return StreamId{ms, seq};
    }
    Result<UnixMs> load_time() {
        KEEL_TRY(const std::uint64_t raw, in_.u64());
        return static_cast<UnixMs>(raw);
    }

    RdbTag tag_;
    Loader& in_;
    Status& status_;
    std::unique_ptr<Stream> stream_;
    StreamId last_{};  // of the blocks so far
    Group* group_ = nullptr;
    Consumer* consumer_ = nullptr;
    absl::btree_map<StreamId, Given> pending_;  // of the group, until its owner is known
};

// ---- Saving ----

void save_id(StreamId id, Saver& out) {
    out.length(id.ms);
    out.length(id.seq);
}

// The header of a consumer, whose `pending` ids follow.
void save_consumer(const Consumer& consumer, std::size_t pending, RdbTag tag, Saver& out) {
    out.string(consumer.name);
    out.u64(static_cast<std::uint64_t>(consumer.seen_at));
    if (tag >= RdbTag::stream3) out.u64(static_cast<std::uint64_t>(consumer.active_at));
    out.length(pending);
}

// Readers accept the ids of a consumer in any order.
Steps save_consumers(const Group& group, RdbTag tag, Saver& out, StepMeter& meter) {
    const bool has_placeholder = tag < RdbTag::stream5 && group.released_count() != 0;
    const bool adds_placeholder = has_placeholder && group.find(kPlaceholderConsumer) == nullptr;
    std::size_t no_bytes = 0;
    const Consumer added{.name = std::string{kPlaceholderConsumer},
                         .pending = CountedSet<StreamId>(MemoryCounter{&no_bytes})};
    out.length(group.consumers().size() + (adds_placeholder ? 1 : 0));
    auto next = group.consumers().begin();  // the placeholder's name sorts first
    for (bool is_first = true; next != group.consumers().end() || (is_first && adds_placeholder); is_first = false) {
        const Consumer& consumer = is_first && adds_placeholder ? added : *(next++)->second;
        const bool has_released = is_first && has_placeholder;
        save_consumer(consumer, consumer.pending.size() + (has_released ? group.released_count() : 0), tag, out);
        if (meter.add(consumer.name.size())) co_await kEndOfStep;
        for (const StreamId id : consumer.pending) {
            out.raw(RawId{id});
            if (meter.add(kIdBytes)) co_await kEndOfStep;
        }
        if (!has_released) continue;
        for (const auto& released : group.released()) {
            out.raw(RawId{released.second});
            if (meter.add(kIdBytes)) co_await kEndOfStep;
        }
    }
}

Steps save_group(Bytes name, const Group& group, RdbTag tag, Saver& out, StepMeter& meter) {
    out.string(name);
    save_id(group.last_id, out);
    out.length(static_cast<std::uint64_t>(group.read));
    out.length(group.pending().size());
    for (const auto& pending : group.pending()) {
        out.raw(RawId{pending.first});
        out.u64(static_cast<std::uint64_t>(pending.second.given_at));
        out.length(static_cast<std::uint64_t>(pending.second.times));
        if (meter.add(kIdBytes)) co_await kEndOfStep;
    }
    for (Steps consumers = save_consumers(group, tag, out, meter); consumers.step();) co_await kEndOfStep;
    if (tag < RdbTag::stream5) co_return;
    out.length(group.released_count());
    for (const auto& released : group.released()) {
        out.raw(RawId{released.second});
        if (meter.add(kIdBytes)) co_await kEndOfStep;
    }
}

Steps save_producers(const Stream& stream, Saver& out, StepMeter& meter) {
    out.length(stream.idmp_limits().seconds);
    out.length(stream.idmp_limits().most);
    const Producers none;
    const Producers& producers = stream.producers != nullptr ? *stream.producers : none;
    out.length(producers.all().size());
    for (const auto& producer : producers.all()) {
        out.string(producer.first);
        out.length(producer.second.by_age.size());
        for (const auto& message : producer.second.by_age) {
            out.string(message.second);
            save_id(message.first, out);
            if (meter.add(kIdBytes)) co_await kEndOfStep;
        }
    }
    out.length(producers.added);
    out.length(producers.twice);
}

Steps save_stream(const Stream& stream, RdbTag tag, Saver& out) {
    StepMeter meter;
    // A trim by MINID can leave a block with only deleted entries. Redis 8.8 refuses to load such a block.
    const auto has_entries = [](const auto& block) { return BlockView{block.first, block.second}.count() != 0; };
    std::uint64_t blocks = 0;
    for (const auto& block : stream.blocks()) {
        blocks += has_entries(block) ? 1 : 0;
        if (meter.add(0)) co_await kEndOfStep;
    }
    out.length(blocks);
    for (const auto& block : stream.blocks()) {
        if (!has_entries(block)) continue;
        const Bytes entries = ListpackView{block.second}.bytes();
        out.string(RawId{block.first});
        out.string(entries);
        if (meter.add(entries.size())) co_await kEndOfStep;
    }
    out.length(stream.length());
    save_id(stream.last_id, out);
    save_id(stream.first_id(), out);
    save_id(stream.max_deleted, out);
    out.length(stream.entries_added);
    out.length(stream.groups().size());
    for (const auto& group : stream.groups()) {
        for (Steps steps = save_group(group.first, *group.second, tag, out, meter); steps.step();) co_await kEndOfStep;
        if (meter.add(group.first.size())) co_await kEndOfStep;
    }
    if (tag < RdbTag::stream4) co_return;
    for (Steps producers = save_producers(stream, out, meter); producers.step();) co_await kEndOfStep;
}

}  // namespace

Result<RdbTag> tag_of(const ValueRef& value, const RdbDialect& dialect) {
    const Stream& stream = *static_cast<const Stream*>(value.payload);
    for (const auto& [name, group] : stream.groups()) {
        if (dialect.released && group->released_count() != 0) return RdbTag::stream5;
    }
    if (dialect.producers && stream.producers != nullptr) return RdbTag::stream4;
    return dialect.consumer_times ? RdbTag::stream3 : RdbTag::stream2;
}

Steps save(const ValueRef& value, RdbTag tag, Saver& out) {
    return save_stream(*static_cast<const Stream*>(value.payload), tag, out);
}

Steps load_in_steps(RdbTag tag, Loader& in, const Encodings& settings, LoadOutcome& out) {
    StreamLoader loader{tag, in, settings, out.status};
    KEEL_AWAIT(loader.load());
    if (out.status) out.value.adopt(loader.release());
}

Result<ValueRef> load(RdbTag tag, Loader& in, const Encodings& settings) {
    LoadOutcome out;
    load_in_steps(tag, in, settings, out).finish();
    return out.take();
}

}  // namespace keel::stream
