// SPDX-License-Identifier: BSD-3-Clause
//
// Simulates a backing store from one seed: 15 seconds with faults, then the recovery. StoreWriter, Fence, PendingWrites,
// LoadQueue, access_rule.h and repl::History are production code; the rest is a model.
//
//     Workload, Operator ─> Topology ─> Shard ─> StoreHost <─ Connector ─> Table <─ an outside writer
//                                                    `─> Dataset ─> replicas, AOF, backup
//
// Invariants of the server that holds the fence, after each step (run.h lists all violations):
//   1. Under write-behind, each write in its replication stream is pending, or the row is at least as new.
//   2. A fresh or absent key equals its row, unless an invalidation is on its way.
//   3. The writer knows exactly the pending keys, and a key that it has set aside as rejected cannot be saved.
//   4. A hash with an old column counts as stale, also while it is pending.
#pragma once

#include "tests/server/stores/sim/operator.h"
#include "tests/server/stores/sim/workload.h"

namespace keel::stores::model {

class World {
  public:
    explicit World(const Scenario& scenario) : run_(scenario) {
        for (Shard& shard : topology_.shards) operators_.emplace_back(run_, ledger_, table_, shard);
    }

    Outcome simulate() {
        run_until(15 * kSecondUs, [] { return false; });
        run_.has_faults = false;
        run_.trace("the faults end");
        await(kNoRecovery, [&] { return !table_.has_delayed_statements(); });
        for (Shard& shard : topology_.shards) await_one_primary(shard);
        for (Shard& shard : topology_.shards) await_saves(shard.primary());
        table_.drop_constraint();
        for (Shard& shard : topology_.shards) resolve_rejections(shard.primary());
        await(kNoRecovery, [&] { return workload_.is_idle() && !topology_.is_migrating(); });
        for (KeyId key = 0; key < kKeys; ++key) await_success(key);
        for (Shard& shard : topology_.shards) await_sync(shard.primary());
        if (run_.is_write_behind()) await_dependent_writes();
        return std::move(run_.outcome);
    }

  private:
    using Condition = absl::FunctionRef<bool()>;

    bool run_until(std::int64_t limit_us, Condition is_done) {
        for (std::int64_t us = 0; us < limit_us && run_.outcome.violation.empty(); us += kStepUs) {
            step();
            if (is_done()) return true;
        }
        return false;
    }
    void step() {
        run_.now_us += kStepUs;
        table_.step();
        if (run_.fault(3)) write_from_outside(run_.random.below(kKeys));
        if (run_.scenario.has_hashes && run_.fault(3)) update_from_outside(run_.random.below(kKeys));
        topology_.step();
        workload_.step();
        for (Operator& one : operators_) one.step();
        for (Shard& shard : topology_.shards) {
            for (Member& member : shard.members) {
                if (!member.holds_fence(table_)) continue;
                for (KeyId key = 0; key < kKeys; ++key) check_key(member, key);
            }
        }
    }
    void write_from_outside(KeyId key) {
        if (!run_.others_write(key)) return;
        table_.write_directly(key);
        notify(key);
    }
    void update_from_outside(KeyId key) {
        if (table_.update_column(key)) notify(key);
    }
    void notify(KeyId key) {
        for (Shard& shard : topology_.shards) {
            for (Member& member : shard.members) {
                if (member.is_serving()) member.connector->notify(key);
            }
        }
    }

    void check_key(Member& member, KeyId key) {
        StoreHost& host = *member.host;
        const KeyState state = host.state(key);
        const bool is_served = topology_.shard_of(key) == member.shard;
        if (run_.is_write_behind() && (state != KeyState::pending || !is_served))
            ledger_.check_saved(member.data[key].last_write, table_.row(key));
        if (is_served && (state == KeyState::fresh || state == KeyState::absent) && host.value(key) != table_.row(key))
            run_.check(!member.connector->is_up_to_date(key), kWrongCopy, key, "=", host.value(key));
        if (is_served && host.counts_as_fresh(key))
            run_.check(!host.has_old_column(key, table_, member.connector->is_up_to_date(key)), kOldColumn, key);
        const auto write = host.writer().pending().find(name_of(key));
        run_.check(write.has_value() == (state == KeyState::pending), kWrongIndex, key);
        const bool may_be_set_aside = write && (*write)->lone_failures + 1 >= StoreWriter::kMaxLoneFailures;
        if (write && (*write)->state == PendingWrites::State::rejected && !may_be_set_aside)
            run_.check(ledger_[host.value(key)].is_invalid || ledger_[host.value(key)].needs != 0 || !is_served,
                       kWrongRejection, key);
    }

    // ---- Recovery

    void await(Bytes violation, Condition is_done) { run_.check(run_until(15 * kSecondUs, is_done), violation); }
    void await_one_primary(Shard& shard) {
        await(kTwoHolders, [&] {
            return std::ranges::all_of(shard.members, [&](const Member& member) {
                return member.host->writer().has_fence() == member.holds_fence(table_);
            });
        });
        shard.demote_deposed();
    }
    // Without SYNC, and despite rejected keys.
    void await_saves(Member& primary) {
        await(kNoRecovery, [&] {
            primary.host->writer().want_fence();
            const PendingWrites& pending = primary.host->writer().pending();
            return primary.holds_fence(table_) && workload_.is_idle() &&
                   pending.all().size() == pending.in(PendingWrites::State::rejected).size();
        });
    }
    void resolve_rejections(Member& primary) {
        await(kNoRecovery, [&] {
            for (KeyId key = 0; key < kKeys; ++key) operators_[primary.shard].resolve(primary, key);
            return primary.host->writer().pending().key_count() == 0;
        });
    }
    void await_success(KeyId key) {
        const std::uint64_t before = workload_.successes();
        await(kNoRecovery, [&] {
            if (workload_.successes() > before) return true;
            if (workload_.is_idle()) workload_.probe(key);
            return false;
        });
    }
    void await_sync(Member& primary) {
        Operator& one = operators_[primary.shard];
        await(kNoRecovery, [&] {
            if (one.is_synced() && primary.host->writer().pending().key_count() == 0) return true;
            one.begin_sync(primary);
            return false;
        });
    }
    // A child row before its parent; then two rows exchange a unique value through a temporary one.
    void await_dependent_writes() {
        constexpr KeyId kFirst = 2;
        StoreHost& host = *topology_.shards[topology_.shard_of(kFirst)].primary().host;
        const auto is_saved = [&] { return host.writer().pending().key_count() == 0; };
        const auto write_all = [&](const Versions& versions) {
            run_.check(host.writer().has_fence(), kNoRecovery);
            if (!run_.outcome.violation.empty()) return;
            for (const Version version : versions) host.write({version});
            run_.check(run_until(2 * kSecondUs, is_saved), kUnsavedSequence);
        };
        const Version child = ledger_.add({.key = kFirst});
        const Version parent = ledger_.add({.key = neighbor_of(kFirst)});
        ledger_[child].needs = parent;
        write_all({child, parent});
        if (host.tracks_fields() != run_.scenario.has_hashes) return;
        const Version temporary = ledger_.add({.key = kFirst});
        const Version taken = ledger_.add({.key = neighbor_of(kFirst), .needs = temporary});
        write_all({temporary, taken, ledger_.add({.key = kFirst, .needs = taken})});
    }

    Run run_;
    Ledger ledger_{run_};
    Table table_{run_, ledger_};
    Topology topology_{run_, ledger_, table_};
    Workload workload_{run_, ledger_, table_, topology_};
    std::vector<Operator> operators_;
};

}  // namespace keel::stores::model
