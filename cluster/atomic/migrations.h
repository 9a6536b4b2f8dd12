// SPDX-License-Identifier: BSD-3-Clause
//
// All atomic slot migrations of a node: admits them, routes their messages, and derives from the ledger which slots are
// fenced and which keys are hidden. docs/internals/slot-migration.md explains the protocol.
//
// Invariants (poll() asserts 1):
//   1. On a primary, each ledger record has an active job. A replica has no active job.
//   2. A slot is in at most one running export, and at most one import that still receives.
//   3. The source is told ABORTED only after a majority of this shard's voters has a record that says so.
#pragma once

#include <list>
#include <memory>
#include <span>

#include "cluster/atomic/slot_export.h"
#include "cluster/atomic/slot_import.h"
#include "protocol/base/random.h"

namespace keel::cluster {

class AtomicMigrations {
  public:
    using Jobs = std::list<std::unique_ptr<MigrationJob>>;

    AtomicMigrations(MigrationHost& host, ThisNode& node, MigrationLedger& ledger, const Clock& clock, Random& random);

    // ---- Commands. An error is the reply.

    [[nodiscard]] Status check_start() const;
    [[nodiscard]] Status check_export(const SlotSet& slots, Bytes target) const;
    // The arguments have passed both checks. An empty name: a new one.
    void start_export(const SlotSet& slots, Bytes target, const std::string& name = {});
    // CLUSTER MIGRATION IMPORT. Returns the name.
    [[nodiscard]] Result<std::string> request_import(const SlotSet& slots);
    // Cancels the jobs that `is_wanted` selects, unless it is too late. Returns their number.
    std::size_t cancel(const std::function<bool(const MigrationJob::Summary&)>& is_wanted);
    // The keys of these slots were deleted by a command that the stream of a migration cannot carry.
    void on_flush(const SlotSet& slots);
    [[nodiscard]] MigrationHolds& holds() { return holds_; }

    // ---- Channels. After a success, establish() and resolve() reply through the host.

    [[nodiscard]] Status establish(ChannelId channel, const SyncRequest& request);
    [[nodiscard]] Status resolve(ChannelId channel, const SyncRequest& request);
    void on_message(ChannelId channel, Bytes message);
    void on_activity(ChannelId channel);
    void on_lost(ChannelId channel, const std::string& why);

    // ---- Time and state

    // Once the data is loaded; then after each event, and ten times a second.
    void poll();
    // Before the data is loaded: records that are applied now belong to the past.
    void set_loading(bool is_loading) { is_loading_ = is_loading; }
    [[nodiscard]] bool is_idle() const { return active_.empty() && cx_.ledger.version() == idle_version_; }
    [[nodiscard]] bool has_work() const;
    // Newest first.
    [[nodiscard]] const Jobs& jobs() const { return jobs_; }
    // Slots of running migrations.
    [[nodiscard]] SlotSet migrating() const;
    // Their keys are copies: clients do not see them, and they neither expire nor are evicted.
    [[nodiscard]] const SlotSet& hidden() const { return hidden_; }
    // Fenced slots whose requests should wait rather than fail.
    [[nodiscard]] const SlotSet& paused() const { return paused_; }

  private:
    struct Question {
        ChannelId channel;
        SyncRequest request;
        std::optional<Barrier> barrier{};  // behind the record that says "aborted"
    };

    [[nodiscard]] std::string new_name();
    template <typename Job, typename... Arguments>
    Job& add(Arguments&&... arguments);
    [[nodiscard]] MigrationJob* find(ChannelId channel) const;
    [[nodiscard]] SlotImport* find_import(Bytes name) const;
    [[nodiscard]] Status check_import(const SlotSet& slots, const MigrationJob* except) const;
    void on_record(const MigrationRecord* previous, const MigrationRecord& next);
    void resume_jobs();
    [[nodiscard]] bool answer(Question& question);
    void update_slots();
    void trim_history();

    MigrationHolds holds_;
    const MigrationContext cx_;
    Random& random_;
    Jobs jobs_;
    std::vector<MigrationJob*> active_;
    std::vector<Question> questions_;
    SlotSet hidden_;
    SlotSet paused_;
    std::uint64_t idle_version_ = 0;  // of the ledger, when it was last seen empty with nothing to do
    bool is_loading_ = true;
};

}  // namespace keel::cluster
