// SPDX-License-Identifier: BSD-3-Clause
//
// Series: the value of a time series key, with its samples, options, labels and compaction rules.
//
// Invariants:
//   1. Only samples from retained_from() on are visible. Rules keep older ones until their bucket can no longer change.
//      A standalone series keeps some to undo mistakes. Only for such a series may they differ between servers.
//   2. key() is the key that holds the series: the label index calls set_key() when it enters a database.
//   3. Commands obtain a modifiable series only from write_series() (access.h).
//
// Not here: how a write reaches the destinations of rules (rules/compaction.h); the RDB format (rdb/).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "conf/settings/timeseries.h"
#include "datatypes/core/type.h"
#include "datatypes/timeseries/samples.h"

namespace keel::timeseries {

struct Links;  // rule.h

struct Label {
    std::string name;
    std::string value;

    bool operator==(const Label&) const = default;
};
using Labels = std::vector<Label>;

struct SeriesOptions {
    std::int64_t retention_ms = 0;  // 0: unlimited
    std::int64_t ignore_time_ms = 0;
    double ignore_value = 0;
    ChunkFormat format{};
    DuplicatePolicy duplicate_policy = DuplicatePolicy::block;

    bool operator==(const SeriesOptions&) const = default;
};

class Series {
  public:
    static constexpr Type kType = Type::timeseries;
    // It bounds the time of one part of compaction.
    static constexpr std::size_t kMaxRelocatedLabels = 128;

    Series();
    Series(const Series& other);
    Series(Series&& other) noexcept;
    Series& operator=(const Series&) = delete;
    ~Series();

    [[nodiscard]] Bytes key() const { return key_; }
    // Under another name the series has no links, unless follow_rename() is called next.
    void set_key(Bytes key);
    void follow_rename();

    [[nodiscard]] const Labels& labels() const { return labels_; }
    // The series must not be in the label index during this call.
    void set_labels(Labels labels);

    // The oldest timestamp within the retention period.
    [[nodiscard]] Timestamp retained_from() const;
    // The visible samples from `from` to `to`, inclusive.
    [[nodiscard]] Samples::Cursor range(Timestamp from, Timestamp to, Direction direction = Direction::forward) const;
    // Null if the series is empty.
    [[nodiscard]] const Sample* last() const { return samples.last(); }

    // Null if the series has had no source or rule under its name.
    [[nodiscard]] const Links* links() const { return is_renamed_ ? nullptr : links_.get(); }
    Links& edit_links();
    [[nodiscard]] std::optional<Bytes> source_key() const;
    // Whether it has neither a source nor rules, valid or not.
    [[nodiscard]] bool is_standalone() const;

    // See datatypes/extension/extension.h.
    [[nodiscard]] std::size_t memory() const;
    [[nodiscard]] std::size_t allocations() const;
    [[nodiscard]] std::size_t count() const { return samples.stored_count(); }
    std::uint64_t compact(std::uint64_t cursor);
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& out) const;
    static Result<std::unique_ptr<Series>> load(ModuleLoader& in);

    SeriesOptions options;
    Samples samples;
    // A write to the standalone series has kept expired samples, which releases up to f4801fab deleted. It is not saved.
    bool is_trim_deferred = false;

  private:
    bool is_renamed_ = false;
    std::string key_;
    Labels labels_;
    std::size_t label_bytes_ = 0;
    std::unique_ptr<Links> links_;
};

}  // namespace keel::timeseries
