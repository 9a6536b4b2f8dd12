// SPDX-License-Identifier: BSD-3-Clause
//
// Commands in an AOF or a replication stream that delete all keys of some hash slots:
//
//     TRIMSLOTS RANGES count first last [first last ...]      Redis, after an atomic slot migration
//     CLUSTER FLUSHSLOT slot [ASYNC | SYNC]                   Valkey and keel
//
// They also replay without cluster mode, as in keel-check-aof. Not here: deleting the keys (log_applier.cpp).
#pragma once

#include <bitset>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/bytes.h"

namespace keel {

class Database;

using DeletedSlots = std::bitset<kSlotCount>;

// Returns nothing for any other command, and for invalid arguments.
[[nodiscard]] std::optional<DeletedSlots> parse_slot_deletion(std::span<const Bytes> words);

// Without cluster mode there is no index by slot, and all keys are scanned.
[[nodiscard]] std::vector<std::string> keys_in_slots(Database& db, const DeletedSlots& slots, bool cluster_mode);

}  // namespace keel
