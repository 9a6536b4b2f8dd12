// SPDX-License-Identifier: BSD-3-Clause
//
// Which node answers a request, by the slots of its keys.
//
//     all keys in one slot?  no ─> CROSSSLOT
//     the slot is               served here ─────────────────────> runs
//                               another node's ──────────────────> MOVED  (READONLY: a replica answers reads of its primary's)
//                               leaving, and no key is here ─────> ASK    (some are: TRYAGAIN)
//                               arriving, and ASKING came before ─> runs
//                               being handed over ───────────────> waits (atomic migration)
//                               nobody's, or the cluster is down ─> CLUSTERDOWN
//
// Invariants:
//   1. A request with one key of a slot that is served here costs one look at a bit.
//   2. A redirect names an address that this client can use: of its protocol, plain or TLS.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cluster/this_node.h"
#include "datatypes/command/registry.h"
#include "datatypes/keyspace/slot.h"
#include "server/core/footprint.h"

namespace keel {

struct ClusterDependencies;

class SlotRouter {
  public:
    SlotRouter(const ClusterDependencies& deps, cluster::ThisNode& rules) : deps_(deps), rules_(rules) {}

    // Not a reply: the request must wait.
    static constexpr ErrorText kHandover{"TRYAGAIN The slot is being handed over to another node"};

    // An error: another node answers, or none.
    [[nodiscard]] Status check(Session& session, Footprint& footprint) {
        return is_local(session, footprint.call()) ? Status{} : look(session, footprint);
    }
    // The common case of check(), which has no effects: one key, in a stable slot of this node.
    [[nodiscard]] bool is_local(const Session& session, const Call& call) const {
        const bool has_one_key = call.first_key_at != 0 && call.command->last_key() == call.command->first_key();
        return has_one_key && !session_is_special(session) && rules_.serves(slot_of_hash(call.first_key_hash)) &&
               !has_more_keys(call);
    }
    // For a blocked command that is about to run again: its keys may have moved meanwhile.
    [[nodiscard]] Status check_again(Session& session, Footprint& footprint);
    // Whether it is one of the errors that tell a cluster client where to go, or to wait.
    [[nodiscard]] static bool is_redirect(Bytes error);
    // A command of a script that `client` runs. `slot`: what the script touched before, -1: nothing yet.
    [[nodiscard]] Status check_script(Session& client, Footprint& footprint, int& slot);

    // A primary steps down for a voter's election before the bus names its successor. Cluster clients do not retry
    // READONLY, so requests that need a primary get kHandover until they can be redirected, or else CLUSTERDOWN.
    [[nodiscard]] Status check_role(const Session& session, Flag flags);
    // At the end of each event-loop iteration: readmits those requests.
    void track_role();

    // Owners have changed: clients that wait for keys of other nodes are sent there, and so are subscribers.
    void on_change();

    // How a client is told of a node: what it can connect to. An empty host: unknown.
    struct Place {
        std::string host;
        std::uint16_t port = 0;
    };
    [[nodiscard]] Place place_of(const cluster::Node& node, const Session& session) const;
    [[nodiscard]] std::string ip_of(const cluster::Node& node, const Session& session) const;

  private:
    struct Keys {
        int slot = -1;  // of the first; -1: there is no key
        bool is_one_slot = true;
        bool has_several = false;
        bool crosses_databases = false;  // MOVE, COPY with DB
        std::size_t here = 0;
        std::size_t missing = 0;
    };
    [[nodiscard]] static bool session_is_special(const Session& session);
    [[nodiscard]] static bool has_more_keys(const Call& call);
    [[nodiscard]] Status look(Session& session, Footprint& footprint);
    // Whether the request must wait for the handover of a slot.
    [[nodiscard]] bool is_paused(const Call& call, const Keys& keys) const;
    [[nodiscard]] Status check_import(Session& session, Footprint& footprint);
    [[nodiscard]] Status route(Session& session, const Footprint& footprint, const Keys& keys, bool is_asking);
    [[nodiscard]] bool has_stepped_down() const;
    [[nodiscard]] Keys locate(Footprint& footprint) const;
    void count_present(Footprint& footprint, Keys& keys) const;
    [[nodiscard]] Error moved(const char* word, unsigned slot, const cluster::Node& to, const Session& session) const;

    const ClusterDependencies& deps_;
    cluster::ThisNode& rules_;
    std::optional<std::int64_t> stepped_down_us_;  // set whenever check_role() has made a request wait
    bool is_successor_overdue_ = false;
};

}  // namespace keel
