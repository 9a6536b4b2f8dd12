// SPDX-License-Identifier: BSD-3-Clause
//
// Says who holds the server's memory, and carries out the steps of the MemoryGuard.
//
//     footprint ─┬─ allocated ─┬─ data: counted upwards, and compared with `maxmemory`
//                │             `─ pool: all the rest, by consumer (memory/pool_use.h)
//                `─ holes, free pages, the pages of a forked child, and the kernel's memory for sockets and page tables
//
// Invariant: nothing that a read allocates is data.
#pragma once

#include <cstdint>
#include <optional>

#include "protocol/base/footprint.h"
#include "server/memory/hole_closer.h"
#include "server/memory/memory_guard.h"
#include "server/memory/overflow_watch.h"
#include "server/memory/pool_use.h"

namespace keel {

struct Server;

class MemoryAccounts final : public MemoryGuard::Host {
  public:
    explicit MemoryAccounts(Server& server);

    // The memory of an empty server, the keys, the indexes and the functions. O(1)
    [[nodiscard]] std::uint64_t data_bytes() const override;
    [[nodiscard]] PoolUse pool_use() const;
    // Whether one more idle connection is within the connections' half of the pool.
    [[nodiscard]] bool has_room_for_connection(bool is_unix = false) const;

    // When the server has been built.
    void measure_empty_server();
    // Counts the keys if `maxmemory` or a namespace needs that.
    void configure_keyspace();
    bool work();
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;
    void cron();

    MemoryGuard guard;
    HoleCloser holes;

  private:
    [[nodiscard]] std::uint64_t measure_footprint() override;
    [[nodiscard]] MemoryGuard::Holders holders() const override;
    void restrict(const MemoryGuard::Restrictions& restrictions) override;
    void give_back() override;
    void purge() override;
    bool close_clients(std::uint64_t bytes) override;
    bool disconnect_replica() override;

    [[nodiscard]] PoolUse named_pool_use() const;
    [[nodiscard]] std::uint64_t bytes_besides_keys() const;
    [[nodiscard]] std::uint64_t estimated_key_bytes() const;
    [[nodiscard]] bool counts_keys_in_background() const;
    [[nodiscard]] bool have_tables_changed() const;
    void measure_tables();
    void measure_child();
    void limit_child(std::uint64_t footprint_bytes);
    [[nodiscard]] std::uint64_t unix_buffer_bytes(bool with_closed = true) const;
    void follow_machine();
    void derive_sizes();

    // What a forked child has last reported of its own pages, and the parent's sample at the report before that.
    struct Child {
        std::uint64_t fork = 0;  // Keyspace::forks()
        std::uint64_t shared_bytes = 0;
        std::uint64_t reported_bytes = 0;
        FootprintSample at_report;
        FootprintSample before_report;
        std::uint64_t own_bytes = 0;
    };

    Server& server_;
    OverflowWatch overflow_;
    FootprintSampler sampler_;
    FootprintSample sample_;
    std::optional<std::int64_t> untaken_bytes_;  // the constant of overflow::Figures::taken_bytes
    Child child_;
    std::uint64_t socket_bytes_ = 0;
    // Of an empty server, the functions, and the tables beyond the averages that keys are charged.
    std::uint64_t slow_bytes_ = 0;
    std::uint64_t measured_key_bytes_ = 0;  // Namespaces::bytes() when that was measured
    std::uint64_t empty_script_bytes_ = 0;  // which are part of the memory of an empty server
    std::int64_t next_machine_look_us_ = 0;
    bool was_full_ = false;
};

}  // namespace keel
