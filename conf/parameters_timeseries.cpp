// SPDX-License-Identifier: BSD-3-Clause
//
// Parameter definitions: the defaults for new time series.
#include <cmath>

#include "conf/compaction_policy.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "protocol/base/number.h"

namespace keel {
namespace {

using timeseries::DuplicatePolicy;

template <auto Member>
constexpr auto series = field<&Settings::timeseries, Member>;

constexpr Named<DuplicatePolicy> kDuplicatePolicies[] = {
    {"block", DuplicatePolicy::block}, {"first", DuplicatePolicy::first}, {"last", DuplicatePolicy::last},
    {"min", DuplicatePolicy::min},     {"max", DuplicatePolicy::max},     {"sum", DuplicatePolicy::sum}};
constexpr Named<bool> kChunkEncodings[] = {{"compressed", true}, {"uncompressed", false}};

Status check_chunk_bytes(std::span<const std::string> arguments) {
    if (parse_integer(arguments.front()).value_or(0) % timeseries::kChunkBytesStep == 0) return {};
    return Error{"argument must be a multiple of 8"};
}

Status check_ignore_value(std::span<const std::string> arguments) {
    const auto value = parse_double(arguments.front());
    if (value && std::isfinite(*value) && !std::signbit(*value)) return {};
    return Error{"argument must be a number that is not negative"};
}

Status check_compaction_policy(std::span<const std::string> arguments) {
    KEEL_TRY(parse_compaction_policy(arguments.front()));
    return {};
}

}  // namespace

void add_timeseries_rows(Rows& rows) {
    rows.push_back(integer("ts-retention-policy", series<&TimeSeriesSettings::retention_ms>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Default RETENTION of a new time series, in milliseconds. 0 keeps all samples."));
    rows.push_back(
        integer("ts-chunk-size-bytes", series<&TimeSeriesSettings::chunk_bytes>,
                {timeseries::kMinChunkBytes, timeseries::kMaxChunkBytes}, {kPublic, kLocal, kLive},
                "Default CHUNK_SIZE of a new time series: the size at which a chunk is full. A multiple of 8.")
            .checked(check_chunk_bytes));
    rows.push_back(choice(
        "ts-duplicate-policy", series<&TimeSeriesSettings::duplicate_policy>, kDuplicatePolicies,
        {kPublic, kLocal, kLive},
        "Default DUPLICATE_POLICY of a new time series: how a second sample with the same timestamp is handled."));
    rows.push_back(integer("ts-ignore-max-time-diff", series<&TimeSeriesSettings::ignore_time_ms>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Default time difference for the IGNORE option of a new time series, in milliseconds."));
    rows.push_back(string("ts-ignore-max-val-diff", series<&TimeSeriesSettings::ignore_value>, {kPublic, kLocal, kLive},
                          "Default value difference for the IGNORE option of a new time series.")
                       .checked(check_ignore_value));
    rows.push_back(string("ts-compaction-policy", series<&TimeSeriesSettings::compaction_policy>,
                          {kPublic, kLocal, kLive},
                          "Compaction rules for each time series that TS.ADD, TS.INCRBY or TS.DECRBY creates, as "
                          "aggregator:bucket:retention[:alignment], separated by semicolons. The units are m "
                          "(milliseconds), s, M (minutes), h and d.")
                       .checked(check_compaction_policy));
    rows.push_back(choice("ts-encoding", series<&TimeSeriesSettings::compress_destinations>, kChunkEncodings,
                          {kPublic, kLocal, kLive}, "Encoding of the destinations that ts-compaction-policy creates."));
    rows.push_back(integer("ts-num-threads", series<&TimeSeriesSettings::query_threads>, {1, 16},
                           {kPublic, kLocal, kIgnoredAtStartup},
                           "Time series queries run in slices on the main thread."));
}

}  // namespace keel
