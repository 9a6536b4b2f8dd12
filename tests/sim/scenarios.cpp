// SPDX-License-Identifier: BSD-3-Clause
//
// Courses of events in which a rule decides whether a confirmed write is lost, and which chance brings once in thousands of
// groups. What happens in between, and how fast, still follows from the seed.
#include <algorithm>

#include "tests/sim/group.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

bool Group::play(const std::string& rule) {
    if (rule != "own-record" && rule != "one-change") return false;
    mode_ = Mode::scripted;
    if (rule == "own-record")
        play_own_record();
    else
        play_one_change();
    return true;
}

bool Group::run_until(const std::function<bool()>& is_so, int most_steps) {
    for (int i = 0; i < most_steps && error_.empty(); ++i) {
        if (is_so()) return true;
        step();
    }
    return false;
}

std::vector<int> Group::other_voters() {
    const auto& voters = server(0).node().voters().record().voters;
    std::vector<int> out;
    for (std::size_t i = 1; i < servers_.size(); ++i) {
        if (voters.find(servers_[i]->node().voters().record().id) != nullptr) out.push_back(static_cast<int>(i));
    }
    return out;
}

// 0 leads epoch 1 and writes. Another voter, `rival`, leads epoch 2, and nobody gets to know its record. 0 leads again, and the
// third confirms that write, but not yet the record of the new epoch. Then the rival leads with the third, and its epoch is the
// later one of the two.
void Group::play_own_record() {
    const int rival = other_voters()[0];
    const int third = other_voters()[1];
    const auto epoch_of = [this](int number) {
        return server(number).leads() ? server(number).node().history().epoch() : 0;
    };
    const auto part = [this](int alone) {
        std::fill(cut_.begin(), cut_.end(), 0);
        cut_[static_cast<std::size_t>(alone)] = 1;
    };
    const auto reach = [this](const char* stage, const std::function<bool()>& is_reached) {
        if (!run_until(is_reached)) fail(std::string{"the own-record scenario did not reach this stage: "} + stage);
        return error_.empty();
    };
    settings.replication.backlog_bytes = 1'000'000;  // a snapshot would have the record
    part(0);
    server(0).write_and_wait();
    for (int i = 0; i < 300; ++i) server(0).write();
    server(rival).lead();
    if (!reach("the rival is elected", [&] { return epoch_of(rival) > 1; })) return;
    part(rival);
    const std::uint64_t epoch = epoch_of(rival);
    if (!reach("0 has lost its majority", [&] { return server(0).node().voters().lacks_majority(); })) return;
    server(0).lead();
    if (!reach("0 is elected again", [&] { return epoch_of(0) > epoch; })) return;
    const std::size_t before = confirmed_.writes();
    const std::uint64_t begins = server(0).node().history().first();
    const auto is_replicated = [&] {
        return confirmed_.writes() > before || server(third).node().history().offset() > begins;
    };
    if (!reach("the third voter has the write", is_replicated)) return;
    part(0);
    server(rival).lead();
    reach("the rival is elected again", [&] { return epoch_of(rival) > epoch; });
}

// A voter is away for so long that another server takes its place. Just before that the primary and that server are cut off
// from the other two, which are a majority of the list that they know.
void Group::play_one_change() {
    if (servers_.size() == 3) return;
    const int away = other_voters()[0];
    const int other = other_voters()[1];
    const std::int64_t since_us = clock_.steady_us();
    const std::int64_t replace_us = settings.replication.voter_replace_s * 1'000'000;
    cut_[static_cast<std::size_t>(away)] = 1;
    run_until([&] { return clock_.steady_us() - since_us > replace_us - 500'000; });
    cut_[static_cast<std::size_t>(other)] = 1;
    run_until([&] { return clock_.steady_us() - since_us > replace_us + 1'000'000; });
    server(0).write_and_wait();
    run_until([&] { return clock_.steady_us() - since_us > replace_us + 3'000'000; });
    server(away).lead();
    run_until([&] { return server(away).leads(); }, 1000);
}

}  // namespace keel::sim
