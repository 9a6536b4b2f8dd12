// SPDX-License-Identifier: BSD-3-Clause
//
// One simulated Sentinel: sentinel::Sentinel, whose messages the group carries, delays and loses.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sentinel/sentinel.h"
#include "tests/sim/group.h"

namespace keel::sim {

class SimSentinel final : public sentinel::Host {
  public:
    // `number`: its place among all servers and Sentinels.
    SimSentinel(Group& group, int number);

    void start();
    void crash();
    void step();
    void pause(int steps) { paused_ = steps; }
    [[nodiscard]] bool alive() const { return sentinel_ != nullptr; }
    // Null: it is not alive.
    [[nodiscard]] const sentinel::Group* watched_group() const;
    [[nodiscard]] sentinel::Sentinel& sentinel() { return *sentinel_; }
    [[nodiscard]] bool has_saved_all() const { return saved_count_ == save_count_; }

    // sentinel::Host
    void watch(const std::string&, const sentinel::Instance& instance) override {
        links_[instance.number] = {instance.address.port - 1, false};
    }
    void forget(const sentinel::Instance& instance) override { links_.erase(instance.number); }
    void reconnect(const sentinel::Instance&) override {}
    void send(const sentinel::Instance& to, sentinel::RequestKind request, std::vector<std::string> words) override;
    [[nodiscard]] repl::Address own_address(const sentinel::Instance&) const override { return {"sim", number_ + 1}; }
    void emit_event(Level level, const std::string& group, const std::string& event, const std::string& text) override;
    void log(const std::string& text) override;
    void run_reconfig_script(const std::string&, bool, const repl::Address&, const repl::Address&) override {}
    std::uint64_t save() override;
    [[nodiscard]] bool saved(std::uint64_t save) const override { return save <= saved_count_; }

  private:
    struct Link {
        int to;
        bool is_open;
    };
    // The contents of sentinel.conf.
    struct Saved {
        std::uint64_t epoch = 0;
        sentinel::SavedGroup group{{"sim", 1}, 0, 0, {}, {}, {}};
    };
    void answer(std::uint64_t instance, sentinel::RequestKind request, const sentinel::Answer& answer);

    Group& group_;
    const int number_;
    const std::string id_;
    std::map<std::uint64_t, Link> links_;
    Saved saved_;
    Saved next_;                 // on its way to the disk
    std::int64_t saved_us_ = 0;  // then it is there; 0: it is
    std::uint64_t save_count_ = 0;
    std::uint64_t saved_count_ = 0;
    int paused_ = 0;
    std::int64_t ticked_us_ = 0;
    std::unique_ptr<sentinel::Sentinel> sentinel_;  // last: it takes leave of what it watches
};

}  // namespace keel::sim
