// SPDX-License-Identifier: BSD-3-Clause
//
// Admission assumes that a write adds about as much as its request has. A handler that can add far more declares that before
// it changes anything, and is refused with OOM if the growth would:
//
//     exceed the `maxmemory` of the server or of the key's namespace by itself, as an oversized SET does
//     end far beyond one of them, even after all possible evictions; not in a transaction or script, which must finish
//     exceed what the process can allocate within `memory-limit`
//
// Invariant: a command from the primary or the AOF is refused only if the process would not survive it. That ends the
// load, or the replica's link.
#pragma once

#include <cstdint>
#include <span>

#include "datatypes/command/context.h"
#include "datatypes/keyspace/pool_room.h"

namespace keel {

// Like any other write, a smaller one may take the server past its limits.
inline constexpr std::uint64_t kMinDeclaredGrowthBytes = std::uint64_t{64} * 1024;

inline constexpr ErrorText kNoMemoryForWrite{
    "OOM The write needs more memory than is free within 'memory-limit'. Change less at a time"};

// From this many arguments on, a write can take much more memory than its request.
inline constexpr std::size_t kManyArguments = 8192;

// An estimate for such a write. Each argument can become an element or a change, and be rewritten for propagation.
[[nodiscard]] inline std::uint64_t bytes_for_arguments(std::span<const Bytes> arguments, bool is_propagated) {
    constexpr std::uint64_t kStoredBytes = 48;
    constexpr std::uint64_t kRewrittenBytes = 64;
    std::uint64_t bytes = 0;
    for (const Bytes argument : arguments) bytes += argument.size();
    return bytes + arguments.size() * kStoredBytes + (is_propagated ? bytes + arguments.size() * kRewrittenBytes : 0);
}

// For a write that needs `bytes` until it has been propagated. An estimate never stops a replay.
inline Status check_write_memory(const Context& cx, std::uint64_t bytes) {
    if (bytes <= PoolRoom::kMinRequestBytes || cx.caller->is_obeyed || cx.args.logged()) [[likely]]
        return {};
    return bytes <= PoolRoom::free_bytes_for_write() ? Status{} : Status{kNoMemoryForWrite};
}

struct Growth {
    int db;
    Bytes key;
    std::uint64_t bytes;
    std::uint64_t freed_bytes = 0;   // of the value that it replaces
    std::uint64_t copied_bytes = 0;  // allocated as well, until the write ends
    bool is_reservation = false;     // it must fit below the limits, in a transaction or script too
    bool is_moved = false;           // from another key, so it adds only to a namespace
};

// What the server knows of its `maxmemory`.
class GrowthLimits {
  public:
    // False on a replica that ignores it.
    [[nodiscard]] virtual bool is_enforced() const = 0;
    [[nodiscard]] virtual std::uint64_t counted_bytes() const = 0;

  protected:
    ~GrowthLimits() = default;
};

// Whether check_growth() would pass. It counts no refusal.
[[nodiscard]] bool has_room_for(const Context& cx, const Growth& growth);
Status check_large_growth(const Context& cx, const Growth& growth);

inline Status check_growth(const Context& cx, const Growth& growth) {
    if (growth.bytes <= kMinDeclaredGrowthBytes) [[likely]]
        return {};
    return check_large_growth(cx, growth);
}

}  // namespace keel
