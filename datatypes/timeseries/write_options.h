// SPDX-License-Identifier: BSD-3-Clause
//
// The options of TS.CREATE, TS.ALTER, TS.ADD, TS.INCRBY and TS.DECRBY.
//
// LABELS takes all remaining arguments. Client libraries nevertheless send IGNORE and ON_DUPLICATE after it, which
// Redis treats as both an option and labels. So does keel, if its value is valid and, for a client, the keyword is in
// upper case.
#pragma once

#include <optional>
#include <span>

#include "datatypes/command/context.h"
#include "datatypes/timeseries/series.h"

namespace keel::timeseries {

enum class WriteCommand : std::uint8_t { create, alter, add, increment };

struct WriteOptions {
    std::optional<std::int64_t> retention_ms;
    std::optional<std::uint32_t> chunk_bytes;
    std::optional<bool> is_compressed;
    std::optional<DuplicatePolicy> duplicate_policy;
    std::optional<DuplicatePolicy> on_duplicate;
    std::optional<std::int64_t> ignore_time_ms;
    std::optional<double> ignore_value;
    std::optional<Bytes> timestamp;
    std::optional<std::span<const Bytes>> label_arguments;
    // Of TS.ALTER; see replication.h.
    bool keeps_expired = false;
    std::optional<Timestamp> recomputed_time;

    // Reads all remaining arguments. If an option is repeated, the first one counts.
    Status parse(Context& cx, WriteCommand command);
    [[nodiscard]] SeriesOptions applied_to(SeriesOptions options) const;
    [[nodiscard]] Result<Labels> labels(bool is_obeyed) const;
};

// In lower case.
[[nodiscard]] Bytes policy_name(DuplicatePolicy policy);

}  // namespace keel::timeseries
