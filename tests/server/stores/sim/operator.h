// SPDX-License-Identifier: BSD-3-Clause
//
// Sends STORE SYNC, RETRY, DISCARD and TAKEOVER, also to deposed primaries.
#pragma once

#include "tests/server/stores/sim/shard.h"

namespace keel::stores::model {

class Operator {
  public:
    Operator(Run& run, Ledger& ledger, Table& table, Shard& shard)
        : run_(run), ledger_(ledger), table_(table), shard_(shard) {}

    void step() {
        Member& member = shard_.any_member();
        if (member.is_refused()) {
            const bool is_intended = &member == &shard_.primary();
            // In a cluster, TAKEOVER would let a deposed primary write the rows of slots that have moved.
            if (is_intended ? run_.one_in(15) : run_.scenario.shards == 1 && run_.fault(15))
                shard_.take_over(member, run_.one_in(2));
        }
        if (member.is_serving() && run_.has_faults) {
            if (run_.one_in(12)) begin_sync(member);
            if (run_.one_in(4)) resolve(member, run_.random.below(kKeys));
        }
        if (syncing_ != nullptr) poll_sync();
    }

    // RETRY would force a key of another shard over that shard's writes, so such a key is discarded.
    void resolve(Member& member, KeyId key) {
        StoreWriter& writer = member.host->writer();
        const Version value = member.host->value(key);
        if (member.host->slot_state(key) != SlotState::foreign && run_.one_in(2)) {
            if (writer.retry(name_of(key))) run_.count("RETRY", key);
        } else if (const Result<bool> discarded = writer.discard(name_of(key)); discarded && *discarded) {
            run_.count("DISCARD", key);
            ledger_.waive_until(key, value);
        }
    }

    void begin_sync(Member& member) {
        if (syncing_ != nullptr || !member.host->writer().has_fence()) return;
        syncing_ = &member;
        term_ = member.term;
        offset_ = member.host->writer().begin_sync();
        is_synced_ = false;
        for (KeyId key = 0; key < kKeys; ++key)
            awaited_[key] = run_.is_write_behind() ? member.data[key].last_write : 0;
    }
    // Whether the last SYNC has returned 0.
    [[nodiscard]] bool is_synced() const { return is_synced_; }

  private:
    void poll_sync() {
        if (syncing_->term == term_) {
            StoreWriter& writer = syncing_->host->writer();
            is_synced_ = writer.is_synced(offset_);
            if (is_synced_) {
                run_.count("SYNC 0", syncing_->data.history().id(), offset_);
                for (KeyId key = 0; key < kKeys; ++key)
                    ledger_.promise(awaited_[key], table_.row(key) >= awaited_[key]);
            } else if (writer.is_sync_stuck(offset_)) {
                run_.count("SYNC stuck");
            } else if (writer.has_fence() && !run_.fault(100)) {
                return;
            }
            writer.end_syncs();
        }
        syncing_ = nullptr;
    }

    Run& run_;
    Ledger& ledger_;
    Table& table_;
    Shard& shard_;
    Member* syncing_ = nullptr;
    std::uint64_t term_ = 0;
    std::uint64_t offset_ = 0;
    std::array<Version, kKeys> awaited_{};
    bool is_synced_ = false;
};

}  // namespace keel::stores::model
