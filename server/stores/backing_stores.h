// SPDX-License-Identifier: BSD-3-Clause
//
// All backing stores of the server, and their background work. It exists only if one is configured.
#pragma once

#include "server/stores/store_gate.h"

namespace keel {

class BackingStores {
  public:
    explicit BackingStores(stores::Dependencies dependencies);
    static Status check_settings(const SettingsView& settings);

    [[nodiscard]] stores::StoreGate& gate() {
        follow_role();
        return gate_;
    }
    [[nodiscard]] stores::StoreList& all() {
        follow_role();
        return stores_;
    }

    // ---- Tasks of the Scheduler

    // Timeouts; gives jobs to waiting connectors, and resumes clients.
    void settle();
    // Returns true if it may have changed data.
    bool work();
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;

    void on_disconnect(const Session& session);
    void reset_counters();

    const stores::Dependencies deps;

  private:
    [[nodiscard]] bool is_serving() const { return !deps.role.is_replica && !deps.loading.active(); }
    [[nodiscard]] bool may_sweep() const {
        return is_serving() && !deps.pause.active() && !deps.keyspace.views.is_buffer_full;
    }
    void follow_role() {
        if (was_serving_ != is_serving()) [[unlikely]]
            on_role_change();
    }
    void on_role_change();

    std::uint64_t last_job_ = 0;
    stores::StoreList stores_;
    stores::StoreGate gate_;
    bool was_serving_ = false;
    std::int64_t settled_us_ = 0;
};

}  // namespace keel
