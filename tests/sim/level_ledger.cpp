// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/level_ledger.h"

#include <fmt/core.h>

#include <algorithm>

namespace keel::sim {

namespace {
bool has_version(const std::vector<bool>& set, Version version) {
    return version == 0 || (version < set.size() && set[version]);
}
}  // namespace

Version LevelLedger::add_write(Version parent) {
    parents_.push_back(parent);
    return parents_.size() - 1;
}

bool LevelLedger::includes(Version head, Version version) const {
    while (head > version) head = parents_[head];
    return head == version;
}

void LevelLedger::insert(VersionSet& set, Version head) const {
    set.resize(parents_.size());
    for (; !has_version(set, head); head = parents_[head]) set[head] = true;
}

void LevelLedger::note_voter(const std::string& id, Version head, const std::vector<Version>& disk_heads) {
    Copies& copies = voters_[id];
    insert(copies.memory, head);
    Version common = disk_heads.empty() ? 0 : disk_heads.front();
    if (has_version(copies.disk, common)) return;
    for (const Version other : disk_heads) {
        while (!includes(other, common)) common = parents_[common];
    }
    insert(copies.disk, common);
}

void LevelLedger::mark_majority(const repl::VoterList& list, Version head, VersionSet Copies::*medium) {
    if (has_version(majority_.*medium, head)) return;
    std::vector<const VersionSet*> sets;
    sets.reserve(list.all.size());
    for (const repl::Voter& voter : list.all) sets.push_back(&(voters_[voter.id].*medium));
    for (; !has_version(majority_.*medium, head); head = parents_[head]) {
        const auto holders =
            std::ranges::count_if(sets, [head](const VersionSet* set) { return has_version(*set, head); });
        if (static_cast<std::size_t>(holders) >= list.majority()) return insert(majority_.*medium, head);
    }
}

void LevelLedger::note_list(const repl::VoterList& list, Version head) {
    mark_majority(list, head, &Copies::memory);
    mark_majority(list, head, &Copies::disk);
}

void LevelLedger::check_survival(std::uint64_t epoch, Version version, std::uint64_t leader_epoch,
                                 Version leader_head) const {
    if (epoch >= leader_epoch || includes(leader_head, version)) return;
    fail_(fmt::format("version {} was confirmed in epoch {}, and the primary of epoch {} lacks it", version, epoch,
                      leader_epoch));
}

void LevelLedger::note_leader(std::uint64_t epoch, Version head) {
    leaders_[epoch] = head;
    for (const auto& [earlier, version] : confirmed_) check_survival(earlier, version, epoch, head);
}

void LevelLedger::note_position(const repl::LogEnd& position, Version head) {
    const Version known = positions_.try_emplace(position, head).first->second;
    if (known != head)
        fail_(fmt::format("position {}:{} has the heads {} and {}", position.epoch, position.offset, known, head));
}

void LevelLedger::note_reply(const Reply& reply) {
    const bool is_strong = reply.level == ConsistencyLevel::strong;
    if (!has_version(is_strong ? majority_.disk : majority_.memory, reply.shown))
        fail_(fmt::format("early reply: no majority has version {} {}", reply.shown,
                          is_strong ? "on disk" : "in memory"));
    if (!includes(reply.shown, reply.required))
        fail_(fmt::format("stale read: a {} reply in epoch {} shows version {}, after version {} was confirmed",
                          level_name(reply.level), reply.epoch, reply.shown, reply.required));
    if (!survives_faults(reply.level)) return;
    for (const auto& [epoch, head] : leaders_) check_survival(reply.epoch, reply.shown, epoch, head);
    confirmed_[reply.epoch] = std::max(confirmed_[reply.epoch], reply.shown);
    newest_confirmed_[reply.key] = std::max(newest_confirmed_[reply.key], reply.shown);
    timeline_[clock_.steady_us()] = *std::max_element(newest_confirmed_.begin(), newest_confirmed_.end());
}

void LevelLedger::check_token(const Token& token, Version head) const {
    if (includes(head, token.head)) return;
    fail_(fmt::format("token {} is satisfied by head {}, which lacks version {}", token.text, head, token.head));
}

void LevelLedger::check_age(std::int64_t since_us, Version head) const {
    const auto later = timeline_.lower_bound(since_us);
    if (later == timeline_.begin()) return;
    const auto& [time_us, version] = *std::prev(later);
    if (includes(head, version)) return;
    fail_(fmt::format("a read with MAXAGE lacks version {}, which was confirmed {} ms before its limit", version,
                      (since_us - time_us) / 1000));
}

}  // namespace keel::sim
