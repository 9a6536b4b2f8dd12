// SPDX-License-Identifier: BSD-3-Clause
//
// A Sentinel: monitors groups of a primary and its replicas, and fails over primaries that are down (group.h).
//
// After the process has stalled it is in TILT mode, and draws no conclusions until it has read the pending replies.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "sentinel/common.h"
#include "sentinel/group.h"

namespace keel::sentinel {

class Sentinel {
  public:
    using Groups = std::map<std::string, std::unique_ptr<Group>>;

    Sentinel(std::string id, Host& host, const Clock& clock, Random& random);

    // Returns null if the name is in use.
    Group* monitor(const std::string& name, const SavedGroup& saved, const GroupSettings& settings);
    bool remove(const std::string& name);
    [[nodiscard]] Group* find(const std::string& name);
    [[nodiscard]] const Groups& groups() const { return groups_; }
    [[nodiscard]] const std::string& id() const { return common_.id; }
    [[nodiscard]] std::uint64_t epoch() const { return common_.epoch; }
    void restore_epoch(std::uint64_t epoch) { common_.epoch = std::max(common_.epoch, epoch); }
    [[nodiscard]] Times& times() { return common_.times; }

    // The host name of a member resolves to another address. Returns whether it is the primary of a group.
    bool move(const repl::Address& from, const repl::Address& to);
    // Whether one group has a server at each of the addresses.
    [[nodiscard]] bool are_distinct_servers(const repl::Address& a, const repl::Address& b) const;

    // `group`: as Host::watch() named it.
    void on_connected(const std::string& group, std::uint64_t instance);
    void on_lost(const std::string& group, std::uint64_t instance);
    void on_answer(const std::string& group, std::uint64_t instance, RequestKind request, const Answer& answer);
    // From the channel of a server, or published directly to this Sentinel.
    void on_hello(Bytes text);

    // SENTINEL IS-MASTER-DOWN-BY-ADDR. `candidate`: "*" asks for no vote.
    struct DownReply {
        bool is_down = false;
        Group::Vote vote;
    };
    [[nodiscard]] DownReply handle_is_primary_down(const repl::Address& primary, std::uint64_t epoch,
                                                   const std::string& candidate);

    void tick();
    [[nodiscard]] std::int64_t tick_interval_us() const;
    [[nodiscard]] bool is_tilted() const { return tilted_us_ != 0; }
    [[nodiscard]] std::int64_t tilted_us() const { return tilted_us_; }  // since then
    [[nodiscard]] std::uint64_t tilt_count() const { return tilt_count_; }

  private:
    template <class Act>
    void with(const std::string& group, std::uint64_t instance, const Act& act);
    void on_own_id(const Hello& hello);

    Host& host_;
    const Clock& clock_;
    Random& random_;
    Common common_;
    Groups groups_;
    const std::int64_t started_us_;
    std::int64_t ticked_us_ = 0;
    std::int64_t tilted_us_ = 0;
    std::uint64_t tilt_count_ = 0;
    std::int64_t twin_us_ = 0;  // since then another Sentinel announces the same id
};

}  // namespace keel::sentinel
