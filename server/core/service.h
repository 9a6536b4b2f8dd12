// SPDX-License-Identifier: BSD-3-Clause
//
// A feature with work outside requests derives from Service, and overrides what it needs. Its constructor registers it, so
// the event loop, CONFIG SET, CONFIG RESETSTAT, disconnects and the memory limit reach it without naming it.
//
//     all services:      apply_settings(), cron(), on_disconnect(), reset_counters()
//     enabled services:  settle(), work(), next_work_us(), uncounted_bytes()
//
// Invariants:
//   1. Services are called in their Order, and in the order of their construction within one Order.
//   2. A service that is disabled, or does not exist, costs nothing in an event-loop iteration or a request.
//
// Not here: the request path, which calls features directly (server/request/admission_table.h).
#pragma once

#include <cstdint>
#include <vector>

#include "server/core/scheduler.h"

namespace keel {

class Services;
class Session;

class Service {
  public:
    // All that can free memory without losing keys precedes eviction. Search builds its indexes in the memory that is left.
    enum class Order : std::uint8_t { stores, namespaces, sites, tier, eviction, search, other };

    // It starts enabled. `services` must outlive it.
    explicit Service(Services& services, Order order = Order::other);
    virtual ~Service();
    Service(const Service&) = delete;
    Service& operator=(const Service&) = delete;

    // At startup, before the data is loaded, and after every change of any setting. It must be cheap and repeatable.
    virtual void apply_settings() {}
    // `hz` times a second, also while data is loading.
    virtual void cron() {}
    virtual void on_disconnect(Session& /*session*/) {}
    // CONFIG RESETSTAT
    virtual void reset_counters() {}

    // In each iteration, before replies are sent and before blocked clients time out.
    virtual void settle() {}
    // In each iteration, after replies are sent. It limits its own slice, because clients wait while it runs. Returns true if
    // it may have changed data or written to a client.
    virtual bool work() { return false; }
    // When those two must run even if no input arrives, by the steady clock.
    [[nodiscard]] virtual std::int64_t next_work_us(std::int64_t /*now_us*/) const { return kNeverUs; }
    // Bounded memory that is not data, so no key is evicted for it. This is on the path of every write under `maxmemory`.
    [[nodiscard]] virtual std::uint64_t uncounted_bytes() const { return 0; }

  protected:
    void set_enabled(bool is_enabled);

  private:
    friend class Services;

    Services& services_;
    const Order order_;
    bool is_enabled_ = true;
};

// Calls the function of the same name on each Service. One of them may enable or disable services meanwhile. Another can
// then miss that call or get it twice, which its next_work_us() makes up for.
class Services {
  public:
    void apply_settings() const;
    void cron() const;
    void on_disconnect(Session& session) const;
    void reset_counters() const;

    void settle() const;
    [[nodiscard]] bool work() const;
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;
    [[nodiscard]] std::uint64_t uncounted_bytes() const {
        std::uint64_t sum = 0;
        for (const Service* const service : enabled_) sum += service->uncounted_bytes();
        return sum;
    }

  private:
    friend class Service;

    void update_enabled();

    std::vector<Service*> all_;
    std::vector<Service*> enabled_;
};

}  // namespace keel
