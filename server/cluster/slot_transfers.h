// SPDX-License-Identifier: BSD-3-Clause
//
// Connects the state machines of atomic slot migration (cluster/atomic) to this server's links, keys, AOF and replicas.
//
//     AtomicMigrations ─ MigrationHost ─> SlotTransfers ─┬─ MigrationChannels   connections
//                                                        ├─ SlotSender          one for each export
//                                                        `─ Keyspace            hidden slots, deletion
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>

#include "cluster/atomic/migrations.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/cluster/migration_channels.h"
#include "server/cluster/shard_settings.h"
#include "server/core/scheduler.h"

namespace keel {

class Command;

class SlotTransfers final : public cluster::MigrationHost {
  public:
    using ChannelId = cluster::ChannelId;
    using SlotSet = cluster::SlotSet;

    SlotTransfers(const ClusterDependencies& deps, cluster::ThisNode& rules);

    // After the data is loaded, before any request.
    void begin();
    // In each event-loop iteration.
    void work() {
        if (!migrations_.is_idle() || !channels_.empty()) [[unlikely]]
            run();
        flushes_ = keyspace_.flushes();
    }
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;

    [[nodiscard]] cluster::AtomicMigrations& migrations() { return migrations_; }
    [[nodiscard]] const cluster::AtomicMigrations& migrations() const { return migrations_; }
    [[nodiscard]] MigrationChannels& channels() { return channels_; }
    [[nodiscard]] ShardSettings& shard_settings() { return shard_settings_; }
    [[nodiscard]] bool has_paused_slots() const { return has_paused_slots_; }
    [[nodiscard]] SlotSet unavailable_slots() const {
        return hidden_.with(migrations_.hidden()).with(migrations_.paused());
    }
    // Of a running or recent export.
    [[nodiscard]] SlotSender::Progress progress(const std::string& name) const;
    // Of what waits to be sent. It does not count against maxmemory.
    [[nodiscard]] std::uint64_t buffer_bytes() const;

    // ---- cluster::MigrationHost

    ChannelId dial(const cluster::Node& node) override { return channels_.dial(node); }
    void send(ChannelId channel, const std::vector<std::string>& arguments) override {
        channels_.send(channel, arguments);
    }
    void reply(ChannelId channel, Bytes text) override { channels_.reply(channel, text); }
    void close(ChannelId channel) override;
    [[nodiscard]] std::uint64_t memory_of(const SlotSet& slots) const override;
    bool start_transfer(ChannelId channel, const SlotSet& slots, const cluster::Node& target) override;
    [[nodiscard]] bool has_caught_up(ChannelId channel) const override;
    [[nodiscard]] Result<bool> prepare_handover(ChannelId channel) override;
    void end_transfer(ChannelId channel) override;
    [[nodiscard]] Status check_memory(std::uint64_t bytes) const override;
    void start_import(ChannelId channel, const SlotSet& slots) override { channels_.start_import(channel, slots); }
    bool delete_keys(const SlotSet& slots) override;
    [[nodiscard]] bool can_write() const override;
    void append_record(Bytes text) override;
    std::uint64_t request_acks() override;
    [[nodiscard]] bool is_replicated(std::uint64_t offset) const override;
    std::uint64_t request_fsync() override;
    [[nodiscard]] bool is_synced(std::uint64_t offset) const override;
    [[nodiscard]] std::int64_t idle_timeout_us() const override;

  private:
    struct Transfer {
        std::unique_ptr<SlotSender> sender;
        std::string name;
        std::string target;
        bool has_ended = false;
    };

    void run();
    [[nodiscard]] SlotSet with_data() const;
    void run_senders();
    void publish_slots();
    void on_write(int db, std::span<const Bytes> words);

    const ClusterDependencies& deps_;
    const Keyspace& keyspace_;
    cluster::AtomicMigrations migrations_;
    MigrationChannels channels_;
    ShardSettings shard_settings_;
    std::map<ChannelId, Transfer> transfers_;
    std::map<std::string, SlotSender::Progress> progress_;  // by the name of the migration
    std::unordered_map<std::string, Command*> commands_;    // by their names before rename-command
    SlotSet hidden_;
    SlotSet paused_;
    bool has_paused_slots_ = false;
    bool is_tapping_ = false;
    std::uint64_t flushes_ = 0;
    std::uint64_t aof_offset_ = 0;  // at the last request_acks()
    std::uint64_t delete_cursor_ = 0;
    unsigned delete_slot_ = 0;  // that the cursor belongs to
};

}  // namespace keel
