// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/rdb/long_restore.h"

#include "datatypes/core/rdb_tags.h"
#include "datatypes/keyspace/pool_room.h"
#include "persistence/crc64.h"
#include "persistence/rdb/dump.h"
#include "persistence/rdb/reader.h"

namespace keel::rdb {

std::unique_ptr<Precomputation> LongRestore::plan(const Context& cx, PrecomputationInputs& inputs, Bytes payload) {
    if (payload.size() < kMinBytes || !check_footer(payload, cx.settings, false)) return nullptr;
    // At once, the value may use the reserve of `memory-limit` until keys have been evicted for it.
    constexpr std::uint64_t kBytesPerPayloadByte = 8;
    if (payload.size() > PoolRoom::free_bytes() / kBytesPerPayloadByte) return nullptr;
    const std::optional<Type> type = type_of(static_cast<RdbTag>(payload.front()));
    if (!type || type_ops(*type).load_in_steps == nullptr) return nullptr;
    return std::make_unique<LongRestore>(inputs.share(payload), cx.settings);
}

std::uint64_t LongRestore::estimated_ns() const {
    constexpr std::uint64_t kByteNs = 10;
    return kByteNs * payload_->size;
}

Steps LongRestore::compute() {
    constexpr std::size_t kCheckedPerStep = std::size_t{64} * 1024;
    const Bytes payload = payload_->bytes();
    const std::size_t checked_bytes = payload.size() - sizeof(std::uint64_t);
    std::uint64_t checksum = 0;
    const auto check = [&](std::size_t from, std::size_t to) {
        checksum = crc64(payload.substr(from, to - from), checksum);
    };
    KEEL_AWAIT(for_parts(checked_bytes, kCheckedPerStep, check));
    has_valid_checksum_ = checksum == load_le<std::uint64_t>(payload.data() + checked_bytes);
    if (!has_valid_checksum_) co_return;

    Reader in = reader_of(payload, room_);
    const auto tag = static_cast<RdbTag>(in.byte().value_or(0));
    KEEL_AWAIT(type_ops(*type_of(tag)).load_in_steps(tag, in, encodings_, outcome_));
    if (!outcome_.status && room_.has_refused()) outcome_.status = room_.reply();
    if (outcome_.status && in.left() != 0) outcome_.status = kBehindValue;
}

}  // namespace keel::rdb
