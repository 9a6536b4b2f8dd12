// SPDX-License-Identifier: BSD-3-Clause
//
// Clients that read, increment, overwrite and delete one or two keys. Requests are admitted by access_rule.h.
#pragma once

#include "tests/server/stores/sim/topology.h"

namespace keel::stores::model {

class Workload {
  public:
    Workload(Run& run, Ledger& ledger, Table& table, Topology& topology)
        : run_(run), ledger_(ledger), table_(table), topology_(topology) {}

    void step() {
        if (run_.has_faults && run_.one_in(steps_per_request_)) send_any();
        requests_.remove_if(
            [this](Request& request) { return request.commit ? try_to_reply(request) : admit(request); });
    }
    // An increment, or a read if clients may not write the key.
    void probe(KeyId key) { send(topology_.shards[topology_.shard_of(key)].primary(), {{key}}, Access::modify); }
    [[nodiscard]] bool is_idle() const { return requests_.empty(); }
    [[nodiscard]] std::uint64_t successes() const { return successes_; }

  private:
    struct Use {
        KeyId key;
        std::shared_ptr<const KeyLoad> load{};
    };
    struct Request {
        Member& member;
        std::uint64_t term;
        std::vector<Use> uses;
        Access access;
        std::int64_t deadline_us;
        Versions written{};
        std::shared_ptr<const KeyLoad> commit{};
    };
    enum class Verdict : std::uint8_t {
        run,
        run_stale,
        wait,
        refuse
    };  // the highest one of its keys decides a request

    [[nodiscard]] bool is_redirected(const Member& member, KeyId key) const {
        if (member.host->slot_state(key) == SlotState::foreign) return true;
        const bool is_source = slot_of(key) % topology_.shards.size() == member.shard;  // a target needs ASKING
        return topology_.shard_of(key) != member.shard && !(is_source && member.host->still_serves(key));
    }
    void send_any() {
        const KeyId key = run_.random.below(kKeys);
        Shard& shard = topology_.shards[topology_.shard_of(key)];
        Member& other = topology_.shards[run_.random.below(topology_.shards.size())].any_member();
        std::vector<Use> uses{{key}};
        if (run_.one_in(4)) uses.push_back({neighbor_of(key)});
        constexpr Access kAccesses[] = {Access::read, Access::modify, Access::overwrite};
        const bool may_serve = other.is_serving() && !is_redirected(other, key);
        send(may_serve ? other : shard.primary(), std::move(uses), kAccesses[run_.random.below(3)]);
    }
    void send(Member& member, std::vector<Use> uses, Access access) {
        if (!member.is_serving()) return;
        if (!run_.clients_write(uses.front().key) || !run_.clients_write(uses.back().key)) access = Access::read;
        if (access == Access::overwrite && run_.scenario.has_hashes) access = Access::modify;
        requests_.push_back({member, member.term, std::move(uses), access, run_.now_us + kTimeoutUs});
    }

    // Returns whether the request has ended.
    bool admit(Request& request) {
        const auto is_elsewhere = [&](const Use& use) { return is_redirected(request.member, use.key); };
        if (request.term != request.member.term || std::ranges::any_of(request.uses, is_elsewhere)) return true;
        Verdict verdict = Verdict::run;
        for (Use& use : request.uses) verdict = std::max(verdict, prepare(request, use));
        if (verdict == Verdict::wait) return false;
        if (verdict == Verdict::refuse) {
            run_.count(request.member.is_refused() ? "STOREFENCED" : "STOREDOWN");
            return true;
        }
        if (verdict == Verdict::run_stale) run_.count("stale read");
        if (request.access != Access::overwrite) {
            for (const Use& use : request.uses) check_value(request, use.key, verdict == Verdict::run_stale);
        }
        if (is_write(request.access) && !write(request)) return true;
        if (!request.commit) ++successes_;
        return !request.commit;
    }

    Verdict prepare(const Request& request, Use& use) {
        StoreHost& host = *request.member.host;
        const KeyState state = host.state(use.key);
        const StoreMode mode = run_.scenario.mode;
        bool has_failed = run_.now_us >= request.deadline_us;
        const bool is_outdated = run_.obeys(Rule::refresh_awaited) && host.writer().needs_refresh(name_of(use.key));
        switch (
            next_step(mode, host.writer().has_fence(), host.slot_state(use.key), state, request.access, is_outdated)) {
            case Step::run: return Verdict::run;
            case Step::load:
                if (state == KeyState::stale && is_write(request.access) && !run_.obeys(Rule::modify_needs_fresh))
                    return Verdict::run;
                if (!use.load || (use.load->is_done && use.load->status))
                    use.load = host.loads().request(name_of(use.key), run_.now_us);
                has_failed = has_failed || !use.load->status;
                break;
            case Step::await_fence:
                if (request.member.is_refused()) return Verdict::refuse;
                host.writer().want_fence();
                break;
            case Step::await_save:
                if (!host.writer().expedite(name_of(use.key))) return Verdict::refuse;
                break;
            case Step::await_refresh:
                run_.count("refresh awaited", use.key);
                if (!has_failed && host.writer().expedite(name_of(use.key))) return Verdict::wait;
                host.writer().give_up_refreshes();
                return Verdict::run;
            case Step::await_handover: break;
        }
        if (!has_failed) return Verdict::wait;
        const bool reads_null = state == KeyState::missing && !run_.obeys(Rule::failure_is_not_null);
        return may_run_stale(mode, reads_null ? KeyState::stale : state, request.access) ? Verdict::run_stale
                                                                                         : Verdict::refuse;
    }

    void check_value(const Request& request, KeyId key, bool is_database_down) {
        const Member& member = request.member;
        const Version value = member.host->value(key);
        run_.check(value != 0, kWrongNull, key);
        run_.check(run_.is_write_behind() || ledger_[value].was_committed, kDirtyRead, value);
        if (member.host->writer().needs_refresh(name_of(key)) && !is_database_down)
            run_.check(!member.host->has_old_column(key, table_, false), kOldColumnServed, key);
        if (is_database_down && !is_write(request.access)) return;
        if (member.host->state(key) != KeyState::pending && member.holds_fence(table_) &&
            member.connector->is_up_to_date(key))
            run_.check(value == table_.row(key), is_write(request.access) ? kLostUpdate : kWrongCopy, key, "=", value);
    }

    bool write(Request& request) {
        StoreHost& host = *request.member.host;
        if (std::ranges::any_of(request.uses,
                                [&](const Use& use) { return host.state(use.key) != KeyState::pending; })) {
            if (const Status status = host.writer().check_capacity(); !status && run_.obeys(Rule::max_pending)) {
                run_.count(status.error().text().starts_with("STOREFULL") ? "STOREFULL" : "write refused");
                return false;
            }
            run_.check(std::cmp_less(host.writer().pending().key_count(), run_.settings.max_pending), kQueueOverflow);
        }
        for (const Use& use : request.uses) {
            const bool is_delete = request.access == Access::modify && run_.has_faults && run_.one_in(3);
            request.written.push_back(ledger_.add({use.key, is_delete, run_.fault(15)}));
            if (run_.scenario.has_hashes) ledger_[request.written.back()].column = run_.random.below(2);
        }
        if (request.written.size() == 2 && !run_.is_write_behind()) {
            ledger_[request.written[0]].partner = request.written[1];
            ledger_[request.written[1]].partner = request.written[0];
        }
        request.commit = host.write(request.written);
        run_.check(request.commit || run_.is_write_behind(), kFalsePromise);
        request.deadline_us = run_.now_us + kTimeoutUs + kStepUs;
        return true;
    }

    bool try_to_reply(const Request& request) {
        if (!request.commit->is_done) {
            if (request.commit.use_count() == 1) return true;  // the server has crashed
            run_.check(run_.now_us < request.deadline_us, kLateReply, request.written.front());
            return false;
        }
        const Status& status = request.commit->status;
        for (const Version version : request.written) {
            if (status) {
                run_.count("write-through OK", version);
                ledger_.promise(version, ledger_[version].was_committed);
            } else if (status.error().text().starts_with("UNCERTAIN")) {
                run_.count("UNCERTAIN", version);
            } else {
                run_.count("STOREREJECTED", version);
                ledger_.on_refusal(version);
            }
        }
        if (status) ++successes_;
        return true;
    }

    Run& run_;
    Ledger& ledger_;
    Table& table_;
    Topology& topology_;
    const std::uint64_t steps_per_request_ = run_.one_in(3) ? 12 : 3;
    std::list<Request> requests_;
    std::uint64_t successes_ = 0;
};

}  // namespace keel::stores::model
