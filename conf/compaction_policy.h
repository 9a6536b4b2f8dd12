// SPDX-License-Identifier: BSD-3-Clause
//
// The value of ts-compaction-policy: rules of the form aggregator:bucket:retention[:alignment], separated by semicolons.
// A duration is a number with the unit m (milliseconds), s, M (minutes), h or d.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel {

struct DefaultRule {
    std::string aggregator;  // in upper case
    std::int64_t bucket_ms = 0;
    std::int64_t retention_ms = 0;
    std::int64_t alignment_ms = 0;
};

Result<std::vector<DefaultRule>> parse_compaction_policy(Bytes text);

}  // namespace keel
