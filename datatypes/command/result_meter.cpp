// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/result_meter.h"

#include <algorithm>

#include "datatypes/keyspace/load_room.h"
#include "protocol/base/memory_use.h"

namespace keel {

bool ResultMeter::check(std::size_t bytes, std::size_t later_bytes) {
    constexpr std::int64_t kBytesBetweenChecks = std::int64_t{64} * 1024;
    constexpr std::uint64_t kMaxOverdrawnBytes = std::uint64_t{4} << 20;
    if (has_refused_) return false;
    if (replay_settings_ != nullptr) {
        if (!replay_room_) replay_room_ = std::make_shared<LoadRoom>(*replay_settings_);
        has_refused_ = !replay_room_->fits(bytes + later_bytes);
    } else if (pace_ == Pace::at_once) {
        has_refused_ = bytes + later_bytes > allocatable_bytes();
    } else {
        overdrawn_bytes_ = bytes > allocatable_bytes() ? overdrawn_bytes_ + bytes + kBytesBetweenChecks : 0;
        has_refused_ = overdrawn_bytes_ > kMaxOverdrawnBytes;
    }
    unchecked_bytes_ = has_refused_ ? 0 : kBytesBetweenChecks;
    return !has_refused_;
}

Status ResultMeter::refusal() const { return replay_room_ ? Status{replay_room_->reply()} : Status{kNoMemoryForRead}; }

Status check_counted_pop(const Context& cx, const Entry& entry, std::uint64_t count, PopOrder order) {
    constexpr std::uint64_t kMaxReplyBytesPerStoredByte = 8;
    constexpr std::size_t kFramingBytes = 8;
    constexpr std::size_t kScoreBytes = 16;
    const ValueRef value = entry.value();
    const TypeOps& ops = type_ops(value.type);
    const std::uint64_t stored_bytes = ops.memory(value);
    const std::uint64_t max_reply_bytes = kMaxReplyBytesPerStoredByte * stored_bytes;
    if (max_reply_bytes <= PoolRoom::kMinRequestBytes || max_reply_bytes <= allocatable_bytes()) return {};
    const std::uint64_t total = ops.count(value);
    count = std::min(count, total);
    std::uint64_t bytes = 0;
    if (order == PopOrder::random) {
        bytes = stored_bytes / total * count;
    } else {
        const std::size_t added_bytes = kFramingBytes + (value.type == Type::zset ? kScoreBytes : 0);
        ops.walk(value, 0, order == PopOrder::last, [&](Bytes element, double) {
            bytes += element.size() + added_bytes;
            return --count != 0;
        });
    }
    return cx.reply().muted() ? Status{} : ResultMeter{cx}.require(bytes);
}

}  // namespace keel
