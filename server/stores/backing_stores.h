// SPDX-License-Identifier: BSD-3-Clause
//
// All backing stores of the server, and their background work. It exists only once one is configured.
#pragma once

#include "datatypes/keyspace/evict.h"
#include "server/core/backed_slots.h"
#include "server/core/own_writes.h"
#include "server/core/service.h"
#include "server/stores/command_guard.h"
#include "server/stores/slot_drains.h"

namespace keel {

class BackingStores final : public BackedSlots, public CachedRows, public Service {
  public:
    explicit BackingStores(stores::Dependencies dependencies);

    // ---- Settings (store_settings.cpp)

    static Status check_settings(const SettingsView& settings);
    // Fails if a store that the settings no longer have is still needed.
    [[nodiscard]] Status check_removals();
    // Adds, changes and removes stores. Requires that both checks pass, and that no request but CONFIG SET runs.
    void apply_settings() override;
    // For replicas (lifetimes.h).
    [[nodiscard]] std::optional<profile::Setting> published_lifetimes() const;

    // ---- Requests

    [[nodiscard]] stores::StoreGate& gate() {
        follow_role();
        return gate_;
    }
    [[nodiscard]] stores::CommandGuard& guard() {
        follow_role();
        return guard_;
    }
    [[nodiscard]] stores::StoreList& all() {
        follow_role();
        return stores_;
    }
    [[nodiscard]] std::shared_ptr<const KeyLoad> take_commit() { return guard_.take_commit(); }

    void log_unsaved_keys() const;

    // ---- Service

    // Timeouts; gives jobs to waiting connectors, and resumes clients.
    void settle() override;
    bool work() override;
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const override;
    void cron() override { gate().drop_unused(); }
    void on_disconnect(Session& session) override;
    void reset_counters() override;

    // ---- BackedSlots

    void on_slots_changed() override { have_slots_changed_ = true; }
    [[nodiscard]] bool counts_as_present(int db, Bytes key) override;
    [[nodiscard]] Result<bool> drain(std::uint64_t migration, const SlotFilter& slots) override;
    void end_drain(std::uint64_t migration) override;

    // ---- CachedRows

    [[nodiscard]] Rule eviction_rule() const override;
    [[nodiscard]] bool is_row(int db, Bytes key) const override;

    const stores::Dependencies deps;

  private:
    [[nodiscard]] bool is_serving() const { return !deps.role.is_replica && !deps.loading.active(); }
    [[nodiscard]] bool may_write() const { return deps.own_writes.allows(OwnWrite::store_upkeep); }
    void follow_role() {
        if (was_serving_ != is_serving()) [[unlikely]]
            on_role_change();
        if (have_slots_changed_) [[unlikely]]
            follow_slots();
    }
    [[nodiscard]] const StoreSettings* settings_of(const stores::Store& store) const;
    [[nodiscard]] Status check_removal(const stores::Store& store) const;
    void add_store(const StoreSettings& settings);
    void pin_pending_keys();
    void follow_primary_lifetimes();
    void on_role_change();
    void follow_slots();
    void resume_clients();
    void share_commits();
    [[nodiscard]] std::uint64_t progress() const;

    std::uint64_t last_job_ = 0;
    stores::SlotStates slots_;
    stores::StoreList stores_;
    stores::StoreGate gate_;
    stores::CommandGuard guard_;
    stores::SlotDrains drains_;
    std::uint64_t seen_progress_ = 0;
    std::uint64_t seen_batches_ = 0;
    std::string seen_primary_profile_;
    bool have_slots_changed_ = false;
    bool was_serving_ = false;
    std::int64_t settled_us_ = 0;
};

}  // namespace keel
