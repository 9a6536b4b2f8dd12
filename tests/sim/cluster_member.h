// SPDX-License-Identifier: BSD-3-Clause
//
// One simulated process of a cluster: the server's state machine (cluster::ThisNode) and a model of its data, replication,
// disk and clocks. The disk outlives the process.
//
// Voters are a model too; keel_sim runs the real ones. A promotion takes up to seconds, waits for a majority of the shard,
// and fetches the longest log of that majority. A replica is nominated when a majority has had no primary for the node
// timeout, or when the disk of its primary has failed.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cluster/host.h"
#include "cluster/this_node.h"
#include "protocol/base/clock.h"
#include "protocol/base/random.h"

namespace keel::sim {

class ClusterWorld;

// Writes in their order, and what they left.
struct ShardData {
    struct Write {
        std::uint64_t id;
        unsigned slot;
        std::uint64_t removes;  // the id of another write; 0: it adds one
    };
    std::vector<Write> log;
    // The keys of a slot are a linked list through the log, newest first, so that a copy is cheap. A link is an index + 1.
    std::vector<std::uint32_t> newest;  // by slot; empty like the log
    std::vector<std::uint32_t> older;   // by log index
    std::size_t key_count = 0;

    [[nodiscard]] std::uint32_t first_link(unsigned slot) const { return newest.empty() ? 0 : newest[slot]; }
    // Their ids, oldest first.
    [[nodiscard]] std::vector<std::uint64_t> keys_in(unsigned slot) const;
    void add(const Write& write);
    // What `whole` has beyond this is enough to catch up.
    [[nodiscard]] bool is_beginning_of(const ShardData& whole) const {
        return !log.empty() && log.size() <= whole.log.size() && log.back().id == whole.log[log.size() - 1].id;
    }
};

class ClusterMember : public cluster::Host {
  public:
    ClusterMember(ClusterWorld& world, int number);

    // ---- The process

    virtual void start();
    virtual void crash();
    void pause(std::int64_t us);
    [[nodiscard]] bool is_alive() const { return node_ != nullptr; }
    [[nodiscard]] bool is_paused() const;
    [[nodiscard]] bool runs() const { return is_alive() && !is_paused(); }
    void step();
    [[nodiscard]] cluster::ThisNode& node() { return *node_; }
    [[nodiscard]] const cluster::Node& self() const { return node_->nodes().self(); }
    [[nodiscard]] const Clock& clock() const { return clock_; }
    // By the client port, in both directions.
    [[nodiscard]] virtual bool is_connected_to(const ClusterMember& other) const;

    // Also of a stopped process.
    [[nodiscard]] const std::string& id() const { return is_alive() ? self().id : last_id_; }
    [[nodiscard]] cluster::Endpoint endpoint() const {
        return {.ip = ip, .port = 6379, .tls_port = 0, .bus_port = 16379};
    }

    // ---- What outlives it

    struct Volume {
        std::string file;
        ShardData data;
        std::string data_shard;
    };
    // Writes nodes.conf at once, unless the disk is full.
    void save_now();
    void erase_volume();
    void restore_volume(const Volume& volume, bool with_data);

    int number;
    std::string ip;
    std::string file;
    std::vector<Volume> older_volumes;
    bool is_disk_full = false;
    bool is_disk_hung = false;
    ShardData data_;
    std::int64_t wall_skew_us = 0;
    double speed = 1;  // of its steady clock

    // ---- Data

    [[nodiscard]] bool has_disk_fault() const { return is_disk_full || is_disk_hung; }
    // A client writes. False: not here.
    bool write(unsigned slot);
    void change(const ShardData::Write& write) { data_.add(write); }
    [[nodiscard]] bool is_held() const { return is_held_; }
    void allow_any_data(std::int64_t us);  // an operator forces it to take over
    void forget_data();
    // For this long, the replication link carries nothing.
    void delay_replication(std::int64_t us);
    // It took over without all data of its primary, and no operator forced it.
    [[nodiscard]] bool led_without_data() const { return led_without_data_; }
    [[nodiscard]] std::uint64_t life() const { return life_; }
    [[nodiscard]] std::uint64_t requested_saves() const { return wanted_save_; }

    // ---- cluster::Host

    [[nodiscard]] cluster::Safeguards safeguards() const override;
    cluster::LinkId connect(const cluster::Node& node) override;
    void close(cluster::LinkId link) override;
    void send(cluster::LinkId link, const cluster::Packet& packet) override;
    [[nodiscard]] cluster::DataState data() const override;
    void replicate_from(const cluster::Node& primary) override;
    void promote() override;
    [[nodiscard]] bool is_primary() const override;
    void pause_writes(bool on) override { is_held_ = on; }
    [[nodiscard]] bool has_keys(unsigned slot) const override;
    std::uint64_t save() override { return ++wanted_save_; }
    [[nodiscard]] cluster::Saved saved(std::uint64_t save) const override;
    void on_change() override {}
    void on_publish(Bytes /*channel*/, Bytes /*text*/, bool /*to_shard*/) override {}

  private:
    friend class AtomicMember;

    class ProcessClock final : public Clock {
      public:
        explicit ProcessClock(const ClusterMember& member) : member_(member) {}
        [[nodiscard]] std::int64_t wall_us() const override;
        [[nodiscard]] std::int64_t steady_us() const override;
        std::int64_t caught_up_us = 0;  // 0: it shows the time

      private:
        const ClusterMember& member_;
    };
    // The running process at the address of its primary; null: none.
    [[nodiscard]] ClusterMember* find_primary();
    void tick();
    void write_file();
    // A full resync is needed, and the primary has yet to start its snapshot. The old data stays meanwhile.
    [[nodiscard]] bool awaits_snapshot();
    [[nodiscard]] virtual bool shares_voters_with(const ClusterMember& other) const;
    [[nodiscard]] bool has_data_of_shard() const;
    [[nodiscard]] bool needs_new_primary();
    virtual void copy_data();
    virtual void finish_promotion();

    ClusterWorld& world_;
    ProcessClock clock_{*this};
    Random random_;
    std::unique_ptr<cluster::ThisNode> node_;
    std::uint64_t life_ = 0;
    std::int64_t paused_until_us_ = 0;
    std::int64_t next_tick_us_ = 0;  // by its own clock

    std::uint64_t wanted_save_ = 0;
    std::uint64_t done_save_ = 0;
    std::uint64_t failed_save_ = 0;
    struct Writing {
        std::uint64_t save;
        std::int64_t done_us;
        std::string text;
    };
    std::unique_ptr<Writing> writing_;

    std::string primary_id_;  // whose data it copies
    std::string primary_ip_;
    ClusterMember* last_primary_ = nullptr;  // caches find_primary()
    std::string data_shard_;                 // the shard whose data it holds, as the checks see it; empty: none
    bool has_synced_ = false;                // since replicate_from()
    bool is_link_up_ = false;
    bool is_loading_ = false;  // a full sync has discarded the old data
    std::string last_id_;
    bool is_promoting_ = false;
    std::int64_t delayed_until_us_ = 0;
    bool is_held_ = false;
    bool led_without_data_ = false;
    std::int64_t leads_us_ = 0;
    std::int64_t copied_us_ = 0;       // when it last heard from the primary
    std::int64_t full_copy_us_ = 0;    // when it has all; 0: none is under way
    std::int64_t snapshot_us_ = 0;     // when the primary starts it; 0: none is requested
    std::int64_t had_primary_us_ = 0;  // when it last had a primary, or was one
    std::int64_t disk_worked_us_ = 0;
    std::int64_t nominated_until_us_ = 0;
    std::int64_t any_data_until_us_ = 0;
};

}  // namespace keel::sim
