// SPDX-License-Identifier: BSD-3-Clause
//
// The tier, as the limit of one namespace sees it. server/tier/namespace_cooling.h implements it.
#pragma once

#include <cstdint>

namespace keel {

// What the tier does for a namespace that reaches its limit.
enum class Relief : std::uint8_t {
    none,     // the policy applies
    coming,   // writers wait
    overdue,  // writers are refused, and no key is evicted
};

// All methods require that the server has a tier.
class LimitCooling {
  public:
    LimitCooling() = default;
    virtual ~LimitCooling() = default;
    LimitCooling(const LimitCooling&) = delete;
    LimitCooling& operator=(const LimitCooling&) = delete;

    [[nodiscard]] virtual Relief relief() const = 0;
    // The namespace evicts whatever relief() says, because its own writes have filled it.
    [[nodiscard]] virtual bool must_evict() const = 0;
    // The namespace is above its limit, and eviction has found no key. Afterwards must_evict() is false.
    virtual void note_failed_eviction() = 0;
    // One slice. Returns false if it had nothing to do.
    virtual bool work() = 0;
    // After each work(), once its changes are counted. `is_awaited`: writers depend on the tier now.
    virtual void check_progress(bool is_awaited) = 0;
    [[nodiscard]] virtual std::int64_t next_work_us() const = 0;
};

}  // namespace keel
