// SPDX-License-Identifier: BSD-3-Clause
//
// What one server's scan found for a query, and its comparison with that of another server.
//
//     sums    | part u16 | sum of digests u64 | list bytes u64 | ...            only parts that have keys
//     keys    | overflow u8 | digest u64 | db i32 | name size u32 | name | ...
//
// Numbers are little-endian. "List bytes" is the size that the part's keys would have in a list of keys.
//
// Invariant: an encoded summary is below 1 MB, the lowest `proto-max-bulk-len`, whatever the size of the data.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "datatypes/digest/digest_sink.h"
#include "replication/verify/messages.h"

namespace keel::repl::verify {

// Function libraries are compared like the keys of this database.
inline constexpr int kLibraryDb = -1;
// So are the items of other DatasetParts, such as a search index as "~DATABASE NAME". That sorts after any library.
inline constexpr char kIndexMark = '~';
using keel::kDictionarySuffix;

struct KeyName {
    int db = 0;
    std::string name;
    std::strong_ordering operator<=>(const KeyName&) const = default;
};

class Summary final : public KeyDigestSink {
  public:
    static constexpr std::uint64_t kMaxListBytes = std::uint64_t{768} * 1024;

    // For a query of sums or keys.
    explicit Summary(const Query& query);

    [[nodiscard]] bool selects(std::uint64_t name_hash) const override { return range_of(name_hash).has_value(); }
    void add(const KeyDigest& key) override;
    [[nodiscard]] std::uint64_t added_keys() const { return added_keys_; }
    // The keys whose values this server could not read: one more than kMaxKeys at most. They are not encoded.
    [[nodiscard]] const std::set<KeyName>& unreadable_keys() const { return unreadable_; }

    [[nodiscard]] std::string encode() const;
    [[nodiscard]] static std::optional<Summary> decode(const Query& query, Bytes bytes);

    struct DifferingPart {
        std::uint64_t prefix;      // of part_bits() bits
        std::uint64_t list_bytes;  // on the server that has more
    };
    [[nodiscard]] unsigned part_bits() const { return ranges_.bits + split_bits_; }
    // In ascending order.
    [[nodiscard]] std::vector<DifferingPart> differing_parts(const Summary& other) const;
    // None if a list has overflowed.
    [[nodiscard]] std::optional<std::vector<KeyName>> differing_keys(const Summary& other) const;

  private:
    struct Part {
        std::uint64_t sum = 0;
        std::uint64_t list_bytes = 0;
    };

    [[nodiscard]] std::optional<std::size_t> range_of(std::uint64_t name_hash) const;
    [[nodiscard]] std::uint64_t split_mask() const { return (std::uint64_t{1} << split_bits_) - 1; }
    [[nodiscard]] bool decode_sums(Bytes bytes);
    [[nodiscard]] bool decode_keys(Bytes bytes);

    Ranges ranges_;
    unsigned split_bits_ = 0;
    std::vector<Part> parts_;  // empty for a query of keys
    std::map<KeyName, std::uint64_t> digests_;
    std::set<KeyName> unreadable_;
    std::uint64_t list_bytes_ = 0;
    bool has_overflowed_ = false;
    std::uint64_t added_keys_ = 0;
};

// The data of a server. It runs one scan at a time.
class Scanner {
  public:
    // Adds the data as it is now to `summary`, over time. The caller's on_scanned() follows.
    virtual void begin_scan(std::uint64_t salt, Summary& summary) = 0;
    // Abandons the scan, if there is one.
    virtual void stop_scan() = 0;

  protected:
    ~Scanner() = default;
};

}  // namespace keel::repl::verify
