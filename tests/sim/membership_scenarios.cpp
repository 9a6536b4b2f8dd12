// SPDX-License-Identifier: BSD-3-Clause
//
// Scripted scenarios (scenarios.cpp) in which voters change their addresses or leave the group.
#include <algorithm>

#include "tests/sim/group.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

void Group::stop_spares() {
    const std::vector<int> voters = other_voters();
    for (int number = 1; number < std::ssize(servers_); ++number) {
        if (std::find(voters.begin(), voters.end(), number) == voters.end()) remove_server(number);
    }
}

// Two voters swap addresses. One of them, the holder, is elected by 0 and confirms a write with it. 0 crashes before the list
// has the new addresses, and loses the write. It then votes for the third voter, which cannot reach the holder.
// `is_silent`: the holder contacts 0 only before that vote, and otherwise only after it.
void Group::play_swapped_addresses(bool is_silent) {
    const repl::Address nowhere{"sim", 99};
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int candidate = other_voters()[0];
    const int holder = other_voters()[1];
    stop_spares();
    server(0).stall_disk();
    cut_[static_cast<std::size_t>(candidate)] = 1;
    swap_addresses(candidate, holder);
    server(holder).lead();
    if (!reach("the holder is elected", [&] { return server(holder).leads(); }) || !write_and_confirm(holder)) return;
    const std::uint64_t epoch = server(holder).node().history().epoch();
    server(0).crash();
    server(0).follow(nowhere);
    server(0).start();
    if (is_silent) {
        server(holder).follow(0);
        const auto has_greeted = [this] {
            const auto& all = server(0).node().replicas().all();
            return std::any_of(all.begin(), all.end(), [](const auto& replica) { return !replica->voter.empty(); });
        };
        if (!reach("the holder contacts 0", has_greeted)) return;
        server(holder).follow(nowhere);
    }
    std::fill(cut_.begin(), cut_.end(), 0);
    cut_[static_cast<std::size_t>(holder)] = is_silent ? 0 : 1;
    server(candidate).lead();
    if (!reach("0 votes", [&] { return server(0).node().voters().record().epoch > epoch; })) return;
    std::fill(cut_.begin(), cut_.end(), 0);
    reach("the third voter is elected", [&] { return server(candidate).leads(); });
}

// All voters but the primary are reset in quick succession, beginning with those that have acknowledged a write. They leave the
// list, and join again with new ids. Then the primary crashes.
void Group::play_departure() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const std::vector<int> voters = other_voters();
    stop_spares();
    cut_[static_cast<std::size_t>(voters.back())] = 1;
    if (!write_and_confirm(0)) return;
    std::fill(cut_.begin(), cut_.end(), 0);
    for (const int number : voters) {
        reset_server(number);
        run(static_cast<int>(random_.below(3) * random_.below(10)));
    }
    const auto is_alone = [this] { return server(0).node().voters().record().voters.all.size() == 1; };
    if (!reach("the reset voters have left the list", is_alone) || !write_and_confirm(0)) return;
    for (const int number : voters) server(number).follow(0);
    if (!reach("the group is ready again", [this] { return is_ready(); })) return;
    server(0).crash();
    reach("a new primary is elected", [this] { return current_primary() >= 0; });
}

// Five voters. Three elect a successor, and two of those are then reset, which only the deposed primary learns. If it removed
// them, it would have a majority with the fifth voter.
void Group::play_departure_epoch() {
    if (plan_.voters != 5) return fail("this scenario needs five voters");
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const std::vector<int> voters = other_voters();
    stop_spares();
    for (std::size_t i = 0; i < 3; ++i) cut_[static_cast<std::size_t>(voters[i])] = 1;
    server(voters[0]).lead();
    if (!reach("the successor is elected", [&] { return server(voters[0]).leads(); })) return;
    for (const int number : {voters[1], voters[2]}) {
        cut_[static_cast<std::size_t>(number)] = 0;
        reset_server(number);
    }
    server(0).write_and_wait();
    run_for_ms(3000);
}

// A voter returns with an empty volume, and crashes as soon as the primary changes the list for it.
void Group::play_crashed_replacement() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int replaced = other_voters()[0];
    const repl::VoterList& list = server(0).node().voters().record().voters;
    stop_spares();
    restart_empty(replaced, address_of(replaced), 0);
    if (!reach("the list changes", [&] { return std::ssize(list.all) != plan_.voters; })) return;
    server(replaced).crash();
    run_for_ms(3000);
    write_and_confirm(0);
}

// A voter is restored from the time when it was an independent primary, with a higher epoch. Then the primary crashes.
void Group::play_foreign_disk() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int restored = other_voters()[0];
    stop_spares();
    reset_server(restored);
    for (int i = 0; i < 100; ++i) server(restored).write();
    run_for_ms(1000);
    server(restored).shut_down();
    back_up(restored);
    server(restored).follow(0);
    server(restored).start();
    if (!reach("the group is ready again", [this] { return is_ready(); }) || !write_and_confirm(current_primary()))
        return;
    run_for_ms(1000);
    server(0).begin_bgsave(60'000);
    restart_from_backup(restored);
    run_for_ms(static_cast<std::int64_t>(random_.below(2)) * 1500);
    server(0).crash();
    run_until([this] { return current_primary() >= 0; }, 3000);  // with an AOF, the election waits for all voters
}

// A voter is reset, and promoted before it is listed again. A slow disk delays that change of the list.
void Group::play_unlisted_primary() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int promoted = other_voters()[0];
    const repl::VoterList& list = server(0).node().voters().record().voters;
    stop_spares();
    reset_server(promoted);
    if (!reach("the voter has left", [&] { return std::ssize(list.all) < plan_.voters; })) return;
    server(promoted).follow(0);
    if (!reach("it has the list", [&] { return server(promoted).node().voters().has_list(); })) return;
    server(0).stall_disk();
    server(promoted).lead();
    if (run_until([this] { return is_ready(); }, 1000) && std::ssize(list.all) < plan_.voters)
        fail("a group that needs both of its voters is ready");
    server(0).shut_down();
}

// The primary adds a third voter, but neither its own disk nor the second voter gets that list. It confirms a write with the
// new voter, and crashes.
void Group::play_unsaved_voter() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const std::vector<int> voters = other_voters();
    const repl::VoterList& list = server(0).node().voters().record().voters;
    stop_spares();
    restart_empty(voters[1], address_of(voters[1]), 0);
    if (!reach("the old voter is removed", [&] { return list.all.size() == 2; })) return;
    if (!reach("the new voter is added", [&] { return list.all.size() == 3; })) return;
    server(0).set_disk(SimServer::Disk::hung);
    cut_[static_cast<std::size_t>(voters[0])] = 1;
    close_wires(voters[0]);
    server(0).write_and_wait();
    run_for_ms(1500);
    server(0).crash();
    std::fill(cut_.begin(), cut_.end(), 0);
    server(0).start();
    reach("a primary is elected", [this] { return current_primary() >= 0; });
}

// The primary reaches only its spares, for long enough to replace a voter.
void Group::play_lone_addition() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    for (const int number : other_voters()) cut_[static_cast<std::size_t>(number)] = 1;
    run_for_ms((settings.replication.voter_replace_s + 3) * 1000);
    if (std::ssize(server(0).node().voters().record().voters.all) != plan_.voters)
        fail("a primary without a majority changed the list");
}

// One of five voters leaves, and the group stays ready. Its successor is pointed at a replica.
void Group::play_short_list() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const std::vector<int> voters = other_voters();
    const repl::VoterList& list = server(0).node().voters().record().voters;
    stop_spares();
    reset_server(voters[0]);
    if (!reach("the voter has left", [&] { return std::ssize(list.all) < plan_.voters && is_ready(); })) return;
    run_for_ms(2000);
    restart_empty(voters[0], address_of(voters[0]), voters[1]);
    reach("the list is complete", [&] { return std::ssize(list.all) == plan_.voters; });
}

// A voter whose last vote is still not on disk is asked for a pre-vote.
void Group::play_hung_pre_vote() {
    if (!reach("the group is ready", [this] { return is_ready(); })) return;
    const int hung = other_voters()[0];
    const int candidate = other_voters()[1];
    cut_[static_cast<std::size_t>(hung)] = cut_[static_cast<std::size_t>(candidate)] = 1;
    server(hung).set_disk(SimServer::Disk::hung);
    server(candidate).lead();
    run_for_ms(8000);
    repl::VoterGroup& voter = server(hung).node().voters();
    const repl::VoterRecord& record = server(candidate).node().voters().record();
    const repl::VoterRequest request{repl::VoterRequest::Kind::pre_vote,
                                     record.epoch + 1,
                                     voter.record().id,
                                     {record.id, address_of(candidate)},
                                     record.voters};
    std::string answer;
    voter.on_request(request, "sim", [&](const repl::VoterReply& reply) { answer = repl::wire::format_reply(reply); });
    if (answer != "-NO") fail("a voter with a hung disk answers a pre-vote with " + answer);
}

}  // namespace keel::sim
