// SPDX-License-Identifier: BSD-3-Clause
//
// The names and headers of an archive's objects (docs/reference/backup-format.md).
//
//     000001/log-0000000001             a piece of the replication stream
//     000001/base-1772717530000-000001  a part of a snapshot
//     000001/base-1772717530000         the closing object, without which the parts do not count
//
// Invariants:
//   1. The logs of a timeline are numbered from 1, and form one stream. Each ends between two transactions.
//   2. Every write executed up to `end_ms` of a log is in that log or before it, except at excluded times.
//   3. Logs with flushes, and logs with exclusions, each form a linked list, so that a reader needs few headers.
//   4. The slot map changes only in a log that has an exclusion.
#pragma once

#include <compare>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

namespace keel::backup {

struct ObjectName {
    enum class Kind : std::uint8_t { base, log };
    std::int64_t timeline = 0;
    Kind kind = Kind::log;
    std::int64_t number = 0;
    std::int64_t part = 0;  // of a base; 0 is the closing object

    [[nodiscard]] static ObjectName log(std::int64_t timeline, std::int64_t number) {
        return {timeline, Kind::log, number, 0};
    }
    [[nodiscard]] static ObjectName base(std::int64_t timeline, std::int64_t number, std::int64_t part = 0) {
        return {timeline, Kind::base, number, part};
    }
    [[nodiscard]] static std::optional<ObjectName> parse(Bytes text);
    [[nodiscard]] std::string text() const;
    std::strong_ordering operator<=>(const ObjectName&) const = default;  // NOLINT(modernize-use-nullptr)
};

// Retention creates this object before it deletes a whole timeline, so that the rest does not look corrupt.
[[nodiscard]] std::string expiry_marker_name(std::int64_t timeline);
// Says which holes in a timeline are the work of retention. The record with the highest number applies.
[[nodiscard]] std::string retention_record_name(std::int64_t timeline, std::int64_t number);

// Begins the name of the object with the counts of daily, weekly and monthly retention.
inline constexpr Bytes kPolicyPrefix = "keep-";

// A base that daily, weekly or monthly retention keeps, with some of its logs.
struct RetainedBase {
    std::int64_t base = 0;
    std::int64_t first_log = 0;
    std::int64_t last_log = 0;

    [[nodiscard]] bool includes(const ObjectName& name) const {
        return name.kind == ObjectName::Kind::base ? name.number == base
                                                   : first_log <= name.number && name.number <= last_log;
    }
    bool operator==(const RetainedBase&) const = default;
};

struct TimeRange {
    UnixMs first = 0;
    UnixMs last = 0;  // inclusive

    [[nodiscard]] bool contains(UnixMs time) const { return first <= time && time <= last; }
    bool operator==(const TimeRange&) const = default;
};

// Times that do not identify a state.
struct Exclusion {
    enum class Reason : std::uint8_t { untimed, clock, migration };
    Reason reason = Reason::untimed;
    TimeRange times;

    bool operator==(const Exclusion&) const = default;
};

struct Flush {
    std::int64_t offset = 0;  // where the command, or its transaction, begins
    UnixMs time = 0;
    std::int64_t database = -1;  // -1: all

    [[nodiscard]] std::string text() const;
    bool operator==(const Flush&) const = default;
};

struct SlotMap {
    std::string owned;           // "0-5460"
    std::int64_t assigned = -1;  // the number of slots of all shards; -1: not the backup of a cluster

    [[nodiscard]] bool is_cluster() const { return assigned >= 0; }
    bool operator==(const SlotMap&) const = default;
};

struct Header {
    std::string id;  // random; shared by the objects of one base
    std::string timeline_id;
    std::int64_t end_offset = 0;  // of a base: the offset of its snapshot
    UnixMs end_ms = 0;            // of a base: it has no later write

    // A closing object
    std::int64_t parts = 0;
    std::int64_t bytes = 0;
    std::int64_t first_log = 0;  // begins at or before end_offset

    // A retention record, with the first base and log of the continuous period in last_base and first_log
    std::vector<RetainedBase> retained;

    // A log
    std::string previous_id;
    std::string replication_id;
    std::string server;
    std::string sources;            // the addresses by which the deployment was found
    std::int64_t source_epoch = 0;  // raised when an unrelated deployment takes the archive over
    std::int64_t begin_offset = 0;
    UnixMs begin_ms = 0;  // end_ms of the previous log
    UnixMs write_ms = 0;  // the latest time of a write so far
    UnixMs local_ms = 0;  // end_ms by the clock of the machine that runs keel-backup
    std::int64_t last_base = 0;
    SlotMap slots;
    std::vector<Flush> flushes;
    std::vector<Exclusion> exclusions;
    std::int64_t previous_flush_log = 0;  // 0: there is none
    std::int64_t previous_exclusion_log = 0;

    // What the writer needs to continue after this log
    std::int64_t database = 0;
    UnixMs record_ms = 0;               // of the time record in effect; 0: writes are untimed
    std::int64_t sampled_offset = 0;    // the server's offset at end_ms
    std::int64_t untimed_offset = 0;    // the end of the last untimed write
    std::int64_t migration_offset = 0;  // the end of the last command of a slot migration
    std::int64_t is_migrating = 0;      // 1 if a migration was open at end_ms

    [[nodiscard]] static std::optional<Header> parse(Bytes text);
    [[nodiscard]] std::string text() const;
    [[nodiscard]] bool continues(const Header& previous) const {
        return previous_id == previous.id && begin_offset == previous.end_offset;
    }
    bool operator==(const Header&) const = default;
};

}  // namespace keel::backup
