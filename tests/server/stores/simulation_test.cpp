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
std::map<Bytes, std::uint64_t> simulate_seeds(StoreMode mode, std::size_t shards, std::uint64_t count) {
    std::map<Bytes, std::uint64_t> events;
    for (std::uint64_t seed = test_seed(); seed < test_seed() + count; ++seed) {
        const Outcome outcome = World{{seed, mode, shards}}.simulate();
        if (!outcome.violation.empty()) {
            const std::string trace = World{{seed, mode, shards, Rule::none, true}}.simulate().trace;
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

TEST_CASE("long store simulation", "[.][store-seeds]") {
    for (const StoreMode mode : {kBehind, kThrough}) {
        for (const std::size_t shards : {1U, 2U}) CHECK(simulate_seeds(mode, shards, 15'000).contains("TAKEOVER KEEP"));
    }
}

TEST_CASE("store simulation: a seed determines the run") {
    const Scenario scenario{test_seed(), kBehind, 2, Rule::none, true};
    const std::string first = World{scenario}.simulate().trace;
    CHECK(World{scenario}.simulate().trace == first);
}

struct Control {
    Bytes change;  // after the number of the rule in docs/internals/backing-stores.md
    Rule rule;
    Bytes violation;
    StoreMode mode = kBehind;
    std::uint8_t shards = 1;
};

constexpr Control kControls[] = {
    {"1: a load outlives a write", Rule::write_cancels_load, kWrongCopy},
    {"1: a load outlives an invalidation", Rule::invalidation_cancels_load, kWrongCopy},
    {"2: a stale value is modified", Rule::modify_needs_fresh, kLostUpdate},
    {"2: a missing key is read after a failure", Rule::failure_is_not_null, kWrongNull},
    {"3: a write during a save is ignored", Rule::clean_only_if_unchanged, kLostWrite},
    {"3: an invalidation during a save is ignored", Rule::invalidation_reaches_batch, kWrongCopy, kThrough},
    {"4: pending keys are evicted", Rule::pending_not_evicted, kLostWrite},
    {"4: pending keys are flushed", Rule::flush_refused, kLostWrite},
    {"5: the database ignores the token", Rule::batch_needs_token, kUndoneWrite, kThrough},
    {"5: the database ignores the batch number", Rule::batch_needs_higher_number, kUndoneWrite},
    {"5: an idle holder does not read the row", Rule::fence_checked, kTwoHolders},
    {"6: a refused server takes the fence without the operator", Rule::fence_needs_history, kUndoneWrite},
    {"6: a write-through successor saves its pending keys", Rule::write_through_drops, kRefusedWriteSaved, kThrough},
    {"6: TAKEOVER keeps the replication id", Rule::takeover_changes_id, kUndoneWrite},
    {"6: the id is not fsynced before the claim", Rule::durable_id, kNeedlessRefusal},
    {"7: keys stay fresh on a new holder", Rule::stale_after_claim, kWrongCopy},
    {"7: keys stay fresh after a lost LISTEN", Rule::stale_after_lost_listen, kWrongCopy},
    {"8: a failed job is retried at once", Rule::backoff, kRetryStorm},
    {"8: the breaker never opens", Rule::breaker, kRetryStorm},
    {"9: a rejected batch is sent again whole", Rule::rejected_batch_split, kWrongRejection},
    {"STOREFULL is ignored", Rule::max_pending, kQueueOverflow},
    {"a pending delete has no marker", Rule::delete_marker, kDeletedRowReturned},
    {"the row has no saved offset", Rule::saved_offset, kUndoneWrite},
    {"MIGRATE does not wait for the save", Rule::migrate_waits, kLostWrite, kBehind, 2},
    {"the router ignores markers", Rule::router_sees_markers, kDeletedRowReturned, kBehind, 2},
    {"the handover does not wait for the saves", Rule::handover_waits, kLostWrite, kBehind, 2},
    {"keys stay fresh after the handover", Rule::stale_after_handover, kWrongCopy, kThrough, 2},
    {"keys of another shard's slot are saved", Rule::foreign_not_saved, kUndoneWrite, kBehind, 2},
};

TEST_CASE("store simulation: each disabled rule causes its violation") {
    constexpr std::uint64_t kMaxSeed = 3000;
    for (const Control& control : kControls) {
        INFO(control.change);
        const auto violation = [&control](std::uint64_t seed, Rule disabled) {
            return World{{seed, control.mode, control.shards, disabled}}.simulate().violation;
        };
        std::uint64_t seed = 1;
        while (seed < kMaxSeed && violation(seed, control.rule) != control.violation) ++seed;
        CHECK(seed < kMaxSeed);
        CHECK(violation(seed, Rule::none).empty());
    }
}

}  // namespace
}  // namespace keel::stores::model
