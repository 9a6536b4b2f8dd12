// SPDX-License-Identifier: BSD-3-Clause
//
// What all parts of one simulated run share: its scenario, clock, randomness and outcome. world.h has the overview.
#pragma once

#include <fmt/core.h>

#include <map>
#include <string>
#include <vector>

#include "conf/settings/stores.h"
#include "protocol/base/bytes.h"
#include "protocol/base/random.h"

namespace keel::stores::model {

using KeyId = std::size_t;
constexpr std::size_t kKeys = 8;
constexpr std::size_t kSlots = kKeys / 2;
constexpr std::int64_t kStepUs = 10'000;
constexpr std::int64_t kSecondUs = 1'000'000;
constexpr std::int64_t kTimeoutUs = 400'000;

constexpr std::size_t slot_of(KeyId key) { return key / 2; }
constexpr KeyId neighbor_of(KeyId key) { return key ^ 1U; }
inline Bytes name_of(KeyId key) { return Bytes{"01234567"}.substr(key, 1); }
inline KeyId key_named(Bytes name) { return static_cast<KeyId>(name.front() - '0'); }

// A control disables one of these in the model. simulation_test.cpp describes them.
enum class Rule : std::uint8_t {
    none,
    write_cancels_load,
    invalidation_cancels_load,
    modify_needs_fresh,
    failure_is_not_null,
    clean_only_if_unchanged,
    invalidation_reaches_batch,
    pending_not_evicted,
    flush_refused,
    max_pending,
    batch_needs_token,
    batch_needs_higher_number,
    fence_checked,
    fence_needs_history,
    write_through_drops,
    takeover_changes_id,
    stale_after_claim,
    stale_after_lost_listen,
    backoff,
    breaker,
    rejected_batch_split,
    delete_marker,
    saved_offset,
    durable_id,
    migrate_waits,
    router_sees_markers,
    handover_waits,
    stale_after_handover,
    foreign_not_saved,
    config_epoch,
    changed_columns_only,
    change_marker,
    change_marker_extended,
    marker_generation,
    save_keeps_age,
    invalidation_reaches_queue,
    refresh_awaited,
    rejection_retried,
    writes_replayed,
};

constexpr Bytes kLostWrite = "an acknowledged write is neither pending nor saved";
constexpr Bytes kFalsePromise = "a write was reported as saved before its commit";
constexpr Bytes kUndoneWrite = "a write that was reported as saved was undone";
constexpr Bytes kLostUpdate = "a command modified an outdated value";
constexpr Bytes kRefusedWriteSaved = "a refused write was saved";
constexpr Bytes kPartialCommit = "a part of a write-through request was committed";
constexpr Bytes kDeletedRowReturned = "a deleted row returned";
constexpr Bytes kWrongCopy = "a fresh copy differs from its row";
constexpr Bytes kWrongNull = "a row was reported as absent without a load";
constexpr Bytes kDirtyRead = "an uncommitted write-through value was read";
constexpr Bytes kWrongRejection = "a valid write was rejected";
constexpr Bytes kWrongIndex = "the index of pending keys differs from the keyspace";
constexpr Bytes kQueueOverflow = "max-pending was exceeded";
constexpr Bytes kRetryStorm = "failed jobs were retried too often";
constexpr Bytes kLateReply = "a reply was held beyond the timeout";
constexpr Bytes kNeedlessRefusal = "a single restart or failover needs the operator";
constexpr Bytes kTwoHolders = "a primary did not notice the loss of the fence";
constexpr Bytes kDamagedColumn = "a save changed a column that no client had written";
constexpr Bytes kLostColumn = "a key became clean, but one of its written columns was not saved";
constexpr Bytes kOldColumn = "a column counts as fresh after its invalidation, or for longer than `fresh`";
constexpr Bytes kOldColumnServed = "an outdated column was served although the database works";
constexpr Bytes kUnsavedSequence = "a valid sequence of writes was not saved";
constexpr Bytes kNoRecovery = "the store did not recover after the faults ended";

struct Scenario {
    std::uint64_t seed;
    StoreMode mode;
    std::size_t shards;
    Rule disabled = Rule::none;
    bool is_traced = false;
    bool has_hashes = false;  // see columns.h
};

struct Outcome {
    Bytes violation;  // the first one
    std::map<Bytes, std::uint64_t> events;
    std::string trace;
};

struct Run {
    explicit Run(const Scenario& chosen) : scenario(chosen), random(chosen.seed) {
        settings.mode = scenario.mode;
        settings.timeout_ms = kTimeoutUs / 1000;
        settings.delay_ms = one_in(3) ? 0 : 150;
        settings.max_pending = one_in(3) ? 4 : 100;
        settings.holds_hashes = scenario.has_hashes;
        settings.fresh_s = 2;
    }

    [[nodiscard]] bool obeys(Rule rule) const { return scenario.disabled != rule; }
    [[nodiscard]] bool is_write_behind() const { return scenario.mode == StoreMode::write_behind; }
    // Some servers then know nothing of changed fields.
    [[nodiscard]] bool has_older_releases() const { return scenario.has_hashes && scenario.seed % 2 == 0; }
    // Of whole rows, for which write-behind allows no other writer.
    [[nodiscard]] bool clients_write(KeyId key) const { return !is_write_behind() || key != 0; }
    [[nodiscard]] bool others_write(KeyId key) const { return key == 0 || (!is_write_behind() && key < 3); }

    bool one_in(std::uint64_t count) { return random.below(count) == 0; }
    // The seed scales all rates, so that faults overlap in some runs and are isolated in others.
    bool fault(std::uint64_t rarity) { return has_faults && one_in(rarity << (scenario.seed % 3)); }
    std::int64_t within(std::int64_t us) {
        return now_us + static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(us)));
    }
    std::string new_id() { return fmt::format("{:040x}", ++last_id); }

    template <class... Details>
    void trace(Bytes event, const Details&... details) {
        if (!scenario.is_traced || !outcome.violation.empty()) return;
        outcome.trace += fmt::format("\n{} ms: {}", now_us / 1000, event);
        ((outcome.trace += fmt::format(" {}", details)), ...);
    }
    // `event` is a literal.
    template <class... Details>
    void count(Bytes event, const Details&... details) {
        ++outcome.events[event];
        trace(event, details...);
    }
    template <class... Details>
    void check(bool holds, Bytes violation, const Details&... details) {
        if (holds || !outcome.violation.empty()) return;
        trace(violation, details...);
        outcome.violation = violation;
    }

    const Scenario scenario;
    Random random;
    StoreSettings settings;
    std::int64_t now_us = kSecondUs;
    bool has_faults = true;
    std::uint64_t last_id = 0;
    std::vector<std::string> marker_texts{""};  // so that cells are cheap to copy
    Outcome outcome;
};

}  // namespace keel::stores::model
