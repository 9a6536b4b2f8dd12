// SPDX-License-Identifier: BSD-3-Clause
//
// What atomic slot migrations need from their process: the server, or the simulator.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/node.h"
#include "protocol/base/result.h"

namespace keel::cluster {

// A connection between two nodes' client ports, in either direction. Numbered by the host; 0: none.
using ChannelId = std::uint64_t;

class MigrationHost {
  public:
    // ---- Channels. The host calls AtomicMigrations::on_message() and on_lost(), but not after close(), and never from
    // inside one of these calls.

    // Connects and authenticates.
    virtual ChannelId dial(const Node& node) = 0;
    // CLUSTER SYNCSLOTS with these arguments.
    virtual void send(ChannelId channel, const std::vector<std::string>& arguments) = 0;
    // Answers the request that opened an inbound channel. A text that begins with '-' is an error.
    virtual void reply(ChannelId channel, Bytes text) = 0;
    // Also ends the transfer or the import on it. A reply is still delivered.
    virtual void close(ChannelId channel) = 0;

    // ---- The source's data

    // An estimate of the memory that the keys of these slots need.
    [[nodiscard]] virtual std::uint64_t memory_of(const SlotSet& slots) const = 0;
    // Sends a snapshot of the slots, and then each later write to them. False: not possible yet.
    virtual bool start_transfer(ChannelId channel, const SlotSet& slots, const Node& target) = 0;
    // The snapshot is complete, and few writes remain to be sent.
    [[nodiscard]] virtual bool has_caught_up(ChannelId channel) const = 0;
    // Completes what must not outlive the ownership of the slots. False: not yet. An error fails the migration.
    [[nodiscard]] virtual Result<bool> prepare_handover(ChannelId /*channel*/) { return true; }
    // Sends the remaining writes, and no later ones.
    virtual void end_transfer(ChannelId channel) = 0;

    // ---- The target's data

    [[nodiscard]] virtual Status check_memory(std::uint64_t bytes) const = 0;
    // From now on the host runs the commands that arrive on the channel.
    virtual void start_import(ChannelId channel, const SlotSet& slots) = 0;
    // Deletes some keys of these slots, and replicates that. True: none is left.
    virtual bool delete_keys(const SlotSet& slots) = 0;

    // ---- Replication

    // This node is a primary whose writes are not paused.
    [[nodiscard]] virtual bool can_write() const = 0;
    // Appends a ledger record to the AOF and the replication stream.
    virtual void append_record(Bytes text) = 0;
    // Asks the replicas to acknowledge all writes so far, and returns the argument for is_replicated(). Only if can_write().
    virtual std::uint64_t request_acks() = 0;
    // By a majority of the voters; without voters, by all online replicas. Also written to the AOF.
    [[nodiscard]] virtual bool is_replicated(std::uint64_t offset) const = 0;
    // Starts an fsync of the AOF, and returns the argument for is_synced().
    virtual std::uint64_t request_fsync() = 0;
    [[nodiscard]] virtual bool is_synced(std::uint64_t offset) const = 0;
    // `repl-timeout`
    [[nodiscard]] virtual std::int64_t idle_timeout_us() const = 0;

  protected:
    ~MigrationHost() = default;
};

}  // namespace keel::cluster
