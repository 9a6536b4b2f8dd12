// SPDX-License-Identifier: BSD-3-Clause
//
// The options of TS.CREATE, TS.ALTER, TS.ADD, TS.INCRBY and TS.DECRBY.
//
// LABELS takes all remaining arguments. Client libraries nevertheless send IGNORE and ON_DUPLICATE after it, which
// Redis treats as both an option and labels. So does keel, if the keyword is in upper case and its value is valid.
#pragma once

#include <optional>
#include <span>

#include "datatypes/command/args.h"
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

    // Reads all remaining arguments. If an option is repeated, the first one counts.
    Status parse(Args& args, WriteCommand command, bool is_obeyed);
    [[nodiscard]] SeriesOptions applied_to(SeriesOptions options) const;
    [[nodiscard]] Result<Labels> labels(bool is_obeyed) const;
};

// In lower case.
[[nodiscard]] Bytes policy_name(DuplicatePolicy policy);

}  // namespace keel::timeseries
