// SPDX-License-Identifier: BSD-3-Clause
//
// The state of one index, alias or dictionary in a cluster. A record is complete: applying it needs no earlier one.
//
// Links, the replication stream and files have one encoding, a RESP array of bulk strings for each record:
//
//     database kind name  created-counter created-node  changed-counter changed-node  skips-scan-after  body
//
// A reader ignores further elements.
#pragma once

#include <compare>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel::search {

// The default is that of a definition from outside a cluster.
struct DefinitionVersion {
    std::int64_t counter = 0;
    std::string node{};

    auto operator<=>(const DefinitionVersion&) const = default;
};

enum class DefinitionKind : std::uint8_t { index, alias, dictionary };

struct DefinitionKey {
    int db = 0;
    DefinitionKind kind = DefinitionKind::index;
    std::string name{};

    auto operator<=>(const DefinitionKey&) const = default;
};

struct DefinitionRecord {
    static constexpr std::int64_t kAlwaysScans = -1;

    DefinitionKey key;
    DefinitionVersion created{};
    DefinitionVersion changed{};  // `created` in a tombstone, so all nodes derive the same one
    // With SKIPINITIALSCAN: the counter of the previous state. A node that has missed that state has to scan.
    std::int64_t skips_scan_after = kAlwaysScans;
    std::string body{};

    [[nodiscard]] bool is_tombstone() const { return body.empty(); }
    [[nodiscard]] DefinitionRecord tombstone() const { return {key, created, created}; }
    // A total order: a later creation wins, then a drop, then a later change, then the longer body.
    [[nodiscard]] bool supersedes(const DefinitionRecord& other) const;
    bool operator==(const DefinitionRecord&) const = default;
};

using DefinitionRecords = std::vector<DefinitionRecord>;

void append_record(std::string& out, const DefinitionRecord& record);
[[nodiscard]] std::string encode_records(std::span<const DefinitionRecord> records);
[[nodiscard]] Result<DefinitionRecords> decode_records(Bytes encoded);

}  // namespace keel::search
