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

    // False for strings, and for a release that saves whole rows and leaves change markers as they are.
    [[nodiscard]] bool tracks_fields() const { return settings_.holds_hashes; }
    // Whether a loaded column of the key is older than `fresh`, or differs from the row although nothing is on its way.
    [[nodiscard]] bool has_old_column(KeyId key, const Table& table, bool is_up_to_date) const {
        const Cell& cell = data_[key];
        if (!tracks_fields() || ledger_[cell.value].is_delete) return false;
        if (cell.loaded_ms == 0) return cell.state == KeyState::fresh;
        if (now_ms() > cell.loaded_ms + fresh_ms() + kStepUs / 1000) return true;
        return is_up_to_date && cell.columns[kApplicationColumn] != table.columns(key)[kApplicationColumn];
    }
    [[nodiscard]] bool counts_as_fresh(KeyId key) const {
        const PendingWrites::Key* const pending = writer_.pending().find_key(name_of(key));
        if (pending == nullptr) return state(key) == KeyState::fresh;
        return pending->hash && writer_.hashes().stale_at(*pending->hash) > now_ms();
    }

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
            writer_.adopt({name_of(key), ledger_[value(key)].is_delete, run_.marker_texts[data_[key].marker]},
                          run_.now_us);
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
        if (writer_.has_fence() && writer_.hashes().lacks_markers() && run_.one_in(3)) writer_.tidy_some();
        if (writer_.has_keys_to_drop() && run_.one_in(2)) {
            run_.count(writer_.has_fence() ? "abandoned write dropped" : "pending keys dropped", history().id());
            writer_.tidy_some();
        }
        for (KeyId key = 0; run_.scenario.has_hashes && key < kKeys; ++key) {
            if (state(key) == KeyState::fresh && data_[key].stale_ms <= now_ms()) expire(key);
            const PendingWrites::Key* const pending = writer_.pending().find_key(name_of(key));
            const bool is_stray = pending != nullptr && pending->hash && pending->hash->is_stray;
            run_.check(!is_stray || !run_.obeys(Rule::change_marker), kNeedlessRefusal, key);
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
            if (!is_running || run_.obeys(Rule::clean_only_if_unchanged)) report_write(version);
            write_column(version);
            const bool is_stored = !ledger_[version].is_delete || run_.obeys(Rule::delete_marker);
            data_[key].state = is_stored ? KeyState::pending : KeyState::missing;
            data_[key].value = data_[key].last_write = version;
            absent_[key] = 0;
        }
        data_.propagate();
        return writer_.end_request();
    }
    void take_job(std::uint64_t connector, Statement& statement) {
        const auto encode = [&](const PendingWrites::Key& key, const WriteJournal::Step* earlier,
                                std::string& names) -> Result<std::size_t> {
            const Bytes name = key.name;
            if (key.write->rejection_count != 0 && !run_.obeys(Rule::rejection_retried)) return Error{"final"};
            if (slot_state(key_named(name)) == SlotState::foreign && !key.write->is_forced &&
                run_.obeys(Rule::foreign_not_saved)) {
                run_.count("foreign key listed", name);
                return Error{"the slot belongs to another shard"};
            }
            statement.rows.resize(names.size());
            statement.images.resize(names.size());
            names += name;
            earlier != nullptr ? add_step(*earlier, statement) : add_row(key, statement);
            return std::size_t{run_.has_faults && run_.one_in(8) ? 1U << 20 : 1U};  // a large value ends the batch
        };
        const bool allows_repeats = run_.obeys(Rule::writes_replayed) && tracks_fields() == run_.scenario.has_hashes;
        statement.job = writer_.take(connector, allows_repeats, run_.now_us, encode);
        statement.rows.resize(statement.job.rows.size());
        run_.check(statement.rows.size() == statement.job.row_count, kWrongIndex);
    }

    // ---- Clean keys

    void on_loaded(KeyId key, Version row, const Columns& columns) {
        if (!may_cache(slot_state(key), state(key), data_[key].state != KeyState::missing)) return;
        run_.count("load", key, "=", row, history().id());
        data_[key].value = row;
        data_[key].columns = columns;
        data_[key].loaded_ms = static_cast<std::uint32_t>(now_ms());
        make_clean(key, INT64_MAX);
    }
    void invalidate(KeyId key) {
        if (run_.obeys(Rule::invalidation_cancels_load)) loads_.invalidate(name_of(key));
        const auto write = writer_.pending().find(name_of(key));
        const bool is_queued = write && (*write)->state == PendingWrites::State::queued;
        if (is_queued && !run_.obeys(Rule::invalidation_reaches_queue)) return;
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
    [[nodiscard]] UnixMs now_ms() const override { return run_.now_us / 1000; }
    [[nodiscard]] UnixMs fresh_ms() const { return UnixMs{settings_.fresh_s} * 1000; }
    void set_change_marker(Bytes name, Bytes text) override {
        if (!run_.obeys(Rule::change_marker)) return;
        data_[key_named(name)].marker = static_cast<std::uint32_t>(text.empty() ? 0 : run_.marker_texts.size());
        run_.marker_texts.emplace_back(text);
        if (!is_writing_) data_.propagate();
    }
    void extend_change_marker(Bytes name, Bytes text) override {
        const std::uint32_t marker = data_[key_named(name)].marker;
        if (marker != 0 && run_.obeys(Rule::change_marker_extended))
            set_change_marker(name, run_.marker_texts[marker] + std::string{text});
    }
    void mark_saved(Bytes name, UnixMs stale_at) override {
        const KeyId key = key_named(name);
        for (std::size_t column = 0; run_.scenario.has_hashes && column < kApplicationColumn; ++column) {
            const Version value = data_[key].columns[column];
            run_.check(value == 0 || ledger_[value].has_reached_column, kLostColumn, value);
        }
        if (tracks_fields()) data_[key].marker = 0;
        run_.check(ledger_[data_[key].value].was_committed, kLostWrite, data_[key].value);
        const bool is_leaving = slot_state(key) == SlotState::migrating || slot_state(key) == SlotState::foreign;
        is_leaving ? drop(key) : make_clean(key, run_.obeys(Rule::save_keeps_age) ? stale_at : INT64_MAX);
    }
    void discard(Bytes name) override {
        if (tracks_fields()) data_[key_named(name)].marker = 0;
        drop(key_named(name));
    }
    void make_all_stale() override {
        if (run_.obeys(Rule::stale_after_claim)) sweep();
    }

    void report_write(Version version) {
        const Ledger::Write& write = ledger_[version];
        const Cell& cell = data_[write.key];
        const Bytes field = name_of(write.column);
        std::string content = tracks_fields() ? "" : std::to_string(version);
        if (tracks_fields()) WriteJournal::append_field(content, field, std::to_string(version));
        KeyChange change{.is_delete = write.is_delete, .fields = {&field, 1}};
        if (!write.is_delete) change.content = content;
        if (!write.is_delete && cell.state != KeyState::pending && cell.state != KeyState::missing)
            change.stale_at = cell.state == KeyState::fresh ? cell.stale_ms : 0;
        is_writing_ = true;
        writer_.on_write(name_of(write.key), change, run_.now_us);
        is_writing_ = false;
    }
    void write_column(Version version) {
        const Ledger::Write& write = ledger_[version];
        Cell& cell = data_[write.key];
        cell.was_deleted = write.is_delete || (cell.was_deleted && cell.state == KeyState::pending);
        if (write.is_delete || cell.state == KeyState::missing) {
            cell.columns = {};
            cell.loaded_ms = 0;
        }
        if (!write.is_delete) cell.columns[write.column] = static_cast<std::uint32_t>(version);
    }
    void add_row(const PendingWrites::Key& key, Statement& statement) const {
        const Cell& cell = data_[key_named(key.name)];
        RowImage image{cell.columns, {}, ledger_[cell.value].is_delete, cell.was_deleted};
        if (!key.hash || key.hash->changes.kind == RowChanges::Kind::whole || !run_.obeys(Rule::changed_columns_only)) {
            image.changed.set();
        } else {
            for (const std::string& field : key.hash->changes.fields) image.changed.set(key_named(field));
        }
        statement.rows.push_back(cell.value);
        statement.images.push_back(image);
    }
    // The journal does not have the version of a delete, so the present one stands for it.
    void add_step(const WriteJournal::Step& step, Statement& statement) const {
        run_.count("earlier value replayed");
        Version version = step.text.empty() ? 0 : std::stoul(step.text);
        RowImage image{.is_delete = step.is_delete};
        for (const auto& [field, value] : step.fields) {
            image.changed.set(key_named(field));
            image.columns[key_named(field)] = static_cast<std::uint32_t>(std::stoul(value.value_or("0")));
            version = std::max<Version>(version, image.columns[key_named(field)]);
        }
        statement.rows.push_back(step.is_delete ? data_[key_named(step.write->keys.front().name)].value : version);
        statement.images.push_back(image);
    }

    static StoreSettings settings_of_release(Run& run) {
        StoreSettings settings = run.settings;
        if (run.has_older_releases() && run.has_faults && run.one_in(3)) settings.holds_hashes = false;
        return settings;
    }

    void set_state(KeyId key, KeyState state) {
        data_[key].state = state;
        data_.propagate();
    }
    void make_clean(KeyId key, UnixMs stale_at) {
        data_[key].stale_ms = static_cast<std::uint32_t>(std::min(stale_at, now_ms() + fresh_ms()));
        const KeyState clean = stale_at > now_ms() ? KeyState::fresh : KeyState::stale;
        absent_[key] = ledger_[data_[key].value].is_delete ? data_[key].value : 0;
        set_state(key, absent_[key] != 0 ? KeyState::missing : clean);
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
    const StoreSettings settings_ = settings_of_release(run_);
    bool is_writing_ = false;
    std::optional<SlotStates> outdated_slots_;
    std::array<Version, kKeys> absent_{};  // not replicated
    std::uint64_t last_job_ = 0;
    LoadQueue loads_{"", kTimeoutUs, run_.random, last_job_};
    LoadQueue unused_loads_{"", kTimeoutUs, run_.random, last_job_};
    StoreWriter writer_{settings_, *this, run_.obeys(Rule::write_cancels_load) ? loads_ : unused_loads_, run_.random,
                        last_job_};
};

}  // namespace keel::stores::model
