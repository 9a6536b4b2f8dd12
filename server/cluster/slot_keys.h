// SPDX-License-Identifier: BSD-3-Clause
//
// The keys of a hash slot in all databases.
#pragma once

#include <cstddef>
#include <cstdint>

namespace keel {

class Effects;
class Keyspace;

[[nodiscard]] std::size_t count_keys(const Keyspace& keyspace, unsigned slot);
// From the first `samples` keys of each database.
[[nodiscard]] std::uint64_t estimate_slot_memory(const Keyspace& keyspace, unsigned slot, std::size_t samples);
// Deletes some hundred keys, and replicates that as UNLINK. `cursor` begins at 0. False: the slot is empty.
bool delete_some_keys(Keyspace& keyspace, Effects& effects, unsigned slot, std::uint64_t& cursor);

}  // namespace keel
