// SPDX-License-Identifier: BSD-3-Clause
//
// Runs the simulator of sim/world.h: with all rules it must pass, and without any one of them it must fail.
#include <catch2/catch.hpp>

#include "tests/server/stores/sim/world.h"
#include "tests/support/seed.h"

namespace keel::stores::model {
namespace {

constexpr StoreMode kBehind = StoreMode::write_behind;
constexpr StoreMode kThrough = StoreMode::write_through;

// Returns how often each event occurred.
std::map<Bytes, std::uint64_t> simulate_seeds(StoreMode mode, std::size_t shards, std::uint64_t count,
                                              bool has_hashes = false) {
    std::map<Bytes, std::uint64_t> events;
    for (std::uint64_t seed = test_seed(); seed < test_seed() + count; ++seed) {
        const Outcome outcome = World{{seed, mode, shards, Rule::none, false, has_hashes}}.simulate();
        if (!outcome.violation.empty()) {
            const std::string trace = World{{seed, mode, shards, Rule::none, true, has_hashes}}.simulate().trace;
            FAIL(trace << "\nRepeat it with --rng-seed " << seed);
        }
        for (const auto& [event, times] : outcome.events) events[event] += times;
    }
    return events;
}

void simulate_and_expect(StoreMode mode, std::size_t shards, std::vector<Bytes> expected) {
    const auto events = simulate_seeds(mode, shards, 150);
    expected.insert(expected.end(), {"AOF tail lost",
                                     "backup restored",
                                     "files lost",
                                     "lagging replica promoted",
                                     "partial resync",
                                     "full resync",
                                     "automatic succession",
                                     "key adopted",
                                     "marker adopted",
                                     "pending keys dropped",
                                     "late claim",
                                     "claim failed",
                                     "late commit",
                                     "old batch fenced",
                                     "old token fenced",
                                     "job lost",
                                     "connector restart",
                                     "LISTEN lost",
                                     "load invalidated",
                                     "outage",
                                     "breaker open",
                                     "stale read",
                                     "batch split",
                                     "flush",
                                     "flush refused",
                                     "STOREDOWN",
                                     "STOREFULL",
                                     "SYNC 0"});
    if (shards == 2) {
        expected.insert(expected.end(), {"MIGRATE waits", "slot migrated key by key", "handover waits",
                                         "slot migrated atomically", "migration failed"});
    }
    for (const Bytes event : expected) {
        INFO(event);
        CHECK(events.contains(event));
    }
}

TEST_CASE("store simulation: write-behind keeps its guarantees under faults and migrations") {
    simulate_and_expect(
        kBehind, GENERATE(1U, 2U),
        {"write during save", "STOREFENCED", "SYNC stuck", "RETRY", "DISCARD", "TAKEOVER KEEP", "TAKEOVER DROP"});
}

TEST_CASE("store simulation: write-through keeps its guarantees under faults and migrations") {
    simulate_and_expect(kThrough, GENERATE(1U, 2U),
                        {"write-through OK", "UNCERTAIN", "STOREREJECTED", "abandoned write dropped"});
}

TEST_CASE("store simulation: saves of hashes leave other columns intact, and those stay fresh") {
    const StoreMode mode = GENERATE(kBehind, kThrough);
    const auto events = simulate_seeds(mode, GENERATE(1U, 2U), 50, true);
    CHECK(events.contains("outside update"));
    CHECK(events.contains("refresh awaited") == (mode == kBehind));
    CHECK(events.contains("earlier value replayed") == (mode == kBehind));
}

TEST_CASE("store simulation: a claim may arrive after the faults have ended") {
    CHECK(World{{11811, kBehind, GENERATE(1U, 2U)}}.simulate().violation.empty());
}

TEST_CASE("store simulation: a holder does not return to its generation after an older release") {
    CHECK(World{{1318, kBehind, GENERATE(1U, 2U), Rule::none, false, true}}.simulate().violation.empty());
}

TEST_CASE("long store simulation", "[.][store-seeds]") {
    const StoreMode mode = GENERATE(kBehind, kThrough);
    const std::size_t shards = GENERATE(1U, 2U);
    SECTION("strings") { CHECK(simulate_seeds(mode, shards, 15'000).contains("TAKEOVER KEEP")); }
    SECTION("hashes") { CHECK(simulate_seeds(mode, shards, 3000, true).contains("outside update")); }
}

TEST_CASE("store simulation: a seed determines the run") {
    const Scenario scenario{test_seed(), kBehind, 2, Rule::none, true};
    const std::string first = World{scenario}.simulate().trace;
    CHECK(World{scenario}.simulate().trace == first);
}

struct Control {
    Bytes change;  // after the number of the rule in docs/internals/backing-stores.md
    Bytes violation;
    Rule rule;
    StoreMode mode = kBehind;
    std::uint8_t shards = 1;
    std::uint64_t first_seed = 1;  // of the search, where the violation is rare; an outdated one only costs time
    bool has_hashes = false;
};

constexpr Control kControls[] = {
    {"1: a load outlives a write", kWrongCopy, Rule::write_cancels_load},
    {"1: a load outlives an invalidation", kWrongCopy, Rule::invalidation_cancels_load},
    {"2: a stale value is modified", kLostUpdate, Rule::modify_needs_fresh},
    {"2: a missing key is read after a failure", kWrongNull, Rule::failure_is_not_null},
    {"3: a write during a save is ignored", kLostWrite, Rule::clean_only_if_unchanged},
    {"3: an invalidation during a save is ignored", kWrongCopy, Rule::invalidation_reaches_batch, kThrough},
    {"4: pending keys are evicted", kLostWrite, Rule::pending_not_evicted},
    {"4: pending keys are flushed", kLostWrite, Rule::flush_refused},
    {"5: the database ignores the token", kUndoneWrite, Rule::batch_needs_token, kThrough},
    {"5: the database ignores the batch number", kUndoneWrite, Rule::batch_needs_higher_number},
    {"5: an idle holder does not read the row", kTwoHolders, Rule::fence_checked},
    {"6: a refused server takes the fence without the operator", kUndoneWrite, Rule::fence_needs_history},
    {"6: a write-through successor saves its pending keys", kRefusedWriteSaved, Rule::write_through_drops, kThrough, 1,
     217},
    {"6: TAKEOVER keeps the replication id", kUndoneWrite, Rule::takeover_changes_id},
    {"6: the id is not fsynced before the claim", kNeedlessRefusal, Rule::durable_id, kBehind, 1, 88},
    {"7: keys stay fresh on a new holder", kWrongCopy, Rule::stale_after_claim},
    {"7: keys stay fresh after a lost LISTEN", kWrongCopy, Rule::stale_after_lost_listen},
    {"8: a failed job is retried at once", kRetryStorm, Rule::backoff},
    {"8: the breaker never opens", kRetryStorm, Rule::breaker},
    {"9: a rejected batch is sent again whole", kWrongRejection, Rule::rejected_batch_split},
    {"10: whole rows are saved", kDamagedColumn, Rule::changed_columns_only, kBehind, 1, 1, true},
    {"10: the changed fields are known only in memory", kDamagedColumn, Rule::change_marker, kBehind, 1, 1, true},
    {"10: a marker has only the first write", kLostColumn, Rule::change_marker_extended, kBehind, 1, 1, true},
    {"10: an older release passes on the generation", kLostColumn, Rule::marker_generation, kBehind, 1, 542, true},
    {"11: a save makes a hash fresh", kOldColumn, Rule::save_keeps_age, kThrough, 1, 1, true},
    {"11: an invalidation of a queued hash is ignored", kOldColumn, Rule::invalidation_reaches_queue, kBehind, 1, 1,
     true},
    {"11: a request uses an outdated pending hash", kOldColumnServed, Rule::refresh_awaited, kBehind, 1, 1, true},
    {"12: a rejection is final", kUnsavedSequence, Rule::rejection_retried},
    {"12: only final values are saved", kUnsavedSequence, Rule::writes_replayed},
    {"STOREFULL is ignored", kQueueOverflow, Rule::max_pending},
    {"a pending delete has no marker", kDeletedRowReturned, Rule::delete_marker},
    {"the row has no saved offset", kUndoneWrite, Rule::saved_offset},
    {"MIGRATE does not wait for the save", kLostWrite, Rule::migrate_waits, kBehind, 2},
    {"the router ignores markers", kDeletedRowReturned, Rule::router_sees_markers, kBehind, 2},
    {"the handover does not wait for the saves", kLostWrite, Rule::handover_waits, kBehind, 2},
    {"keys stay fresh after the handover", kWrongCopy, Rule::stale_after_handover, kThrough, 2, 82},
    {"keys of another shard's slot are saved", kUndoneWrite, Rule::foreign_not_saved, kBehind, 2, 384},
    {"a deposed cluster primary takes the fence back", kWrongCopy, Rule::config_epoch, kThrough, 2, 42},
};

TEST_CASE("store simulation: each disabled rule causes its violation") {
    constexpr std::uint64_t kMaxSeed = 3000;
    for (const Control& control : kControls) {
        INFO(control.change);
        const auto violation = [&control](std::uint64_t seed, Rule disabled) {
            return World{{seed, control.mode, control.shards, disabled, false, control.has_hashes}}
                .simulate()
                .violation;
        };
        std::uint64_t seed = control.first_seed;
        while (seed < kMaxSeed && violation(seed, control.rule) != control.violation) ++seed;
        CHECK(seed < kMaxSeed);
        CHECK(violation(seed, Rule::none).empty());
    }
}

}  // namespace
}  // namespace keel::stores::model
