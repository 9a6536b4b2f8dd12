// SPDX-License-Identifier: BSD-3-Clause
//
// The series of one query as they were at its start. Writers never wait: before the first change or removal of a series
// that the query may read, the view copies it. The copy shares the sample buffers. After a flush, ReadViews keeps the
// old keys alive.
//
// Invariants:
//   1. A series whose address is not in `changes_` is in the same state as at the start.
//   2. Only the first event at an address is recorded, so it does not matter if the address is reused.
//   3. A reference to a Series is valid until the end of the step. Across steps, a query keeps a SeriesId.
#pragma once

#include <absl/container/btree_map.h>

#include <memory>
#include <optional>
#include <vector>

#include "datatypes/keyspace/keyspace.h"
#include "datatypes/timeseries/query/label_index.h"
#include "datatypes/timeseries/query/options.h"

namespace keel::timeseries {

// The address that a series had at the start.
using SeriesId = const void*;

// For LATEST: whether the open bucket of a rule follows all samples of its destination.
[[nodiscard]] inline bool extends(const Series& series, Sample open) {
    return series.last() == nullptr || open.time > series.last()->time;
}

class QueryView final : private LabelIndex::Observer {
  public:
    QueryView(Keyspace& keyspace, Database& db, const QueryOptions& options);
    ~QueryView();
    QueryView(const QueryView&) = delete;
    QueryView& operator=(const QueryView&) = delete;

    // For a series that the query names or selects.
    [[nodiscard]] const Series& series(SeriesId id) const;
    // The sample that LATEST adds. Null without that option.
    [[nodiscard]] std::optional<Sample> latest_sample(SeriesId id) const;
    // For the sources that LATEST reads.
    [[nodiscard]] const Series* find(Bytes key) const;

    // The current index, which includes later changes.
    [[nodiscard]] const LabelIndex::Postings& postings() const { return index_->postings(); }
    // For a series in the current index: whether it is unchanged, matches, and was neither expired nor hidden.
    [[nodiscard]] bool selects(const Series& series) const;
    // The series that would be selected, had they not changed. Grows during the query.
    [[nodiscard]] const std::vector<SeriesId>& changed_matches() const { return changed_matches_; }

    // Frees the copies. Nothing may be read afterwards.
    Steps release();

  private:
    struct Change {
        std::unique_ptr<const Series> copy;  // null if the query does not read the series
        std::size_t retained_bytes = 0;      // exempt from maxmemory
    };

    void before_change(const Series& series) override;
    void before_removal(const Entry& entry) override;
    void after_addition(const Series& series) override;

    void retain(Change& change, std::size_t bytes);
    void record_change(const Series& series, const Entry* entry);
    [[nodiscard]] const Entry* current_entry(Bytes key) const;
    [[nodiscard]] bool was_visible(const Entry* entry) const;
    [[nodiscard]] bool is_queried(const Series& series) const;
    [[nodiscard]] bool feeds_queried(const Series& series, int& lookups_left) const;

    const QueryOptions& options_;
    ReadViewState& view_state_;
    // Declared before `index_`, so that after a flush the lazy-free thread drops the last reference to the index.
    std::shared_ptr<ReadViews> views_;
    std::shared_ptr<LabelIndex> index_;
    std::optional<UnixMs> expired_until_;
    std::unique_ptr<SlotFilter> hidden_slots_;
    absl::btree_map<SeriesId, Change> changes_;
    absl::btree_map<Bytes, SeriesId> copied_keys_;
    std::vector<SeriesId> changed_matches_;
};

}  // namespace keel::timeseries
