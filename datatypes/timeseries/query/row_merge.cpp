// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/row_merge.h"

#include <algorithm>
#include <deque>
#include <queue>

#include "datatypes/timeseries/query/partial_row.h"
#include "datatypes/timeseries/query/range_scan.h"

namespace keel::timeseries {

namespace {

using PartialRun = std::deque<PartialRow>;

// The series of one pass. Those that had the previous timestamp bypass the heap while they also have the next one, so
// series with equal timestamps cost O(1) per row.
class MergePass {
  public:
    MergePass(Query& query, PartialRun earlier)
        : query_(query), reducer_(query.options.reducer.value_or(Aggregator::sum)), earlier_(std::move(earlier)) {}

    [[nodiscard]] bool is_full() const { return load_ >= kMaxLoad; }

    void add(SeriesId id) {
        current_.push_back(scans_.size());
        scans_.emplace_back(query_, id);
        load_ += kLoadPerScan + std::min(query_.view.series(id).samples.stored_count(), kMaxDecodedSamples);
    }

    Steps merge(std::function<void(Timestamp, const Summary&)> sink) {
        for (std::uint64_t rows = 0; rows < query_.options.count; ++rows) {
            for (const std::size_t index : current_) {
                while (query_.spend(1) || !scans_[index].prepare()) co_await kEndOfStep;
            }
            const std::optional<Timestamp> key = next_key();
            if (!key) break;
            select_scans(*key);
            sink(sort_key(*key), take_row(*key));
            if (query_.spend(kValueCost)) co_await kEndOfStep;
        }
        for (; !scans_.empty(); scans_.pop_back()) {
            if (query_.spend(kValueCost)) co_await kEndOfStep;
        }
    }

  private:
    // The load is the memory of the scans, in units of a decoded sample.
    static constexpr std::size_t kMaxLoad = std::size_t{512} * 1024;
    static constexpr std::size_t kLoadPerScan = 128;
    static constexpr std::size_t kMaxDecodedSamples = 1024;

    using WaitingScan = std::pair<Timestamp, std::size_t>;  // the key of its next row, and its index

    // Ascends in the direction of the query. Its own inverse.
    [[nodiscard]] Timestamp sort_key(Timestamp time) const { return query_.options.is_forward() ? time : -time; }

    [[nodiscard]] std::optional<Timestamp> next_key() const {
        std::optional<Timestamp> next;
        const auto consider = [&next](Timestamp key) { next = std::min(next.value_or(key), key); };
        if (!earlier_.empty()) consider(sort_key(earlier_.front().time));
        if (!waiting_.empty()) consider(waiting_.top().first);
        for (const std::size_t index : current_) {
            if (const Sample* const head = scans_[index].head()) consider(sort_key(head->time));
        }
        return next;
    }

    // Leaves in `current_` exactly the scans whose next row has this key.
    void select_scans(Timestamp key) {
        std::size_t kept = 0;
        for (const std::size_t index : current_) {
            const Sample* const head = scans_[index].head();
            if (head == nullptr) continue;
            if (sort_key(head->time) == key)
                current_[kept++] = index;
            else
                waiting_.emplace(sort_key(head->time), index);
        }
        current_.resize(kept);
        for (; !waiting_.empty() && waiting_.top().first == key; waiting_.pop())
            current_.push_back(waiting_.top().second);
        std::inplace_merge(current_.begin(), current_.begin() + static_cast<std::ptrdiff_t>(kept), current_.end());
    }

    Summary take_row(Timestamp key) {
        Summary summary;
        if (!earlier_.empty() && sort_key(earlier_.front().time) == key) {
            summary = earlier_.front().summary(reducer_);
            earlier_.pop_front();
        }
        for (const std::size_t index : current_) summary.add(scans_[index].take());
        return summary;
    }

    Query& query_;
    const Aggregator reducer_;
    PartialRun earlier_;
    std::deque<BufferedScan> scans_;
    std::vector<std::size_t> current_;  // ascending indexes of the scans that are not in `waiting_` and have not ended
    std::priority_queue<WaitingScan, std::vector<WaitingScan>, std::greater<>> waiting_;
    std::size_t load_ = 0;
};

}  // namespace

Steps write_reduced_rows(Query& query, std::span<const SeriesId> series, Reply& out, std::size_t& count) {
    const Aggregator reducer = query.options.reducer.value_or(Aggregator::sum);
    PartialRun run;
    const auto sink = [&](Timestamp time, const Summary& summary) {
        if (!series.empty()) return static_cast<void>(run.emplace_back(time, summary, reducer));
        ++count;
        if (query.options.is_for_coordinator) return out.bulk(PartialRow{time, summary, reducer}.bytes());
        const Sample row{time, reduced_value(summary, reducer)};
        write_sample(out, &row);
    };
    while (!series.empty()) {
        MergePass pass{query, std::exchange(run, {})};
        for (; !series.empty() && !pass.is_full(); series = series.subspan(1)) {
            pass.add(series.front());
            if (query.spend(kSeriesCost)) co_await kEndOfStep;
        }
        for (Steps merge = pass.merge(sink); merge.step();) co_await kEndOfStep;
    }
}

}  // namespace keel::timeseries
