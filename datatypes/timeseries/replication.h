// SPDX-License-Identifier: BSD-3-Clause
//
// The commands in which time series writes are replicated.
//
// A replica follows the rules of its primary: those of Redis, or those that keel's first release with time series had,
// since its AOFs carry no version. So every command here has the same effect under both, on any host and with any
// settings. What keel has added since then is requested by an argument, which Redis and older releases ignore in
// TS.ALTER:
//
//     TS.ALTER key ... KEEPEXPIRED                    a change of the retention deletes no samples
//     TS.ALTER key RECOMPUTE timestamp                see recompute_rounded_buckets()
//     TS.CREATERULE ... TIMEZONE zone ZONERULES text  the zone as the primary knows it (aggregation/zone_rules.h)
#pragma once

#include "datatypes/command/peer_rules.h"
#include "datatypes/timeseries/series.h"

namespace keel::timeseries {

inline constexpr Bytes kKeepExpiredOption = "KEEPEXPIRED";
inline constexpr Bytes kRecomputeOption = "RECOMPUTE";
inline constexpr Bytes kZoneRulesOption = "ZONERULES";

// Whether Redis accepts this spelling of a valid number. It refuses ".5", "+5", "5." and "007".
[[nodiscard]] bool is_portable_number(Bytes text);
// `text` if it is portable, otherwise another spelling of its value, which is valid until the command ends.
[[nodiscard]] Bytes portable_number(Context& cx, Bytes text, double value);

struct StoredSample {
    Bytes key;
    Timestamp time;
    Bytes value;  // portable
    DuplicatePolicy policy;
};

void replicate_sample(Context& cx, const StoredSample& sample);
void replicate_recomputation(Context& cx, Bytes key, Timestamp time);
// These two send all options, so that Redis takes no label for one.
void replicate_creation(Context& cx, const Series& series);
void replicate_alteration(Context& cx, const Series& series, bool has_new_labels, bool keeps_expired);
// Follows a command that may have moved retained_from() back from `retained_before`. A replica of a standalone series
// has other expired samples than its primary, so it is sent those that are visible again.
// check_unexpired() precedes such a command, and fails if that may not fit in memory.
[[nodiscard]] Status check_unexpired(const Context& cx, const Series& series);
void replicate_unexpired(Context& cx, const Series& series, Timestamp retained_before);

}  // namespace keel::timeseries
