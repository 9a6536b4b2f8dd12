// SPDX-License-Identifier: BSD-3-Clause
//
// Runs the server's atomic slot migrations (cluster::AtomicMigrations) in one process of a simulated node. It models
// server/cluster/slot_transfers.h: the channels, and the snapshot and stream of a transfer.
//
// A channel delivers in order. It stalls during a partition. Once it is broken or closed, or a process has ended, the other
// side receives what was sent before, and then loses the channel.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cluster/atomic/migrations.h"
#include "tests/sim/cluster_atomic_member.h"

namespace keel::sim {

// One direction of a channel.
struct ChannelPipe {
    struct Item {
        std::int64_t arrives_us = 0;
        std::vector<std::string> arguments{};  // empty: a write
        DataChange write{};
    };
    std::deque<Item> items;
    bool is_closed = false;
};

struct ChannelEnd {
    AtomicMember* peer = nullptr;
    std::shared_ptr<ChannelPipe> in;
    std::shared_ptr<ChannelPipe> out;
};

// Connections that a node has yet to accept, by its number.
using ListenQueues = std::map<int, std::vector<ChannelEnd>>;

class AtomicHost final : public cluster::MigrationHost {
  public:
    using ChannelId = cluster::ChannelId;
    using SlotSet = cluster::SlotSet;

    AtomicHost(ClusterWorld& world, AtomicMember& member, ListenQueues& queues);
    ~AtomicHost();
    AtomicHost(const AtomicHost&) = delete;
    AtomicHost& operator=(const AtomicHost&) = delete;

    [[nodiscard]] AtomicMember& member() const { return member_; }
    [[nodiscard]] cluster::AtomicMigrations& migrations() { return migrations_; }
    // One iteration of the event loop.
    void step();
    // The router's admission check for a write.
    [[nodiscard]] bool serves(unsigned slot) const;
    void write(const DataChange& change);
    // Data in flight is lost.
    void break_channels();

    // ---- cluster::MigrationHost

    ChannelId dial(const cluster::Node& node) override;
    void send(ChannelId id, const std::vector<std::string>& arguments) override;
    void reply(ChannelId id, Bytes text) override { send(id, {std::string{text}}); }
    void close(ChannelId id) override;
    [[nodiscard]] std::uint64_t memory_of(const SlotSet& slots) const override { return slots.count(); }
    bool start_transfer(ChannelId id, const SlotSet& slots, const cluster::Node& target) override;
    [[nodiscard]] bool has_caught_up(ChannelId id) const override { return channels_.at(id).backlog.size() <= 1; }
    void end_transfer(ChannelId id) override;
    [[nodiscard]] Status check_memory(std::uint64_t bytes) const override;
    void start_import(ChannelId id, const SlotSet& slots) override { channels_.at(id).imported = slots; }
    bool delete_keys(const SlotSet& slots) override;
    [[nodiscard]] bool can_write() const override { return member_.is_primary() && !member_.is_held(); }
    void append_record(Bytes text) override;
    std::uint64_t request_acks() override { return member_.offset(); }
    [[nodiscard]] bool is_replicated(std::uint64_t offset) const override;
    // The argument for is_synced() is the time at which the fsync ends.
    std::uint64_t request_fsync() override;
    [[nodiscard]] bool is_synced(std::uint64_t offset) const override;
    [[nodiscard]] std::int64_t idle_timeout_us() const override { return world_.timing.repl_timeout_us; }

  private:
    struct Channel {
        ChannelEnd end;
        bool awaits_request = false;
        SlotSet exported{};
        SlotSet imported{};
        std::deque<DataChange> backlog{};
    };

    void push(Channel& channel, ChannelPipe::Item item);
    void send_backlog(Channel& channel, std::size_t count);
    // False: nothing more can be received now.
    bool receive(ChannelId id);
    [[nodiscard]] Status handle_request(ChannelId id, const std::vector<std::string>& arguments);

    ClusterWorld& world_;
    AtomicMember& member_;
    ListenQueues& queues_;
    std::map<ChannelId, Channel> channels_;
    ChannelId last_id_ = 0;
    cluster::AtomicMigrations migrations_;
};

}  // namespace keel::sim
