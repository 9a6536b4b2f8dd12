// SPDX-License-Identifier: BSD-3-Clause
//
// What a cluster node needs from its process: the server, or the simulator.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "cluster/node.h"

namespace keel::cluster {

using Packet = std::shared_ptr<const std::string>;

// The dataset and the replication link of this node.
struct DataState {
    std::uint64_t offset = 0;  // replication offset
    bool is_empty = true;
    bool is_complete = true;  // false while a full sync replaces the dataset, and after one has failed
    bool is_loading = false;  // a snapshot has arrived, and will be stored even if the primary changes
    bool has_synced = false;  // with the primary of the last replicate_from()
    bool is_link_up = false;
    std::int64_t link_down_us = 0;    // when the link went down, by the steady clock
    bool is_voter = false;            // `consistency-voters`
    bool lacks_settings = false;      // it would corrupt the data of its primary, whose settings differ
    bool is_out_of_memory = false;    // it has stopped replicating, because its primary's data does not fit
    bool is_migrating_keys = false;   // a MIGRATE has yet to delete keys, even if writes are paused
    bool is_migrating_slots = false;  // the ledger of atomic slot migrations has a record
    bool bypasses_voters = false;     // its primary has voters, but this replica has `consistency-voters 0`
    // Of the voter list that has this node. After a change of shard, that is the old list until the next sync.
    std::size_t voter_majority = 0;  // 0: this node is in no list
    std::uint64_t voter_group = 0;   // the digest of its group's id; 0: no list, or it leads an unformed group
    bool is_primary_listed = false;  // the list has the address of this replica's primary
    bool is_nominated = false;       // a majority has no primary, or the primary cannot serve and asks for a successor
    bool is_unfit = false;  // it could not serve as primary: a failed disk or audit log, or a voter with modified data
    bool has_elected_primary = false;  // it replicates from the primary of its voters
};

enum class Saved : std::uint8_t { not_yet, yes, no };

// Rules that the simulator disables one at a time, to show that each is needed.
struct Safeguards {
    bool tracks_shard_of_copy = true;   // a replica's data does not count for the shard that its primary has joined
    bool waits_before_handover = true;  // a primary that may have been replaced hands over no slots
    bool records_foreign_data = true;   // nodes.conf shows that a replica's files are of its previous shard
};

class Host {
  public:
    virtual ~Host() = default;

    [[nodiscard]] virtual Safeguards safeguards() const { return {}; }

    // ---- Links. The host calls ThisNode::on_connected() and on_lost(), but not after close().

    // Connects to `node.at`, or to `node.host_name` if `node.is_by_name`. 0: not possible now.
    virtual LinkId connect(const Node& node) = 0;
    virtual void close(LinkId link) = 0;
    virtual void send(LinkId link, const Packet& packet) = 0;
    // `tls-cluster`: the default client port in messages and nodes.conf is the TLS port.
    [[nodiscard]] virtual bool uses_tls() const { return false; }

    // ---- Data

    [[nodiscard]] virtual DataState data() const = 0;
    // Another node may have the primary's address, so the host connects only while ThisNode::is_primary_verified().
    virtual void replicate_from(const Node& primary) = 0;
    // The same, but it also reconnects and resets `has_synced` if the primary is unchanged.
    virtual void resync_with(const Node& primary) { replicate_from(primary); }
    // Starts the promotion to primary. It is complete when is_primary() returns true.
    virtual void promote() = 0;
    [[nodiscard]] virtual bool is_primary() const = 0;
    // While writes are paused, the replication offset does not change once `is_migrating_keys` is false.
    virtual void pause_writes(bool on) = 0;
    [[nodiscard]] virtual bool has_keys(unsigned slot) const = 0;
    [[nodiscard]] virtual bool has_keys_outside_db0(unsigned /*slot*/) const { return false; }

    // ---- nodes.conf

    // Schedules a write of ThisNode::file_text(), and returns the argument for saved().
    virtual std::uint64_t save() = 0;
    [[nodiscard]] virtual Saved saved(std::uint64_t save) const = 0;

    // ---- Notifications

    // Slot owners, addresses or the cluster state may have changed.
    virtual void on_change() = 0;
    virtual void on_publish(Bytes channel, Bytes text, bool to_shard) = 0;
};

}  // namespace keel::cluster
