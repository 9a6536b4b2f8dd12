// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/write_options.h"

#include <array>
#include <cmath>

#include "conf/settings/timeseries.h"
#include "datatypes/timeseries/replication.h"
#include "protocol/base/number.h"
#include "protocol/resp/errors.h"

namespace keel::timeseries {

namespace {

constexpr std::size_t kMaxLabels = 1024;
constexpr auto kPolicyNames = std::to_array<Bytes>({"", "block", "last", "first", "min", "max", "sum"});

constexpr ErrorText kBadRetention{"ERR TSDB: Couldn't parse RETENTION"};
constexpr ErrorText kBadChunkSize{"ERR TSDB: Couldn't parse CHUNK_SIZE"};
constexpr ErrorText kChunkSizeRange{"ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]"};
constexpr ErrorText kBadEncoding{"ERR TSDB: unknown ENCODING parameter"};
constexpr ErrorText kBadPolicy{"ERR TSDB: Unknown DUPLICATE_POLICY"};
constexpr ErrorText kBadIgnore{"ERR TSDB: Couldn't parse IGNORE"};
constexpr ErrorText kNegativeIgnore{"ERR TSDB: IGNORE arguments cannot be negative"};
constexpr ErrorText kBadLabels{"ERR TSDB: Couldn't parse LABELS"};
constexpr ErrorText kTooManyLabels{"ERR TSDB: a series has at most 1024 labels"};

template <typename T>
Status set_once(std::optional<T>& option, T value) {
    if (!option) option = value;
    return {};
}

Status parse_retention(Args& args, WriteOptions& out) {
    const auto retention_ms = parse_integer(args.next<Bytes>());
    if (!retention_ms || *retention_ms < 0) return kBadRetention;
    return set_once(out.retention_ms, *retention_ms);
}

Status parse_chunk_size(Args& args, WriteOptions& out) {
    const auto bytes = parse_integer(args.next<Bytes>());
    if (!bytes) return kBadChunkSize;
    if (*bytes < kMinChunkBytes || *bytes > kMaxChunkBytes || *bytes % kChunkBytesStep != 0) return kChunkSizeRange;
    return set_once(out.chunk_bytes, static_cast<std::uint32_t>(*bytes));
}

Status parse_policy(Args& args, std::optional<DuplicatePolicy>& out) {
    for (std::size_t i = 1; i < kPolicyNames.size(); ++i)
        if (args.accept(kPolicyNames[i])) return set_once(out, static_cast<DuplicatePolicy>(i));
    return kBadPolicy;
}

Status parse_ignore(Args& args, WriteOptions& out) {
    const auto time_ms = parse_integer(args.next<Bytes>());
    const auto value = parse_double(args.next<Bytes>());
    if (!time_ms || !value || std::isnan(*value)) return kBadIgnore;
    if (*time_ms < 0 || *value < 0) return kNegativeIgnore;
    KEEL_TRY(set_once(out.ignore_time_ms, *time_ms));
    return set_once(out.ignore_value, std::abs(*value));
}

Status parse_write_option(Args& args, WriteCommand command, WriteOptions& out) {
    if (args.accept("RETENTION")) return parse_retention(args, out);
    if (args.accept("CHUNK_SIZE")) return parse_chunk_size(args, out);
    if (args.accept("DUPLICATE_POLICY")) return parse_policy(args, out.duplicate_policy);
    if (args.accept("IGNORE")) return parse_ignore(args, out);
    if (command == WriteCommand::add && args.accept("ON_DUPLICATE")) return parse_policy(args, out.on_duplicate);
    if (command == WriteCommand::increment && args.accept("TIMESTAMP"))
        return set_once(out.timestamp, args.next<Bytes>());
    // Older clients omit the keyword.
    const bool has_keyword = args.accept("ENCODING");
    const bool is_compressed = args.accept("COMPRESSED");
    if (is_compressed || args.accept("UNCOMPRESSED")) {
        // As in Redis, TS.ALTER accepts an encoding but does not change it.
        return command == WriteCommand::alter ? Status{} : set_once(out.is_compressed, is_compressed);
    }
    if (has_keyword) return kBadEncoding;
    args.skip(1);
    return errors::kSyntax;
}

void parse_options_among_labels(const Context& cx, std::span<const Bytes> arguments, WriteCommand command,
                                WriteOptions& out) {
    // The first release looked only at label names. IGNORE has two values, which shifts them by one.
    std::size_t name_parity = 0;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const bool is_upper_case = arguments[i].find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == Bytes::npos;
        if (!is_upper_case && !cx.caller->is_obeyed) continue;
        WriteOptions parsed = out;
        Args option{arguments, i};
        if (!parse_write_option(option, command, parsed)) continue;
        if (parsed.timestamp != out.timestamp && parsed.timestamp != "*" &&
            !parse_integer(parsed.timestamp.value_or("")))
            continue;
        const bool is_name = i % 2 == name_parity;
        if (!(is_upper_case && is_name) && replays_keel(cx)) continue;
        out = parsed;
        if (is_name && arguments[i] == "IGNORE") name_parity = 1 - name_parity;
    }
}

bool accept_replicated_option(Args& args, WriteOptions& out) {
    if (args.accept(kKeepExpiredOption)) {
        out.keeps_expired = true;
        return true;
    }
    if (args.left() < 2 || !equal_nocase(args.peek(), kRecomputeOption)) return false;
    const auto time = parse_integer(args.words()[args.position() + 1]);
    if (!time || *time < 0) return false;
    out.recomputed_time = time;
    args.skip(2);
    return true;
}

}  // namespace

Bytes policy_name(DuplicatePolicy policy) { return kPolicyNames[static_cast<std::size_t>(policy)]; }

Status WriteOptions::parse(Context& cx, WriteCommand command) {
    Args& args = cx.args;
    while (args.more()) {
        if (args.accept("LABELS")) {
            parse_options_among_labels(cx, label_arguments.emplace(args.rest()), command, *this);
            break;
        }
        if (command == WriteCommand::alter && accept_replicated_option(args, *this)) continue;
        // Redis ignores, and replicates, unknown arguments and the unused options of TS.ADD.
        if (Status parsed = parse_write_option(args, command, *this); !parsed && !cx.caller->is_obeyed) return parsed;
    }
    return {};
}

SeriesOptions WriteOptions::applied_to(SeriesOptions options) const {
    return {
        .retention_ms = retention_ms.value_or(options.retention_ms),
        .ignore_time_ms = ignore_time_ms.value_or(options.ignore_time_ms),
        .ignore_value = ignore_value.value_or(options.ignore_value),
        .format = {chunk_bytes.value_or(options.format.max_bytes),
                   is_compressed.value_or(options.format.is_compressed)},
        .duplicate_policy = duplicate_policy.value_or(options.duplicate_policy),
    };
}

Result<Labels> WriteOptions::labels(bool is_obeyed) const {
    const auto arguments = label_arguments.value_or(std::span<const Bytes>{});
    if (arguments.size() / 2 > kMaxLabels && !is_obeyed) return kTooManyLabels;
    Labels parsed;
    parsed.reserve(arguments.size() / 2);
    for (std::size_t i = 0; i + 1 < arguments.size(); i += 2) {
        const Bytes name = arguments[i];
        const Bytes value = arguments[i + 1];
        // A filter could not express these.
        if (!is_obeyed && (name.empty() || value.empty() || value.find_first_of("(),") != Bytes::npos))
            return kBadLabels;
        parsed.push_back({std::string{name}, std::string{value}});
    }
    return parsed;
}

}  // namespace keel::timeseries
