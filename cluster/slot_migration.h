// SPDX-License-Identifier: BSD-3-Clause
//
// Key-by-key migration of slots (CLUSTER SETSLOT), and how it continues when slot owners change.
//
//     source:  stable ─ MIGRATING ─> migrating ─ NODE, or the target's claim ─> the target owns the slot
//     target:  stable ─ IMPORTING ─> importing ─ NODE ─> imported ─ the source stops claiming the slot ─> stable
//     either:  STABLE ends the migration and leaves all keys where they are
//
// A source that has not yet received the target's claim still claims the slot. If it gets a new config epoch just then, for
// example by importing another slot, its stale claim has the greater epoch. So the target ignores that claim for one node
// timeout, and a source without keys accepts the target's claim whatever its epoch.
//
// Invariants:
//   1. No slot migrates to this node itself, or is imported from it.
//   2. SETSLOT never makes a primary give up a slot in which it has keys.
//
// Not here: moving the keys (server/storage/migrations.h), and what happens to keys that remain (key_retention.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/node_context.h"

namespace keel::cluster {

// CLUSTER SETSLOT
struct SetSlot {
    enum class Action : std::uint8_t { migrating, importing, stable, node } action = Action::stable;
    unsigned slot = 0;
    std::string node;
};

class SlotMigration {
  public:
    explicit SlotMigration(const NodeContext& context) : cx_(context) {}

    // ---- Commands

    [[nodiscard]] Status check(const SetSlot& command) const;
    // Updates the migration state for a command that passed check(), before the slot is assigned. True: it completes an
    // import into this shard.
    bool apply(const SetSlot& command, std::int64_t now);
    // ADDSLOTS and DELSLOTS
    void forget(unsigned slot);
    // An atomic migration has brought these slots from `source`.
    void ignore_stale_claims(const SlotSet& slots, const std::string& source, std::int64_t now);
    // This node leaves its shard.
    void reset();

    // ---- Claims of other nodes

    // Whether `claimant` gets a slot of this shard. `has_greater_epoch` decides unless the slot is being handed over.
    // Replicas ignore stale claims too, or they would take over without the slot.
    [[nodiscard]] bool yields(unsigned slot, const Node& claimant, bool has_greater_epoch, std::int64_t now) const;
    // Call before the slots are assigned to `owner`.
    void on_new_owner(const SlotSet& slots, Node& owner);
    // `primary` claims exactly `slots`. Returns the slots that it has given up and whose import this node must complete.
    [[nodiscard]] SlotSet on_claims(Node& primary, const SlotSet& slots);
    // Migrations to a node that is now a replica of `primary` continue with `primary`. False: there are none.
    [[nodiscard]] bool redirect_from_replicas_of(Node& primary);
    // A heartbeat of a primary that claims exactly `slots`.
    void on_heartbeat(const Node& primary, const SlotSet& slots);

    // ---- Keys outside database 0
    //
    // Most tools migrate database 0 only, and assign the slot on the target first. So before it completes an import, the target
    // asks a source that has several databases whether keys remain in them.

    // Returns the argument for source_report(), or nothing if there is nothing to ask.
    [[nodiscard]] std::optional<std::int64_t> query_source(const SetSlot& command, std::int64_t now);
    // Nothing while the answer is pending. Success also if the source has not answered within the node timeout.
    [[nodiscard]] std::optional<Status> source_report(unsigned slot, std::int64_t query, std::int64_t now) const;
    void handle_extensions(const Node& sender, const Extensions& extensions);
    void add_extensions(const Node& to, Extensions& extensions);

    void tick(std::int64_t now);
    void check_invariants() const;

  private:
    struct Import {
        std::string source;  // node id
        std::int64_t completed_us = 0;
    };
    struct Query {
        std::string source;
        std::int64_t sent_us = 0;  // also identifies the query
        std::optional<bool> has_keys;
    };

    [[nodiscard]] bool is_in_shard_of(const std::string& id, const Node& node) const;

    const NodeContext& cx_;
    std::map<unsigned, Import> imported_;
    SlotSet interrupted_;  // the target claimed them while keys remained here
    std::map<unsigned, Query> queries_;
    std::map<std::string, std::vector<SlotQuery>> unanswered_;  // by the id of the node that asks
};

}  // namespace keel::cluster
