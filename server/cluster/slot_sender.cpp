// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/slot_sender.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "conf/settings/clients.h"
#include "conf/settings/cluster.h"
#include "persistence/configured_source.h"
#include "persistence/rdb/command_writer.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "protocol/resp/request_writer.h"
#include "server/cluster/dependencies.h"
#include "server/cluster/slot_keys.h"
#include "server/net/outgoing_link.h"
#include "server/storage/chunk_queue.h"
#include "server/storage/snapshot_task.h"

namespace keel {

namespace {
constexpr std::size_t kMaxUnsentBytes = std::size_t{128} * 1024;
}  // namespace

class SlotSender::ChunkQueue : public SnapshotChunkQueue {
  public:
    void add_module_type(Bytes name) {
        const std::scoped_lock lock{types_mutex_};
        module_types_.emplace(name);
    }
    std::set<std::string> take_module_types() {
        const std::scoped_lock lock{types_mutex_};
        return std::exchange(module_types_, {});
    }

  private:
    std::mutex types_mutex_;
    std::set<std::string> module_types_;
};

SlotSender::SlotSender(const ClusterDependencies& deps, const cluster::SlotSet& slots, bool to_keel)
    : deps_(deps), slots_(slots), to_keel_(to_keel), queue_(std::make_shared<ChunkQueue>()) {
    slots.each([this](unsigned slot) { progress_.keys_total += count_keys(deps_.keyspace, slot); });
    SnapshotTask task = snapshot_task(deps.settings.process, ChildWork::snapshot);
    task.needs_event_loop = true;
    task.sink = [queue = queue_, largest = largest_bytes_](int, rdb::SnapshotStream& stream) {
        struct Sink final : rdb::CommandSink {
            Sink(ChunkQueue& to, rdb::SnapshotStream& from, std::atomic<std::size_t>& peak)
                : queue(to), stream(from), largest(peak) {}
            Status write(std::string chunk) override {
                KEEL_TRY(queue.push(std::move(chunk)));
                return stream.note_progress();
            }
            void expect_argument(std::size_t bytes) override { largest = std::max(largest.load(), bytes); }
            void expect_module_type(Bytes name) override { queue.add_module_type(name); }
            ChunkQueue& queue;
            rdb::SnapshotStream& stream;
            std::atomic<std::size_t>& largest;
        } sink{*queue, stream, *largest};
        Status written = rdb::write_commands(stream, sink);
        if (!written) queue->close(std::string{written.error().text()});
        return written;
    };
    const Result<int> started = deps.source.forkless().start(
        {.keyspace = deps.keyspace,
         .settings = deps.settings,
         .form = to_keel ? Snapshot::CompatibleWith::oldest : Snapshot::CompatibleWith::valkey9,
         .slots = slots.filter(),
         .as_payloads = true},
        task);
    if (started)
        task_ = *started;
    else
        status_ = Error{fmt::format("Failed to start snapshot: {}", started.error().text())};
}

SlotSender::~SlotSender() {
    if (task_ == 0) return;
    queue_->close();
    deps_.source.stop(task_);
    static_cast<void>(deps_.source.wait(task_));
}

void SlotSender::add_write(unsigned slot, int db, std::span<const Bytes> words) {
    constexpr std::size_t kChunkBytes = std::size_t{16} * 1024;
    constexpr std::size_t kSelectBytes = 32;
    if (!slots_.test(slot)) return;
    const std::size_t needed = request_bytes(words) + kSelectBytes;
    largest_write_bytes_ = std::max(largest_write_bytes_, needed);
    if (backlog_.empty() || backlog_.back().capacity() - backlog_.back().size() < needed) {
        backlog_.emplace_back().reserve(std::max(needed, kChunkBytes));
        backlog_capacity_ += backlog_.back().capacity();
        db_ = -1;  // SNAPSHOT-EOF may come between two chunks, and selects database 0 on a keel target
    }
    std::string& chunk = backlog_.back();
    const std::size_t before = chunk.size();
    if (std::exchange(db_, db) != db) append_request(chunk, {"SELECT", integer_text(db)});
    append_request(chunk, words);
    backlog_bytes_ += chunk.size() - before;
}

// An upper bound: too low a value would evict keys. The allocator rounds sizes up by at most a quarter, and the buffers of
// the encoder and of the link keep the capacity that their largest argument needed.
std::uint64_t SlotSender::memory_bytes() const {
    const std::uint64_t bytes = backlog_capacity_ + unsent_bytes_ + (queue_ != nullptr ? queue_->memory_bytes() : 0);
    constexpr std::uint64_t kCopies = 6;
    return bytes + bytes / 4 + kCopies * std::max(largest_bytes_->load(), largest_write_bytes_);
}

void SlotSender::measure_write_delay() {
    const std::int64_t now_us = deps_.clock.steady_us();
    if (writer_seen_us_ != 0) progress_.write_delay_us += now_us - writer_seen_us_;
    writer_seen_us_ = task_ != 0 && deps_.keyspace.views.has_waiting_writer ? now_us : 0;
}

std::string SlotSender::failure_hint() const {
    if (to_keel_ || module_uses_.empty()) return {};
    return fmt::format(
        " The slots use {}, which the target accepts only with a compatible module. Move them to a keel node.",
        joined(module_uses_, ", "));
}

Status SlotSender::work(OutgoingLink& link) {
    measure_write_delay();
    if (!status_) return status_;
    if (queue_ != nullptr) {
        KEEL_TRY(send_snapshot(link));
    }
    const std::uint64_t limit = deps_.settings.clients.replica_output.hard_bytes;
    if (limit != 0 && backlog_bytes_ > limit)
        return Error{"The writes to the migrating slots exceed `client-output-buffer-limit replica`"};
    if (queue_ == nullptr) {
        const std::uint64_t was_unsent = link.unsent();
        while (!backlog_.empty() && link.unsent() < kMaxUnsentBytes) send_backlog_chunk(link);
        const std::int64_t max_unsent = deps_.settings.cluster.slot_migration_failover_bytes;
        has_caught_up_ = max_unsent < 0 || std::cmp_less_equal(was_unsent + backlog_bytes_, max_unsent);
    }
    unsent_bytes_ = link.unsent();
    progress_.backlog_bytes = backlog_bytes_ + unsent_bytes_;
    return {};
}

Status SlotSender::send_snapshot(OutgoingLink& link) {
    KEEL_CHECK(!has_caught_up_);
    if (task_ != 0) {
        progress_.keys_sent = deps_.source.figures().keys_written;
        if (const auto end = deps_.source.poll(task_)) {
            task_ = 0;
            const std::string error = queue_->error();
            if (end->outcome != SnapshotSource::Outcome::good) {
                queue_->close();
                return Error{
                    fmt::format("Failed to perform snapshot: {}",
                                error.empty() ? "the target accepts no data (`snapshot-stall-timeout`)" : error)};
            }
            progress_.keys_sent = progress_.keys_total;
        }
    }
    for (std::size_t sent = 0; sent < kMaxUnsentBytes && link.unsent() < kMaxUnsentBytes;) {
        std::string chunk = queue_->pop();
        if (chunk.empty()) {
            if (task_ == 0) queue_.reset();
            break;
        }
        module_uses_.merge(queue_->take_module_types());
        sent += chunk.size();
        progress_.bytes_sent += chunk.size();
        link.send(std::move(chunk));
    }
    return {};
}

void SlotSender::send_backlog_chunk(OutgoingLink& link) {
    KEEL_CHECK(queue_ == nullptr);  // the snapshot goes first
    std::string& chunk = backlog_.front();
    backlog_bytes_ -= chunk.size();
    backlog_capacity_ -= chunk.capacity();
    progress_.bytes_sent += chunk.size();
    link.send(std::move(chunk));
    backlog_.pop_front();
    KEEL_CHECK(backlog_.empty() == (backlog_bytes_ == 0));  // the link gets whole chunks
}

void SlotSender::flush(OutgoingLink& link) {
    KEEL_CHECK(has_caught_up_ && task_ == 0);
    while (!backlog_.empty()) send_backlog_chunk(link);
}

}  // namespace keel
