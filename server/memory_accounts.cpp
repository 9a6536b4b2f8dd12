// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory_accounts.h"

#include <algorithm>
#include <utility>

#include "conf/memory_sizes.h"
#include "conf/settings/replication.h"
#include "datatypes/cold/usage.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/extension/zeroed_buffer.h"
#include "datatypes/hash/shape_table.h"
#include "datatypes/keyspace/namespaces.h"
#include "datatypes/search/index/catalog.h"
#include "protocol/base/log.h"
#include "protocol/base/mapped_count.h"
#include "protocol/base/memory_cgroup.h"
#include "protocol/base/number.h"
#include "protocol/base/overflow_file.h"
#include "replication/node.h"
#include "server/clients/unix_buffers.h"
#include "server/cluster/cluster_node.h"
#include "server/relay/primary_port.h"
#include "server/script/scripting.h"
#include "server/server.h"
#include "server/tier/tier.h"

namespace keel {

namespace {

constexpr std::uint64_t kKernelBytesPerSocket = 4096;  // without its buffers

std::uint64_t count_sockets(const Server& server) { return server.clients.count() + server.primary_port->sockets(); }
constexpr std::uint64_t kBytesPerPageTableByte = 512;

std::uint64_t excess_over(std::uint64_t bytes, std::uint64_t others) { return bytes - std::min(bytes, others); }

// The pages that the allocator has taken, but that are not resident. Most are padding, and stay so.
std::uint64_t untouched_bytes(const FootprintSample& sample, const overflow::Figures& file,
                              std::optional<std::int64_t>& untaken_bytes) {
    constexpr std::int64_t kMaxUntakenBytes = std::int64_t{8} << 20;  // stacks, static data, the allocator's records
    const auto resident = static_cast<std::int64_t>(sample.anonymous_bytes + file.bytes - file.shared_bytes);
    if (!untaken_bytes) untaken_bytes = std::min(resident - file.taken_bytes, kMaxUntakenBytes);
    const std::int64_t untouched = sample.anonymous_bytes == 0 ? 0 : *untaken_bytes + file.taken_bytes - resident;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(untouched, 0));
}

}  // namespace

// On a replica, a completion can start to load the primary's snapshot. That must not happen within a client's script.
MemoryAccounts::MemoryAccounts(Server& server)
    : guard(*this, server.settings.memory, server.clock),
      holes(server.keyspace, server.settings.memory, server.clock, guard, server.background,
            [&server] { return !server.role.is_replica || server.role.is_applying || server.loading.active(); }),
      server_(server),
      overflow_(server.settings.memory, server.settings.process) {}

// ---- Data

[[gnu::always_inline]] inline std::uint64_t MemoryAccounts::bytes_besides_keys() const {
    return slow_bytes_ + server_.keyspace.ages.reuse.memory_bytes() + server_.services.data_bytes();
}

[[gnu::noinline]] std::uint64_t MemoryAccounts::estimated_key_bytes() const {
    return excess_over(used_memory(), named_pool_use().total() + bytes_besides_keys());
}

std::uint64_t MemoryAccounts::data_bytes() const {
    const Namespaces* const accounts = server_.keyspace.accounts();
    if (accounts == nullptr) return bytes_besides_keys() + estimated_key_bytes();
    const std::uint64_t live = bytes_besides_keys() + excess_over(accounts->bytes(), cold::usage.read_excess_bytes);
    // The Evictor waits for these instead of evicting. Their figure is only an upper bound.
    const std::uint64_t freeing = server_.keyspace.bytes_being_freed();
    return freeing == 0 ? live : live + std::min(freeing, excess_over(used_memory(), live));
}

void MemoryAccounts::measure_empty_server() {
    server_.facts.memory_at_start = used_memory();
    empty_script_bytes_ = server_.scripting->vm_bytes();
    measure_tables();
}

// With many databases, only cron() measures them.
bool MemoryAccounts::have_tables_changed() const {
    constexpr int kFewDatabases = 64;
    const Keyspace& keyspace = server_.keyspace;
    return keyspace.accounts() != nullptr && keyspace.accounts()->bytes() != measured_key_bytes_ &&
           keyspace.count() <= kFewDatabases;
}

void MemoryAccounts::measure_tables() {
    const Keyspace& keyspace = server_.keyspace;
    slow_bytes_ =
        server_.facts.memory_at_start + server_.scripting->libraries.code_bytes() + hash::shape_table.memory_bytes();
    for (int i = 0; i < keyspace.count(); ++i) {
        const Database& db = keyspace.db(i);
        if (db.size() != 0) slow_bytes_ += excess_over(db.overhead_bytes(), charged_table_bytes(db));
    }
    if (keyspace.accounts() != nullptr) measured_key_bytes_ = keyspace.accounts()->bytes();
}

void MemoryAccounts::configure_keyspace() {
    Keyspace& keyspace = server_.keyspace;
    const bool was_counting = keyspace.accounts() != nullptr;
    measure_tables();
    const std::uint64_t estimate = was_counting ? 0 : estimated_key_bytes();
    keyspace.configure_namespaces(server_.settings);
    if (was_counting || keyspace.accounts() == nullptr) return;
    keyspace.accounts()->assume_bytes(estimate);
    if (counts_keys_in_background()) keyspace.accounts()->scan_few_keys();
}

// With namespaces, NamespaceLimits runs the scan.
bool MemoryAccounts::counts_keys_in_background() const {
    const Keyspace& keyspace = server_.keyspace;
    return keyspace.accounts() != nullptr && keyspace.namespaces() == nullptr && keyspace.accounts()->is_scanning();
}

// ---- The pool

PoolUse MemoryAccounts::named_pool_use() const {
    const Server& server = server_;
    const script::Scripting& scripting = *server.scripting;
    PoolUse use;
    use.connections = server.clients.idle_bytes();
    use.client_buffers = excess_over(server.clients.memory_bytes(), use.connections);
    // A block that the buffers share with each other or with a key counts once.
    const std::uint64_t buffers = stream_buffer_bytes(server);
    use.aof = std::min(server.append_log.memory_bytes(), buffers);
    use.replication = buffers - use.aof;
    use.long_reads = server.keyspace.views.extra_bytes();
    use.scripts = excess_over(scripting.vm_bytes(), empty_script_bytes_) + scripting.scripts.source_bytes();
    use.tracking = server.tracking.memory_bytes();
    use.features = server.services.pool_bytes() + server.call_logs.memory_bytes() +
                   (server.cluster ? server.cluster->transfers().buffer_bytes() : 0);
    return use;
}

PoolUse MemoryAccounts::pool_use() const {
    PoolUse use = named_pool_use();
    use.other = excess_over(used_memory(), data_bytes() + use.total());
    return use;
}

bool MemoryAccounts::has_room_for_connection(bool is_unix) const {
    const ClientSet& clients = server_.clients;
    const std::uint64_t sockets = count_sockets(server_);
    if (sockets + (is_unix ? clients.unix_sockets().closed_count() : 0) < ClientLimits::kAlwaysAccepted) return true;
    const std::uint64_t bytes = clients.idle_bytes() + sockets * kKernelBytesPerSocket + unix_buffer_bytes(is_unix);
    // An idle connection is never closed for memory, so only eviction could make up for too many.
    const std::uint64_t pool = server_.keyspace.pool.size_bytes;
    const MemoryGuard::Restrictions& now = guard.restrictions();
    return !now.gives_back || bytes < (now.pauses_output ? pool / 4 : pool / 2);
}

// ---- The footprint

// Each page fault since the fork has either added a page to this process, or left the old one to the child. That overcounts
// pages that are freed and touched again, so the child's own reports replace the older part of the estimate.
void MemoryAccounts::measure_child() {
    if (!server_.keyspace.beside_child()) {
        child_.own_bytes = 0;
        child_.at_report = sample_;  // the last one before a fork
        return;
    }
    guard.watch();
    if (std::exchange(child_.fork, server_.keyspace.forks()) != server_.keyspace.forks()) {
        child_.shared_bytes = sample_.anonymous_bytes;
        child_.reported_bytes = 0;
        child_.before_report = child_.at_report;
    }
    const std::uint64_t reported = server_.source.figures().copied_bytes;
    const auto estimate = [this] {
        const FootprintSample& before = child_.before_report;
        return child_.reported_bytes +
               excess_over(sample_.faulted_bytes - before.faulted_bytes + before.anonymous_bytes,
                           sample_.anonymous_bytes);
    };
    if (child_.reported_bytes != reported) {
        const std::uint64_t bound = std::max(estimate(), reported);
        child_.reported_bytes = reported;
        child_.before_report = std::exchange(child_.at_report, sample_);
        // The report may already include the faults since the previous one, which must not count twice.
        child_.before_report.faulted_bytes += excess_over(estimate(), bound);
    }
    child_.own_bytes = std::max(reported, std::min(estimate(), child_.shared_bytes));
}

// Writers wait at the guard's line, so only what they do not cause can take half of the reserve.
void MemoryAccounts::limit_child(std::uint64_t footprint_bytes) {
    const bool is_limited = server_.settings.memory.limit_bytes != 0 && sample_.anonymous_bytes != 0;
    const std::uint64_t end_bytes = guard.line_bytes() + guard.margin_bytes();
    server_.source.forked().set_max_faulted_bytes(
        is_limited ? excess_over(sample_.faulted_bytes + end_bytes, footprint_bytes) : UINT64_MAX);
}

std::uint64_t MemoryAccounts::unix_buffer_bytes(bool with_closed) const {
    const UnixSockets& sockets = server_.clients.unix_sockets();
    const std::uint64_t limit = server_.settings.memory.limit_bytes;
    if (limit == 0) return 0;
    if (!with_closed) return unix_buffers::total_bytes(sockets.open_count(), limit);
    return unix_buffers::total_bytes(sockets.buffer_count(), limit) + sockets.small_bytes() +
           sockets.closed_count() * kKernelBytesPerSocket;
}

// Memory that is allocated but untouched, or swapped out, can become resident at any time.
std::uint64_t MemoryAccounts::measure_footprint() {
    const std::int64_t taken_before = overflow::figures().taken_bytes;
    sample_ = sampler_.sample();
    measure_child();
    const overflow::Figures file = overflow::figures();
    const std::uint64_t untouched = untouched_bytes(sample_, file, untaken_bytes_);
    // In filters and sketches, a short write can touch thousands of pages. used_memory() has them, but not the holes.
    const std::uint64_t resident = sample_.anonymous_bytes + file.bytes;
    const std::uint64_t zeroed = std::min(untouched, ZeroedBuffer::total_bytes());
    const std::uint64_t own = std::max(resident + zeroed, used_memory());
    // The tier's threads may be about to fill their buffers. Other untouched pages are mostly the padding of values, and
    // counting them would send a replica's stream to the overflow file while it still fits.
    const std::uint64_t recent =
        overflow_.recently_untouched(std::max(taken_before, file.taken_bytes), resident - file.shared_bytes);
    const std::uint64_t unfilled = std::min<std::uint64_t>(std::max(recent, untouched), cold::usage.buffer_bytes);
    const std::uint64_t granted = excess_over(resident + zeroed + unfilled, own);
    const std::uint64_t page_tables = own / kBytesPerPageTableByte * (child_.own_bytes == 0 ? 1 : 2);
    const std::uint64_t sockets = count_sockets(server_) * kKernelBytesPerSocket + socket_bytes_ + unix_buffer_bytes();
    const std::uint64_t footprint = own + child_.own_bytes + page_tables + sockets;
    overflow_.note_footprint(footprint + granted - file.shared_bytes, file.taken_bytes, guard.margin_bytes());
    limit_child(footprint);
    return footprint;
}

void MemoryAccounts::follow_machine() {
    constexpr std::int64_t kEveryUs = 1'000'000;
    Memory& memory = server_.config.edit(server_.settings.memory);
    const std::int64_t now_us = server_.clock.steady_us();
    if (memory.available_bytes == 0 || now_us < next_machine_look_us_) return;
    next_machine_look_us_ = now_us + kEveryUs;
    const std::optional<std::uint64_t> available = available_memory_limit();
    if (!available || std::exchange(memory.available_bytes, *available) == *available) return;
    if (memory.wanted_limit.is_auto) log_notice("The memory limit has changed to {}", human_bytes(*available));
    derive_sizes();
    server_.apply_settings();
}

void MemoryAccounts::derive_sizes() {
    derive_memory_sizes(server_.config.edit(server_.settings.memory), server_.settings.replication.backlog_bytes);
}

// ---- Time

bool MemoryAccounts::work() {
    if (counts_keys_in_background()) [[unlikely]]
        server_.keyspace.accounts()->scan(server_.clock, server_.keyspace.background_time.grant(slices::kKeyScanUs));
    if (have_tables_changed()) measure_tables();
    if (server_.keyspace.beside_child()) guard.watch();
    return guard.work();
}

std::int64_t MemoryAccounts::next_work_us(std::int64_t now_us) const {
    return counts_keys_in_background() || have_tables_changed() ? now_us : guard.next_work_us();
}

void MemoryAccounts::cron() {
    follow_machine();
    if (!server_.loading.active()) hash::shape_table.maintain(server_.clock.steady_us() / 1000);
    measure_tables();
    // In a cgroup of its own, the socket buffers are the server's. Reading them is costly, so only near the limit.
    const Memory& memory = server_.settings.memory;
    const bool is_near = memory.wanted_limit.is_auto && guard.footprint_bytes() > memory.limit_bytes / 2;
    socket_bytes_ = is_near ? cgroup_socket_bytes() : 0;
    guard.look();
    overflow_.cron(server_.clock.steady_us());
}

// ---- The steps

MemoryGuard::Holders MemoryAccounts::holders() const {
    const PoolUse use = named_pool_use();
    const std::uint64_t hole_bytes = excess_over(sample_.anonymous_bytes + overflow::figures().bytes, used_memory());
    // The replies of shards belong to queries, which soon end or fail. Their clients are charged too late to explain them.
    const std::uint64_t query_bytes = use.long_reads + mapped_bytes();
    return {.client_bytes = use.client_buffers + socket_bytes_,
            .replica_bytes = server_.replicator.node().replicas().held_bytes(),
            .draining_bytes = std::min(use.aof, server_.append_log.memory_bytes(/*only_draining=*/true)) + query_bytes +
                              child_.own_bytes + (server_.tier ? server_.tier->awaited_bytes() : 0),
            .hole_bytes = server_.compaction.running() ? hole_bytes : 0,
            .freeing_bytes = server_.keyspace.bytes_being_freed()};
}

void MemoryAccounts::restrict(const MemoryGuard::Restrictions& restrictions) {
    const std::uint64_t pool = restrictions.pool_bytes;
    server_.keyspace.pool.size_bytes = pool;
    server_.tracking.set_max_bytes(restrictions.gives_back ? pool / 32 : pool / 4);
    server_.scripting->scripts.set_max_evaluated_bytes(pool / 32);
    server_.call_logs.set_max_bytes(pool / 16);
    server_.clients.set_pool(pool, restrictions.pauses_output);
    const repl::Backlog& backlog = server_.replicator.node().backlog();
    std::uint64_t& max_backlog = server_.config.edit(server_.settings.replication).max_kept_backlog_bytes;
    if (restrictions.pauses_output && max_backlog == UINT64_MAX)
        max_backlog = std::max(backlog.end() - backlog.first(), pool / 8);
    if (!restrictions.gives_back) max_backlog = UINT64_MAX;
    // The next iteration resumes a replication stream that has waited.
    if (server_.memory_limit.delays_writers() && !restrictions.delays_writers) server_.poller.post([] {});
    server_.memory_limit.set_delays_writers(restrictions.delays_writers);

    Memory& memory = server_.config.edit(server_.settings.memory);
    const bool had_max = memory.max_bytes != 0;
    memory.ceiling_bytes = restrictions.ceiling_bytes;
    derive_sizes();
    if (had_max != (memory.max_bytes != 0)) server_.apply_settings();
    if (std::exchange(was_full_, guard.is_full()) || !was_full_) return;
    if (server_.role.is_replica || server_.loading.active()) return;  // they report it if the data does not fit
    log_warning("The data has filled memory-limit ({}), so maxmemory-policy applies from {} on. Raise the limit, {}",
                human_bytes(memory.limit_bytes), human_bytes(memory.max_bytes),
                memory.wanted_max.is_auto ? "or see MEMORY DOCTOR for what else takes it"
                                          : "delete keys, or set maxmemory to auto, which leaves room for clients");
}

void MemoryAccounts::give_back() {
    server_.compaction.hurry();
    server_.tracking.cron();
    server_.scripting->collect_garbage();
    // A server that is full of data is always short, and its small cursors must still work.
    const std::uint64_t much = guard.margin_bytes() / 2;
    if (guard.restrictions().pauses_output && server_.keyspace.views.retained_bytes >= much)
        server_.keyspace.search->cursors.close_largest_idle(much);
}

void MemoryAccounts::purge() { purge_allocator_above(guard.margin_bytes() / 16); }

bool MemoryAccounts::close_clients(std::uint64_t bytes) { return server_.clients.close_largest(bytes); }

bool MemoryAccounts::disconnect_replica() { return server_.replicator.node().replicas().drop_for_memory(); }

}  // namespace keel
