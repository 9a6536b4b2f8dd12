// SPDX-License-Identifier: BSD-3-Clause
//
// A Sentinel: watches groups of a primary and its replicas, and replaces primaries that are down (group.h).
//
// After a pause of this process nobody is judged for a moment: what others said in the meantime has still to be read.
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

    // Null: there is a group of that name.
    Group* monitor(const std::string& name, const repl::Address& primary, const GroupSettings& settings);
    bool remove(const std::string& name);
    [[nodiscard]] Group* find(const std::string& name);
    [[nodiscard]] const Groups& groups() const { return groups_; }
    [[nodiscard]] const std::string& id() const { return common_.id; }
    [[nodiscard]] std::uint64_t epoch() const { return common_.epoch; }
    void restore_epoch(std::uint64_t epoch) { common_.epoch = std::max(common_.epoch, epoch); }
    [[nodiscard]] Times& times() { return common_.times; }

    // A server or a Sentinel has another address now.
    // Returns true if it is the primary of a group.
    bool move(const repl::Address& from, const repl::Address& to);

    // `group`: as Host::watch() named it.
    void on_connected(const std::string& group, std::uint64_t watched);
    void on_lost(const std::string& group, std::uint64_t watched);
    void on_answer(const std::string& group, std::uint64_t watched, Question question, const Answer& answer);
    // On the channel, or by PUBLISH to this Sentinel.
    void on_hello(Bytes text);

    // SENTINEL IS-MASTER-DOWN-BY-ADDR. `candidate`: "*" asks for no vote.
    struct Opinion {
        bool is_down = false;
        Group::Vote vote;
    };
    [[nodiscard]] Opinion opinion(const repl::Address& primary, std::uint64_t epoch, const std::string& candidate);

    void tick();
    // How long until the next one.
    [[nodiscard]] std::int64_t pause_us() const;
    // The process stood still a moment ago.
    [[nodiscard]] bool is_tilted() const { return tilted_us_ != 0; }
    [[nodiscard]] std::int64_t tilted_us() const { return tilted_us_; }  // since then
    [[nodiscard]] std::uint64_t tilt_count() const { return tilt_count_; }

  private:
    template <class Act>
    void with(const std::string& group, std::uint64_t watched, const Act& act);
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
    std::int64_t twin_us_ = 0;  // since then another Sentinel is heard that has this one's id
};

}  // namespace keel::sentinel
