// SPDX-License-Identifier: BSD-3-Clause
//
// Three servers, and the faults that change their roles or data. A deposed primary keeps its clients and its connector
// until it is demoted, and restarts as a primary.
#pragma once

#include "tests/server/stores/sim/connector.h"

namespace keel::stores::model {

struct Member {
    Member(std::size_t shard_index, std::string id) : shard(shard_index), data(std::move(id)) {}

    [[nodiscard]] bool is_serving() const { return host && is_primary; }
    [[nodiscard]] bool is_refused() const { return host && host->writer().fence().phase() == Fence::Phase::refused; }
    // In the database's view as well as its own.
    [[nodiscard]] bool holds_fence(const Table& table) const {
        return host && host->writer().has_fence() && host->writer().fence().token() == table.token(shard);
    }

    std::size_t shard;
    Dataset data;
    std::unique_ptr<StoreHost> host;  // null after a crash
    std::unique_ptr<Connector> connector;
    bool is_primary = false;
    std::uint64_t term = 0;  // grows with each crash and demotion
    std::uint64_t config_epoch = 0;
    std::int64_t stalled_until_us = 0;
};

class Shard {
  public:
    Shard(Run& run, Ledger& ledger, Table& table, std::size_t index) : run_(run), ledger_(ledger), table_(table) {
        for (std::size_t slot = 0; slot < kSlots; ++slot)
            slots[slot] = slot % run.scenario.shards == index ? SlotState::served : SlotState::foreign;
        for (int i = 0; i < 3; ++i) members.emplace_back(index, run.new_id());
        for (Member& member : members) start_process(member);
        primary_ = &members.front();
        become_primary(*primary_);
    }

    [[nodiscard]] Member& primary() const { return *primary_; }
    [[nodiscard]] bool has_deposed() const { return std::ranges::count(members, true, &Member::is_primary) > 1; }
    Member& any_member() { return members[run_.random.below(members.size())]; }

    void step() {
        if (table_.was_taken_over(primary_->shard)) disruptions_ += 2;
        inject_faults();
        for (Member& member : members) step(member);
        if (primary_->holds_fence(table_) && !has_deposed() && token_has_id_of(*primary_)) {
            if (disruptions_ == 1) run_.count("automatic succession");
            disruptions_ = 0;
        }
        run_.check(!primary_->is_refused() || disruptions_ > 1, kNeedlessRefusal);
    }
    void demote_deposed() {
        for (Member& member : members) demote(member);
    }
    void take_over(Member& member, bool keeps_pending) {
        if (run_.obeys(Rule::takeover_changes_id)) change_id(member);
        run_.count(keeps_pending ? "TAKEOVER KEEP" : "TAKEOVER DROP", member.data.history().id());
        run_.check(member.host->writer().take_over(!keeps_pending).has_value(), kNoRecovery);
        if (run_.obeys(Rule::fence_needs_history))
            table_.expect_takeover(member.host->writer().fence().token(), keeps_pending);
    }

    std::vector<Member> members;
    SlotStates slots{};

  private:
    [[nodiscard]] bool token_has_id_of(const Member& member) const {
        return table_.token(member.shard).starts_with(member.data.history().id());
    }
    // As in Redis, a key that has migrated returns if the source loses the end of its stream during the migration.
    [[nodiscard]] bool may_lose_data() const { return std::ranges::count(slots, SlotState::migrating) == 0; }

    void step(Member& member) {
        if (member.is_serving()) {
            member.host->step();
            member.connector->step();
            if (run_.one_in(100)) member.data.fsync();
        } else if (run_.has_faults && run_.now_us < member.stalled_until_us) {
            return;
        } else if (!member.host) {
            restart(member);
        } else if (run_.fault(60)) {
            member.stalled_until_us = run_.within(2 * kSecondUs);
        } else if (primary_->host) {
            member.data.replicate(primary_->data, run_);
        }
    }

    void inject_faults() {
        if (run_.fault(200)) crash(any_member());
        if (run_.fault(250)) promote(any_member());
        if (run_.has_faults && run_.one_in(70)) demote(any_member());
        if (run_.fault(1000) && primary_->host) change_id(*primary_);
        if (run_.fault(400)) backup_ = std::make_unique<Dataset>(primary_->data);
        if (run_.fault(1500) && may_lose_data()) replace_files();
    }

    void start_process(Member& member) {
        member.host = std::make_unique<StoreHost>(run_, ledger_, member.data, slots);
        member.connector = std::make_unique<Connector>(run_, table_, *member.host, member.shard);
    }
    void become_primary(Member& member) {
        member.is_primary = true;
        if (run_.obeys(Rule::durable_id)) member.data.fsync();
        member.connector->on_promotion();
        member.host->start(run_.scenario.shards > 1 && run_.obeys(Rule::config_epoch) ? member.config_epoch : 0);
        ++disruptions_;
    }
    void crash(Member& member) {
        if (!member.is_serving()) return;
        run_.count("crash", member.data.history().id());
        member.connector.reset();
        member.host.reset();
        ++member.term;
        member.stalled_until_us = run_.within(kSecondUs / 2);
        if (may_lose_data() && run_.one_in(2)) member.data.lose_tail(run_);
    }
    void restart(Member& member) {
        start_process(member);
        if (!member.is_primary) return;
        member.data.fsync();
        member.data.branch(run_.new_id());
        run_.count("restart", member.data.history().text());
        become_primary(member);
    }
    void replace_files() {
        crash(*primary_);
        const bool restores = backup_ && !run_.one_in(4);
        run_.count(restores ? "backup restored" : "files lost");
        primary_->data = restores ? *backup_ : Dataset{run_.new_id()};
        if (!token_has_id_of(*primary_)) ++disruptions_;
    }
    void promote(Member& member) {
        const bool lags = member.data.history().position() != primary_->data.history().position();
        if (member.is_primary || !member.host || (lags && !may_lose_data())) return;
        if (!token_has_id_of(member)) ++disruptions_;  // it has not reconnected since the previous one
        Member& deposed = *std::exchange(primary_, &member);
        member.config_epoch = deposed.config_epoch + 1;
        if (deposed.host) deposed.host->partition();
        if (!may_lose_data() || run_.one_in(3)) demote(deposed);
        member.data.fsync();
        member.data.branch(run_.new_id());
        member.data.write_epoch_record();
        run_.count(lags ? "lagging replica promoted" : "replica promoted", member.data.history().text());
        become_primary(member);
    }
    void demote(Member& member) {
        if (&member == primary_ || !std::exchange(member.is_primary, false)) return;
        run_.count("demotion", member.data.history().id());
        ++member.term;
        if (member.host) member.host->stop();
    }
    void change_id(Member& member) {
        member.data.branch(run_.new_id());
        member.data.fsync();
        run_.count("replication id changed", member.data.history().text());
        ++disruptions_;
    }

    Run& run_;
    Ledger& ledger_;
    Table& table_;
    Member* primary_ = nullptr;
    std::unique_ptr<Dataset> backup_;
    unsigned disruptions_ = 0;  // since the only primary last held the fence
};

}  // namespace keel::stores::model
