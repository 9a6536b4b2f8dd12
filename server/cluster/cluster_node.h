// SPDX-License-Identifier: BSD-3-Clause
//
// This process as a cluster node: connects the state machine of cluster/ to its links, file and data.
//
//     cluster::ThisNode ─ Host ─> ClusterNode ─┬─ BusLinks     other nodes
//          ^                                   ├─ NodesConf    nodes.conf
//          `─ tick(), packets ─────────────────├─ Replicator   the data, and the role
//                                              ├─ SlotTransfers  atomic slot migrations
//                                              ├─ PubSub       messages that others publish
//                                              `─ ForeignKeys  keys of slots that belong to another node
//
// Request routing: slot_router.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "cluster/fanout/coverage.h"
#include "cluster/this_node.h"
#include "server/cluster/bus_links.h"
#include "server/cluster/foreign_keys.h"
#include "server/cluster/nodes_conf.h"
#include "server/cluster/slot_orders.h"
#include "server/cluster/slot_router.h"
#include "server/cluster/slot_transfers.h"
#include "server/cluster/slot_use.h"

namespace keel {

class ClusterNode final : public cluster::Host, public BusLinks::Owner {
  public:
    explicit ClusterNode(const ClusterDependencies& deps);
    ~ClusterNode() override;

    // Before the data is loaded: reads nodes.conf, and listens for other nodes.
    [[nodiscard]] Status open();
    // After the data is loaded. An error: the node must not start.
    [[nodiscard]] Status begin();
    // At the end of each event-loop iteration.
    void work();
    // During a slow script: replies to PINGs.
    void serve_while_busy() { links_.answer_pings(); }
    [[nodiscard]] std::int64_t next_tick_us() const;
    // SHUTDOWN FAILOVER, after the last write: asks a replica to take over.
    void request_failover();
    // On every replica of that primary.
    void handle_shutdown_failover(Bytes replica_id);
    // At shutdown: saves nodes.conf.
    void end();
    // Replies OK once the change is in nodes.conf, or the write has failed.
    void answer_when_saved(Context& cx);
    // The same for a session that may block, or is already waiting.
    void wait_until_saved(Session& session);
    // `cluster-announce-*`, ports and the like may have changed.
    void look_at_settings();

    [[nodiscard]] cluster::ThisNode& rules() { return rules_; }
    [[nodiscard]] const cluster::ThisNode& rules() const { return rules_; }
    [[nodiscard]] const keel::Cluster& settings() const;
    [[nodiscard]] SlotRouter& router() { return router_; }
    // When the slots of this node's shard last changed, by the steady clock.
    [[nodiscard]] std::int64_t slots_changed_us() const;
    // The id of this node's shard. Empty on a replica that has no data yet, or still has that of another shard.
    [[nodiscard]] Bytes shard_of_data() const;
    [[nodiscard]] BusLinks& links() { return links_; }
    [[nodiscard]] const BusLinks& links() const { return links_; }
    [[nodiscard]] NodesConf& file() { return file_; }
    [[nodiscard]] SlotOrders& orders() { return orders_; }
    [[nodiscard]] SlotTransfers& transfers() { return transfers_; }
    [[nodiscard]] cluster::Departures& departures() { return departures_; }
    [[nodiscard]] const ForeignKeys& foreign_keys() const { return foreign_; }
    [[nodiscard]] SlotUse& use() { return use_; }
    [[nodiscard]] const SlotUse& use() const { return use_; }

    // ---- cluster::Host

    cluster::LinkId connect(const cluster::Node& node) override;
    void close(cluster::LinkId link) override { links_.close(link); }
    void send(cluster::LinkId link, const cluster::Packet& packet) override;
    [[nodiscard]] bool uses_tls() const override;
    [[nodiscard]] cluster::DataState data() const override;
    void replicate_from(const cluster::Node& primary) override;
    void resync_with(const cluster::Node& primary) override;
    void promote() override;
    [[nodiscard]] bool is_primary() const override;
    void pause_writes(bool on) override;
    [[nodiscard]] bool has_keys(unsigned slot) const override;
    [[nodiscard]] bool has_keys_outside_db0(unsigned slot) const override;
    std::uint64_t save() override;
    [[nodiscard]] cluster::Saved saved(std::uint64_t save) const override { return file_.saved(save); }
    void on_change() override;
    void on_publish(Bytes channel, Bytes text, bool to_shard) override;

    // ---- BusLinks::Owner

    void on_accepted(cluster::LinkId link, const std::string& remote_ip, const std::string& local_ip) override {
        rules_.on_accepted(link, remote_ip, local_ip);
    }
    void on_connected(cluster::LinkId link, const std::string& local_ip, const std::string& remote_ip) override {
        rules_.on_connected(link, local_ip, remote_ip);
    }
    void on_lost(cluster::LinkId link) override { rules_.on_lost(link); }
    [[nodiscard]] bool on_packet(cluster::LinkId link, Bytes packet) override;
    [[nodiscard]] bool is_known(cluster::LinkId link) const override { return rules_.is_known(link); }
    void on_ping_while_busy(cluster::LinkId link) override { rules_.reply_to_ping_while_busy(link); }

  private:
    [[nodiscard]] bool has_synced_with_primary() const;

    const ClusterDependencies& deps_;
    BusLinks links_;
    cluster::ThisNode rules_;
    NodesConf file_;
    SlotRouter router_;
    ForeignKeys foreign_;
    SlotOrders orders_;
    SlotTransfers transfers_;
    SlotUse use_;
    cluster::Departures departures_;
    enum class Origin : std::uint8_t { saved, no_file, empty_file } origin_ = Origin::saved;
    bool has_begun_ = false;
    std::uint16_t bus_port_ = 0;  // from open() on; CONFIG SET port does not move it
    cluster::SlotSet shard_slots_;
    std::int64_t slots_changed_us_ = 0;
    bool has_changed_ = false;
    std::uint64_t last_save_ = 0;  // the last finished write that the state machine knows of
    std::string primary_id_;       // the node that the replicator is configured for
};

}  // namespace keel
