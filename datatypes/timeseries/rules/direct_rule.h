// SPDX-License-Identifier: BSD-3-Clause
//
// Rules that read the samples of their source. All their state fits the RDB format of Redis.
//
// That format does not record whether a bucket has lost samples to retention. keel trims only whole buckets, but Redis
// does not, and a longer retention admits samples to buckets that are gone. So a bucket is recomputed only if its
// samples, before the change, reproduce its stored value. Otherwise the value is adjusted if that is exact, or kept.
#pragma once

#include "datatypes/timeseries/rules/change.h"

namespace keel::timeseries {

// For a sample that is later than all others of the source; `previous` is null if there are none.
void append_to_rule(Rule& rule, Sample sample, const Sample* previous, Rollups& out);

// The oldest timestamp that the source must keep, so that every change from `retained_from` on can be corrected.
[[nodiscard]] Timestamp oldest_needed_sample(Rule& rule, const Samples& source, Timestamp retained_from);

// If the stored value of the bucket of `time` is a variance that its samples explain only with Redis' rounding, replaces
// it by keel's own and returns true. `destination` is null if the link is not valid.
bool replace_redis_variance(Rule& rule, const Samples& source, const Samples* destination, Timestamp time,
                            Rollups& out);

// Any other change. Construct this before the source changes, and call finish() afterwards.
class Correction {
  public:
    // The source is not empty. `destination` is null if the link is not valid.
    Correction(Rule& rule, const Samples& source, const Samples* destination, const SampleChange& change);
    void finish(Rollups& out);

  private:
    struct Affected {
        Bucket bucket;
        std::optional<double> stored;
        bool is_complete;
    };

    void include(Timestamp time, const Samples* destination);
    [[nodiscard]] std::optional<Sample> right_edge(const Bucket& bucket) const;
    [[nodiscard]] Summary recompute(const Bucket& bucket);
    [[nodiscard]] bool reproduces(const Bucket& bucket, double stored);
    [[nodiscard]] bool adjust(Summary& summary, double value) const;
    void adjust_incomplete(const Affected& affected, Rollups& out);
    void reopen_last_bucket(Rollups& out);

    Rule& rule_;
    const Samples& source_;
    SampleChange change_;
    std::optional<double> replaced_;  // known only if a bucket is incomplete
    std::vector<Affected> affected_;  // in order of time
};

}  // namespace keel::timeseries
