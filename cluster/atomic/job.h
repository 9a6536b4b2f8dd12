// SPDX-License-Identifier: BSD-3-Clause
//
// What the two sides of an atomic slot migration have in common: their environment, their status, and the wait for replicas.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/atomic/host.h"
#include "cluster/atomic/ledger.h"
#include "cluster/atomic/slot_handover.h"
#include "cluster/this_node.h"
#include "protocol/base/clock.h"

namespace keel::cluster {

// DEBUG SLOTMIGRATION: steps that migrations do not take, for tests.
struct MigrationHolds {
    bool prevents_pause = false;     // on the source
    bool prevents_failover = false;  // on the target
};

struct MigrationContext {
    MigrationHost& host;
    ThisNode& node;
    SlotHandover& handover;
    MigrationLedger& ledger;
    const Clock& clock;
    const MigrationHolds& holds;

    [[nodiscard]] const Node& self() const { return node.nodes().self(); }
    [[nodiscard]] bool has_voters() const { return handover.context().host.data().is_voter; }
    // A primary that was absent may have been replaced, and one whose writes are paused may be about to be.
    [[nodiscard]] bool may_take_epoch() const {
        return host.can_write() && !handover.was_absent() && !node.is_silent() && !handover.is_replaced();
    }
    // `cluster-manual-failover-timeout`
    [[nodiscard]] std::int64_t handover_timeout_us() const {
        return handover.context().settings.manual_failover_timeout_ms * 1000;
    }
};

// Waits until the writes up to some point would survive a failover.
class Barrier {
  public:
    static constexpr std::int64_t kShortPatienceUs = 500'000;

    // Starts at the first call that can write. Without voters it also passes after `patience_us`: a stalled replica must not
    // stop migrations.
    [[nodiscard]] bool poll(const MigrationContext& cx, std::int64_t patience_us = kShortPatienceUs);
    [[nodiscard]] bool has_passed() const { return has_passed_; }
    void reset() { offset_.reset(), has_passed_ = false; }

  private:
    std::optional<std::uint64_t> offset_;
    std::int64_t started_us_ = 0;
    bool has_passed_ = false;
};

class MigrationJob {
  public:
    enum class Outcome : std::uint8_t { running, success, failed, cancelled };
    struct Summary {
        std::string name;
        bool is_export = false;
        SlotSet slots;
        std::string peer;
        PeerKind kind = PeerKind::other;
        Outcome outcome = Outcome::running;
        std::string message{};
        // By the steady clock.
        std::int64_t created_us = 0;
        std::int64_t updated_us = 0;
        std::int64_t received_us = 0;  // anything from the peer
        std::int64_t pause_us = 0;     // how long requests had to wait
    };

    virtual ~MigrationJob() = default;
    MigrationJob(const MigrationJob&) = delete;
    MigrationJob& operator=(const MigrationJob&) = delete;

    [[nodiscard]] const Summary& summary() const { return summary_; }
    [[nodiscard]] bool is_running() const { return summary_.outcome == Outcome::running; }
    [[nodiscard]] ChannelId channel() const { return channel_; }
    // As CLUSTER GETSLOTMIGRATIONS shows it.
    [[nodiscard]] Bytes state_name() const;
    void note_received() { summary_.received_us = now(); }

    // False once poll() has nothing left to do. That can be after the outcome is known.
    [[nodiscard]] virtual bool is_active() const = 0;
    // poll() should be called again at once.
    [[nodiscard]] virtual bool has_work() const = 0;
    virtual void poll() = 0;
    // The argument of CLUSTER SYNCSLOTS in upper case, or the text of a reply.
    virtual void on_message(Bytes message) = 0;
    // The channel is closed, or its transfer has failed.
    virtual void on_lost(const std::string& why) = 0;
    // False: it is too late.
    virtual bool abort(Outcome outcome, const std::string& why) = 0;
    // This node is no longer a primary. The shard's next primary continues from the ledger.
    virtual void abandon() = 0;

  protected:
    MigrationJob(const MigrationContext& context, Summary summary);

    [[nodiscard]] virtual Bytes running_state_name() const = 0;
    [[nodiscard]] std::int64_t now() const { return cx_.clock.steady_us(); }
    [[nodiscard]] std::int64_t time_in_state_us() const { return now() - summary_.updated_us; }
    void write_record(MigrationRecord::Step step);
    void close_channel();
    // Sends ACK once per second. False: the peer has been silent for too long.
    [[nodiscard]] bool keep_alive();
    void set_outcome(Outcome outcome, const std::string& message);
    // SLOTSRANGE first last ...
    void append_ranges(std::vector<std::string>& arguments) const;

    const MigrationContext& cx_;
    Summary summary_;
    ChannelId channel_ = 0;
    Barrier barrier_;

  private:
    std::int64_t ack_sent_us_ = 0;
};

}  // namespace keel::cluster
