// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/storage.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <vector>

#include "persistence/tier/read_ring.h"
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
    OrderedRead(const LogFile& file, std::span<const cold::View> values, std::span<const std::uint32_t> order)
        : file_(file), values_(values), unread_(order), ring_(file) {}

    Status run(absl::FunctionRef<Status(std::size_t index, const Result<Bytes>& envelope)> visit) {
        for (read_ahead(); !runs_.empty(); read_ahead()) {
            Run& first = runs_.front();
            const int error = finish(first);
            for (const std::uint32_t index : first.records) {
                KEEL_TRY(visit(index, LogFile::envelope_in(first.extent, error, values_[index].location())));
            }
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
        std::optional<std::int64_t> bytes_read{};
    };

    void read_ahead() {
        if (runs_.size() > kMaxRuns / 2) return;  // so that one system call submits many
        while (!unread_.empty() && runs_.size() < kMaxRuns && buffered_bytes_ < kBulkReadAheadBytes) {
            Run& added = runs_.emplace_back(take_run());
            buffered_bytes_ += added.extent.size();
            if (ring_.is_usable())
                ring_.add(added.extent, first_id_ + runs_.size() - 1);
            else
                added.bytes_read = 0;
        }
        ring_.submit();
    }

    Run take_run() {
        cold::Location covered = values_[unread_.front()].location();
        std::size_t count = 1;
        for (; count < unread_.size(); ++count) {
            const cold::Location next = values_[unread_[count]].location();
            if (next.offset > covered.end() + kMaxGapBytes || next.end() > covered.offset + kMaxRunBytes) break;
            covered.bytes = static_cast<std::uint32_t>(next.end() - covered.offset);
        }
        return {std::exchange(unread_, unread_.subspan(count)).first(count), Extent{covered}};
    }

    int finish(Run& run) {
        const auto take = [this](std::uint64_t id, std::int64_t bytes) { runs_[id - first_id_].bytes_read = bytes; };
        for (ring_.take_completions(take); !run.bytes_read; ring_.take_completions(take)) ring_.wait();
        return run.bytes_read == run.extent.size() ? 0 : file_.read(run.extent);
    }

    const LogFile& file_;
    std::span<const cold::View> values_;
    std::span<const std::uint32_t> unread_;
    std::deque<Run> runs_;
    std::uint64_t first_id_ = 0;
    std::uint64_t buffered_bytes_ = 0;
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
    return OrderedRead{file, values, on_disk}.run(show);
}

}  // namespace keel::tier
