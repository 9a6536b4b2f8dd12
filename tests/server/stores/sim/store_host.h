// SPDX-License-Identifier: BSD-3-Clause
//
// One server process: the production LoadQueue and StoreWriter, and what the server does around them.
#pragma once

#include "tests/server/stores/sim/dataset.h"
#include "tests/server/stores/sim/table.h"

namespace keel::stores::model {

using SlotStates = std::array<SlotState, kSlots>;

class StoreHost final : public StoreWriter::Host {
  public:
    StoreHost(Run& run, Ledger& ledger, Dataset& data, const SlotStates& slots)
        : run_(run), ledger_(ledger), data_(data), slots_(slots) {}

    LoadQueue& loads() { return loads_; }
    StoreWriter& writer() { return writer_; }
    [[nodiscard]] SlotState slot_state(KeyId key) const { return outdated_slots_.value_or(slots_)[slot_of(key)]; }
    // Until it stops or crashes, it learns of no migration.
    void partition() { outdated_slots_ = slots_; }
    [[nodiscard]] bool still_serves(KeyId key) const { return outdated_slots_ && slot_state(key) == SlotState::served; }
    [[nodiscard]] KeyState state(KeyId key) const {
        if (!run_.obeys(Rule::delete_marker) && writer_.pending().find(name_of(key))) return KeyState::pending;
        return data_[key].state == KeyState::missing && absent_[key] != 0 ? KeyState::absent : data_[key].state;
    }
    [[nodiscard]] Version value(KeyId key) const {
        if (state(key) == KeyState::missing) return 0;
        return state(key) == KeyState::absent ? absent_[key] : data_[key].value;
    }

    // ---- The role

    void start(std::uint64_t config_epoch = 0) {
        config_epoch_ = config_epoch;
        for (KeyId key = 0; key < kKeys; ++key) {
            if (data_[key].state != KeyState::pending) continue;
            writer_.adopt(name_of(key), run_.now_us);
            run_.count(ledger_[value(key)].is_delete ? "marker adopted" : "key adopted", key, "=", value(key));
        }
        make_all_stale();
        writer_.start();
    }
    void stop() {
        outdated_slots_.reset();
        writer_.stop();
        loads_.fail_all(Error{"STOREMISS"});
    }
    void step() {
        if (loads_.next_tick_us() <= run_.now_us) loads_.tick(run_.now_us);
        if (!run_.obeys(Rule::breaker)) loads_.close_breaker();
        writer_.tick(run_.now_us);
        if (run_.one_in(3)) writer_.clean_saved();
        if (writer_.has_keys_to_drop() && run_.one_in(2)) {
            run_.count(writer_.has_fence() ? "abandoned write dropped" : "pending keys dropped", history().id());
            writer_.drop_some();
        }
        if (run_.fault(15)) expire(run_.random.below(kKeys));
        if (run_.fault(15)) evict(run_.random.below(kKeys));
        if (run_.fault(300)) flush();
    }

    // ---- Writes

    std::shared_ptr<const KeyLoad> write(const Versions& versions) {
        for (const Version version : versions) {
            const KeyId key = ledger_[version].key;
            const auto earlier = writer_.pending().find(name_of(key));
            const bool is_running = earlier && (*earlier)->state == PendingWrites::State::running;
            run_.count(is_running ? "write during save" : "write", key, "=", version, history().id(), offset());
            if (!is_running || run_.obeys(Rule::clean_only_if_unchanged)) writer_.on_write(name_of(key), run_.now_us);
            const bool is_stored = !ledger_[version].is_delete || run_.obeys(Rule::delete_marker);
            data_[key] = {is_stored ? KeyState::pending : KeyState::missing, version, version};
            absent_[key] = 0;
        }
        data_.propagate();
        return writer_.end_request();
    }
    StoreWriter::Job take_job(std::uint64_t connector, Versions& rows) {
        const auto encode = [&](Bytes name, bool is_forced, std::string& names) -> Result<std::size_t> {
            if (slot_state(key_named(name)) == SlotState::foreign && !is_forced &&
                run_.obeys(Rule::foreign_not_saved)) {
                run_.count("foreign key listed", name);
                return Error{"the slot belongs to another shard"};
            }
            names += name;
            return std::size_t{run_.one_in(8) ? 1U << 20 : 1U};  // a large value ends the batch
        };
        StoreWriter::Job job = writer_.take(connector, run_.now_us, encode);
        for (const char& name : job.rows) rows.push_back(data_[key_named({&name, 1})].value);
        run_.check(rows.size() == job.row_count, kWrongIndex);
        return job;
    }

    // ---- Clean keys

    void on_loaded(KeyId key, Version row) {
        if (!may_cache(slot_state(key), state(key), data_[key].state != KeyState::missing)) return;
        run_.count("load", key, "=", row, history().id());
        data_[key].value = row;
        make_clean(key);
    }
    void invalidate(KeyId key) {
        if (run_.obeys(Rule::invalidation_cancels_load)) loads_.invalidate(name_of(key));
        if (run_.obeys(Rule::invalidation_reaches_batch)) writer_.invalidate(name_of(key));
        if (state(key) != KeyState::pending) drop(key);
    }
    void invalidate_all() {
        loads_.invalidate_all();
        writer_.invalidate_all();
        sweep();
    }
    void drop(KeyId key) {
        absent_[key] = 0;
        if (data_[key].state != KeyState::missing) set_state(key, KeyState::missing);
    }

  private:
    [[nodiscard]] const repl::History& history() const override { return data_.history(); }
    [[nodiscard]] std::uint64_t offset() const override { return history().offset(); }
    [[nodiscard]] std::uint64_t config_epoch() const override { return config_epoch_; }
    void mark_saved(Bytes name) override {
        const KeyId key = key_named(name);
        run_.check(ledger_[data_[key].value].was_committed, kLostWrite, data_[key].value);
        const bool is_leaving = slot_state(key) == SlotState::migrating || slot_state(key) == SlotState::foreign;
        is_leaving ? drop(key) : make_clean(key);
    }
    void discard(Bytes name) override { drop(key_named(name)); }
    void make_all_stale() override {
        if (run_.obeys(Rule::stale_after_claim)) sweep();
    }

    void set_state(KeyId key, KeyState state) {
        data_[key].state = state;
        data_.propagate();
    }
    void make_clean(KeyId key) {
        absent_[key] = ledger_[data_[key].value].is_delete ? data_[key].value : 0;
        set_state(key, absent_[key] != 0 ? KeyState::missing : KeyState::fresh);
    }
    void sweep() {
        for (KeyId key = 0; key < kKeys; ++key) {
            if (state(key) != KeyState::stale) expire(key);
        }
    }
    void expire(KeyId key) {
        if (state(key) == KeyState::fresh) return set_state(key, KeyState::stale);
        if (state(key) != KeyState::pending) drop(key);
    }
    void evict(KeyId key) {
        if (state(key) != KeyState::pending || !run_.obeys(Rule::pending_not_evicted)) drop(key);
    }
    void flush() {
        if (writer_.pending().key_count() != 0 && run_.obeys(Rule::flush_refused)) return run_.count("flush refused");
        run_.count("flush");
        for (KeyId key = 0; key < kKeys; ++key) drop(key);
    }

    std::uint64_t config_epoch_ = 0;
    Run& run_;
    Ledger& ledger_;
    Dataset& data_;
    const SlotStates& slots_;
    std::optional<SlotStates> outdated_slots_;
    std::array<Version, kKeys> absent_{};  // not replicated
    std::uint64_t last_job_ = 0;
    LoadQueue loads_{"", kTimeoutUs, run_.random, last_job_};
    LoadQueue unused_loads_{"", kTimeoutUs, run_.random, last_job_};
    StoreWriter writer_{run_.settings, *this, run_.obeys(Rule::write_cancels_load) ? loads_ : unused_loads_,
                        run_.random, last_job_};
};

}  // namespace keel::stores::model
