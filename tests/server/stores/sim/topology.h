// SPDX-License-Identifier: BSD-3-Clause
//
// One or two shards: routes keys, and migrates slots key by key or atomically. A slot moves at most once, and all
// servers but deposed primaries learn of it at the same time; tests/sim covers the cluster bus.
#pragma once

#include <deque>

#include "tests/server/stores/sim/shard.h"

namespace keel::stores::model {

class Topology {
  public:
    Topology(Run& run, Ledger& ledger, Table& table) : run_(run), ledger_(ledger), table_(table) {
        for (std::size_t index = 0; index < run.scenario.shards; ++index)
            shards.emplace_back(run, ledger, table, index);
    }

    // After MOVED and ASK.
    [[nodiscard]] std::size_t shard_of(KeyId key) const {
        const std::size_t first = slot_of(key) % run_.scenario.shards;
        const SlotState slot = shards[first].slots[slot_of(key)];
        if (slot != SlotState::migrating) return slot == SlotState::foreign ? 1 - first : first;
        const Cell& cell = shards[first].primary().data[key];
        const bool is_hidden = ledger_[cell.value].is_delete && !run_.obeys(Rule::router_sees_markers);
        return cell.state == KeyState::missing || is_hidden ? 1 - first : first;
    }
    [[nodiscard]] bool is_migrating() { return state() == SlotState::migrating || state() == SlotState::draining; }

    void step() {
        for (Shard& shard : shards) shard.step();
        if (state() == SlotState::migrating) return migrate_key();
        if (state() == SlotState::draining) return drain();
        if (shards.size() == 2 && run_.has_faults && run_.one_in(100)) begin();
    }

    std::deque<Shard> shards;

  private:
    Shard& source() { return shards[slot_ % 2]; }
    Shard& target() { return shards[1 - slot_ % 2]; }
    SlotState& state() { return source().slots[slot_]; }
    [[nodiscard]] std::array<KeyId, 2> keys() const { return {2 * slot_, 2 * slot_ + 1}; }
    // As far as the server knows.
    bool is_source_ready() { return source().primary().host && source().primary().host->writer().has_fence(); }

    void begin() {
        slot_ = run_.random.below(kSlots);
        if (state() != SlotState::served || !is_source_ready()) return;
        state() = run_.one_in(2) ? SlotState::migrating : SlotState::draining;
        if (state() == SlotState::migrating) target().slots[slot_] = SlotState::served;
        run_.trace(state() == SlotState::migrating ? "migrating" : "draining", slot_);
        drain_until_us_ = run_.now_us + 5 * kSecondUs;
    }
    void end(SlotState source_state, Bytes event) {
        state() = source_state;
        run_.count(event, slot_);
    }

    void migrate_key() {
        Member& from = source().primary();
        if (!from.host || !run_.one_in(20)) return;
        if (std::ranges::all_of(keys(), [&](KeyId key) { return from.data[key].state == KeyState::missing; }))
            return end(SlotState::foreign, "slot migrated key by key");
        const KeyId key = keys()[run_.random.below(2)];
        StoreWriter& writer = from.host->writer();
        const Step step =
            next_step(run_.scenario.mode, writer.has_fence(), state(), from.host->state(key), Access::migrate, false);
        if (step == Step::await_fence) return writer.want_fence();
        if (step == Step::run || !run_.obeys(Rule::migrate_waits)) return from.host->drop(key);
        run_.count(writer.expedite(name_of(key)) ? "MIGRATE waits" : "MIGRATE rejected", key);
    }

    void drain() {
        if (!is_source_ready() || !target().primary().host || run_.now_us > drain_until_us_)
            return end(SlotState::served, "migration failed");
        StoreHost& from = *source().primary().host;
        for (const KeyId key : keys()) {
            if (from.state(key) != KeyState::pending || !run_.obeys(Rule::handover_waits)) continue;
            if (!from.writer().expedite(name_of(key))) return end(SlotState::served, "migration failed");
            return run_.count("handover waits", key);
        }
        hand_over(source().primary(), target().primary());
    }
    void hand_over(Member& from, Member& to) {
        for (const KeyId key : keys()) {
            to.data[key] = from.data[key];
            from.host->drop(key);
        }
        to.data.propagate();
        if (run_.obeys(Rule::stale_after_handover)) to.host->invalidate_all();
        target().slots[slot_] = SlotState::served;
        end(SlotState::foreign, "slot migrated atomically");
    }

    Run& run_;
    Ledger& ledger_;
    Table& table_;
    std::size_t slot_ = 0;
    std::int64_t drain_until_us_ = 0;
};

}  // namespace keel::stores::model
