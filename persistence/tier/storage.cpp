// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/storage.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "persistence/tier/read_ring.h"
#include "persistence/tier/timed_read.h"
#include "persistence/tier/value_image.h"

namespace keel::tier {

namespace {

constexpr std::uint64_t kMaxGapBytes = std::uint64_t{32} << 10;
constexpr std::uint64_t kMaxRunBytes = std::uint64_t{256} << 10;
constexpr std::uint64_t kBulkReadAheadBytes = std::uint64_t{1} << 20;
constexpr std::size_t kMaxRuns = 64;

// Reads the records that `order` lists.
class OrderedRead {
  public:
    OrderedRead(std::shared_ptr<const LogFile> file, std::span<const cold::View> values,
                std::span<const std::uint32_t> order)
        : file_(std::move(file)), values_(values), unread_(order), ring_(*file_) {}

    // After a failed run(). False if the destructor would wait for the disk.
    [[nodiscard]] bool drain() {
        return ring_.in_progress() == 0 ||
               (!has_timed_out_ && wait_for_ring([this] { return ring_.in_progress() == 0; }));
    }

    Status run(absl::FunctionRef<Status(std::size_t index, const Result<Bytes>& envelope)> visit) {
        for (read_ahead(); !runs_.empty(); read_ahead()) {
            Run& first = runs_.front();
            const int error = finish(first);
            has_timed_out_ = error == kReadTimedOut;
            cold::View decoded;  // a value may be listed twice, but can be decrypted only once
            Result<Bytes> envelope{Bytes{}};
            for (const std::uint32_t index : first.records) {
                if (std::exchange(decoded, values_[index]) != values_[index])
                    envelope = LogFile::envelope_in(first.extent, error, decoded.location());
                KEEL_TRY(visit(index, envelope));
            }
            if (has_timed_out_) return kDiskTimeout;
            buffered_bytes_ -= first.extent.size();
            runs_.pop_front();
            ++first_id_;
        }
        return {};
    }

  private:
    struct Run {
        std::span<const std::uint32_t> records;
        Extent extent;
        UncountedBytes large_extent{};
        bool is_in_ring = false;
        std::optional<int> error{};  // once it has been read
    };

    void read_ahead() {
        if (runs_.size() > kMaxRuns / 2) return;  // so that one system call submits many
        while (!unread_.empty() && runs_.size() < kMaxRuns && buffered_bytes_ < kBulkReadAheadBytes) {
            Run& added = runs_.emplace_back(take_run());
            buffered_bytes_ += added.extent.size();
            if (added.extent.size() > kBulkReadAheadBytes) added.large_extent = UncountedBytes{added.extent.size()};
            // The time limit is for at most a segment.
            added.is_in_ring =
                ring_.is_usable() && file_->abandoned_reads == 0 && added.extent.size() <= cold::kSegmentBytes;
            if (added.is_in_ring) ring_.add(added.extent, first_id_ + runs_.size() - 1);
        }
        ring_.submit();
    }

    Run take_run() {
        cold::Location covered = values_[unread_.front()].location();
        std::size_t count = 1;
        for (; count < unread_.size(); ++count) {
            const cold::Location next = values_[unread_[count]].location();
            if (next.offset > covered.end() + kMaxGapBytes || next.end() > covered.offset + kMaxRunBytes) break;
            covered.bytes = next.end() - covered.offset;
        }
        return {std::exchange(unread_, unread_.subspan(count)).first(count), Extent{covered}};
    }

    int finish(Run& run) {
        if (!wait_for_ring([&run] { return !run.is_in_ring; })) return kReadTimedOut;
        if (!run.error) read_without_ring();
        return run.error.value_or(kReadTimedOut);
    }

    // False after the time limit.
    bool wait_for_ring(absl::FunctionRef<bool()> is_done) {
        constexpr int kSliceMs = 10;
        const auto take = [this](std::uint64_t id, std::int64_t bytes) {
            Run& run = runs_[id - first_id_];
            run.is_in_ring = false;
            if (std::cmp_equal(bytes, run.extent.size())) run.error = 0;
        };
        CallTimer timer;
        const CallTimer::Scope waiting{timer};
        for (ring_.take_completions(take); !is_done(); ring_.take_completions(take)) {
            if (timer.exceeds(file_->timeout_ms)) return false;
            ring_.wait(kSliceMs);
        }
        return true;
    }

    // All runs that need it, so that they share one thread.
    void read_without_ring() {
        std::vector<Run*> waiting;
        std::vector<TimedRead> reads;
        for (Run& run : runs_) {
            if (run.is_in_ring || run.error) continue;
            waiting.push_back(&run);
            reads.push_back({.extent = std::move(run.extent)});
        }
        reads = read_with_timeout(file_, std::move(reads));
        for (std::size_t i = 0; i < reads.size(); ++i) {
            waiting[i]->extent = std::move(reads[i].extent);
            waiting[i]->error = reads[i].error;
        }
    }

    const std::shared_ptr<const LogFile> file_;
    std::span<const cold::View> values_;
    std::span<const std::uint32_t> unread_;
    std::deque<Run> runs_;
    std::uint64_t first_id_ = 0;
    std::uint64_t buffered_bytes_ = 0;
    bool has_timed_out_ = false;
    ReadRing ring_;  // after the extents that it reads into
};

}  // namespace

Status Storage::read(std::span<const cold::View> values, Visitor visit) const {
    Decompressor decompressor{dictionaries};
    const auto show = [&](std::size_t index, const Result<Bytes>& envelope) {
        const Result<Bytes> image = envelope ? decompressor.image_of(*envelope) : Result<Bytes>{envelope.error()};
        if (!image) return visit(index, image.error());
        const auto save = [&image](Saver& out) { save_image(*image, out); };
        return visit(index, Saved{tag_of_image(*image), save});
    };
    std::vector<std::uint32_t> on_disk;
    for (std::uint32_t i = 0; i < values.size(); ++i) {
        if (values[i].is_on_disk()) {
            on_disk.push_back(i);
        } else {
            KEEL_TRY(show(i, values[i].envelope()));
        }
    }
    if (on_disk.empty()) return {};
    std::sort(on_disk.begin(), on_disk.end(), [values](std::uint32_t a, std::uint32_t b) {
        return values[a].location().offset < values[b].location().offset;
    });
    auto reads = std::make_shared<OrderedRead>(shared_file(), values, on_disk);
    Status status = reads->run(show);
    if (!reads->drain()) abandon_reads(shared_file(), std::move(reads));
    return status;
}

}  // namespace keel::tier
