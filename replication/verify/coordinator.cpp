// SPDX-License-Identifier: BSD-3-Clause
#include "replication/verify/coordinator.h"

#include <algorithm>

#include "protocol/base/check.h"
#include "protocol/base/log.h"

namespace keel::repl::verify {

namespace {

using Step = Comparison::Step;

void log_verdict(const std::string& address, const Comparison& comparison) {
    const std::size_t keys = comparison.keys().size();
    switch (comparison.verdict()) {
        case Verdict::different:
            return log_warning(
                "VERIFY: replica {} differs from this primary. VERIFY STATUS lists {} keys. If the primary's data is "
                "correct, run VERIFY START REPAIR",
                address, keys);
        case Verdict::primary_faulty:
            return log_warning(
                "VERIFY: this primary cannot read some of its values, so replica {} was left as it is. VERIFY STATUS "
                "lists them, and {} other keys that differ. Check the disk. Fail over to a replica, and run VERIFY "
                "START REPAIR there",
                address, keys);
        case Verdict::repaired: return log_warning("VERIFY: repaired {} keys on replica {}", keys, address);
        case Verdict::resyncing:
            return log_warning("VERIFY: requested a full resynchronization of replica {}: {}", address,
                               comparison.reason());
        case Verdict::aborted: return log_notice("VERIFY: no result for replica {}: {}", address, comparison.reason());
        default: return log_verbose("VERIFY: replica {} is {}", address, verdict_name(comparison.verdict()));
    }
}

}  // namespace

void Coordinator::start(const std::vector<Peer>& peers, bool repairs, std::uint64_t salt) {
    KEEL_CHECK(!is_running());
    check_ = {State::running, repairs, clock_.wall_ms(), clock_.steady_us()};
    query_.salt = salt;
    scanned_keys_ = 0;
    for (const Peer& peer : peers) {
        Comparison comparison{repairs};
        if (peer.run_id.empty())
            comparison.end(Verdict::unsupported);
        else if (!host_.is_online(peer.session))
            comparison.end(Verdict::busy);
        check_.targets.push_back({peer, std::move(comparison)});
    }
}

void Coordinator::cancel(Bytes reason) {
    if (!is_running()) return;
    for (Target& target : check_.targets) abort(target, reason);
    end_round();
    end_check(State::cancelled);
}

void Coordinator::on_demoted() {
    cancel("this server became a replica");
    must_cancel_ = false;
    different_.clear();
}

void Coordinator::on_scanned() {
    has_scanned_ = true;
    if (own_) note_unreadable(own_->unreadable_keys());
}

void Coordinator::on_answer(std::uint64_t session, Bytes text) {
    const auto target = std::find_if(check_.targets.begin(), check_.targets.end(),
                                     [session](const Target& one) { return one.peer.session == session; });
    const std::optional<Answer> answer = Answer::parse(text);
    if (target == check_.targets.end() || !target->is_in_round || !answer || answer->round != query_.round) return;
    target->contact_us = clock_.steady_us();
    if (!answer->summary) return;
    target->answer = Summary::decode(query_, *answer->summary);
    if (!target->answer) abort(*target, "the replica sent an invalid answer");
}

void Coordinator::tick(std::int64_t timeout_us) {
    if (!is_running()) return;
    for (Target& target : check_.targets) {
        if (!host_.is_online(target.peer.session))
            abort(target, "the replica disconnected");
        else if (target.is_in_round && !target.answer && clock_.steady_us() - target.contact_us > timeout_us)
            abort(target, "the replica did not answer within repl-timeout");
    }
}

bool Coordinator::can_advance() const {
    if (!own_) return is_running() || must_cancel_;
    return std::all_of(check_.targets.begin(), check_.targets.end(),
                       [this](const Target& target) { return !target.is_in_round || (has_scanned_ && target.answer); });
}

void Coordinator::advance() {
    KEEL_CHECK(can_advance());
    if (own_) return compare_next();
    if (must_cancel_) return write_query(Query::Kind::cancel, {}, {});
    // The earliest step goes first. A repair reaches all replicas, so it must wait until each has its list of keys.
    const auto next =
        std::min_element(check_.targets.begin(), check_.targets.end(),
                         [](const Target& a, const Target& b) { return a.comparison.step() < b.comparison.step(); });
    if (next == check_.targets.end() || next->comparison.step() == Step::done) return end_check(State::done);
    Comparison& comparison = next->comparison;
    if (comparison.step() == Step::repair) return repair_next(comparison);
    if (comparison.step() != Step::resync) return begin_round(*next);
    request_resync(*next);
}

void Coordinator::repair_next(Comparison& comparison) {
    const Host::Repair repair = host_.repair(comparison.key_to_repair());
    if (repair.is_unreadable) return note_unreadable({comparison.key_to_repair()});
    comparison.on_key_repaired(repair.bytes);
}

void Coordinator::note_unreadable(const std::set<KeyName>& keys) {
    if (keys.empty()) return;
    for (const KeyName& key : keys) {
        if (check_.unreadable_keys.size() < kMaxKeys) check_.unreadable_keys.insert(key);
    }
    for (Target& target : check_.targets) target.comparison.on_primary_faulty();
}

void Coordinator::request_resync(Target& target) {
    const auto is_resyncing = [](const Target& other) { return other.comparison.verdict() == Verdict::resyncing; };
    if (std::ranges::any_of(check_.targets, is_resyncing) || !host_.can_spare_replica())
        return abort(target, "it needs a full resynchronization; repeat the repair when all other replicas are online");
    write_query(Query::Kind::resync, {target.peer.run_id}, {});
    target.comparison.end(Verdict::resyncing);
}

std::uint64_t Coordinator::scanned_keys() const {
    return own_ && query_.ranges.bits == 0 ? own_->added_keys() : scanned_keys_;
}

void Coordinator::write_query(Query::Kind kind, std::vector<std::string> replicas, const Ranges& ranges) {
    ++query_.round;
    query_.kind = kind;
    query_.replicas = std::move(replicas);
    query_.ranges = ranges;
    must_cancel_ = false;
    host_.write_query(query_.text());
}

void Coordinator::begin_round(const Target& first) {
    const Step step = first.comparison.step();
    std::vector<std::string> replicas;
    for (Target& target : check_.targets) {
        target.is_in_round = &target == &first || target.comparison.step() == Step::sum_all;
        target.contact_us = clock_.steady_us();
        if (target.is_in_round) replicas.push_back(target.peer.run_id);
    }
    const Query::Kind kind = step == Step::list_keys ? Query::Kind::keys : Query::Kind::sums;
    write_query(kind, std::move(replicas), first.comparison.ranges());
    has_scanned_ = false;
    scanner_.begin_scan(query_.salt, own_.emplace(query_));
}

void Coordinator::compare_next() {
    for (Target& target : check_.targets) {
        if (!own_ || !target.answer) continue;
        target.comparison.on_round(*own_, *target.answer);
        target.answer.reset();
        target.is_in_round = false;
        return;
    }
    end_round();
}

void Coordinator::end_round() {
    scanner_.stop_scan();
    scanned_keys_ = scanned_keys();
    own_.reset();
}

void Coordinator::abort(Target& target, Bytes reason) {
    if (std::exchange(target.is_in_round, false)) must_cancel_ = true;
    target.answer.reset();
    target.comparison.abort(reason);
}

void Coordinator::end_check(State state) {
    check_.state = state;
    check_.ended_us = clock_.steady_us();
    if (state == State::done) ++completed_checks_;
    const std::set<std::string> was_different = std::exchange(different_, {});
    bool are_all_equal = !check_.targets.empty();
    for (const Target& target : check_.targets) {
        log_verdict(target.peer.address, target.comparison);
        const Verdict verdict = target.comparison.verdict();
        if (verdict == Verdict::equal || verdict == Verdict::repaired) continue;
        are_all_equal = false;
        if (verdict == Verdict::different || verdict == Verdict::resyncing || !target.comparison.keys().empty() ||
            was_different.contains(target.peer.run_id))
            different_.insert(target.peer.run_id);
    }
    if (are_all_equal) last_equal_ms_ = check_.started_ms;
}

}  // namespace keel::repl::verify
