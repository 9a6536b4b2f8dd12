// SPDX-License-Identifier: BSD-3-Clause
#include "replication/verify/summary.h"

#include <algorithm>

namespace keel::repl::verify {

namespace {

constexpr std::size_t kMaxParts = 16384;
constexpr std::size_t kPartBytes = 18;
constexpr std::size_t kKeyHeaderBytes = 16;

std::uint64_t prefix_of(std::uint64_t hash, unsigned bits) { return bits == 0 ? 0 : hash >> (64 - bits); }

template <typename T>
void append_number(std::string& out, T number) {
    char bytes[sizeof(T)];
    store_le(bytes, number);
    out.append(bytes, sizeof(T));
}

template <typename T>
T take_number(Bytes& bytes) {
    const T number = load_le<T>(bytes.data());
    bytes.remove_prefix(sizeof(T));
    return number;
}

}  // namespace

Summary::Summary(const Query& query) : ranges_(query.ranges) {
    if (query.kind == Query::Kind::keys) return;
    while (part_bits() < Ranges::kMaxBits && ranges_.prefixes.size() << (split_bits_ + 1) <= kMaxParts) ++split_bits_;
    parts_.resize(ranges_.prefixes.size() << split_bits_);
}

std::optional<std::size_t> Summary::range_of(std::uint64_t name_hash) const {
    const std::uint64_t prefix = prefix_of(name_hash, ranges_.bits);
    const auto found = std::lower_bound(ranges_.prefixes.begin(), ranges_.prefixes.end(), prefix);
    if (found == ranges_.prefixes.end() || *found != prefix) return std::nullopt;
    return static_cast<std::size_t>(found - ranges_.prefixes.begin());
}

void Summary::add(const KeyDigest& key) {
    const std::optional<std::size_t> range = range_of(key.name_hash);
    if (!range) return;
    if (key.db != kLibraryDb) ++added_keys_;
    if (key.is_unreadable && unreadable_.size() <= kMaxKeys) unreadable_.insert({key.db, std::string{key.name}});
    const std::uint64_t bytes = kKeyHeaderBytes + key.name.size();
    if (parts_.empty()) {
        list_bytes_ += bytes;
        has_overflowed_ = list_bytes_ > kMaxListBytes;
        if (!has_overflowed_) digests_[{key.db, std::string{key.name}}] = key.digest;
        return;
    }
    Part& part = parts_[*range << split_bits_ | (prefix_of(key.name_hash, part_bits()) & split_mask())];
    part.sum += key.digest;
    part.list_bytes += bytes;
}

std::string Summary::encode() const {
    std::string out;
    for (const Part& part : parts_) {
        if (part.list_bytes == 0) continue;
        append_number(out, static_cast<std::uint16_t>(&part - parts_.data()));
        append_number(out, part.sum);
        append_number(out, part.list_bytes);
    }
    if (parts_.empty()) out.push_back(has_overflowed_ ? '\1' : '\0');
    for (const auto& [key, digest] : digests_) {
        append_number(out, digest);
        append_number(out, static_cast<std::uint32_t>(key.db));
        append_number(out, static_cast<std::uint32_t>(key.name.size()));
        out += key.name;
    }
    return out;
}

std::optional<Summary> Summary::decode(const Query& query, Bytes bytes) {
    Summary summary{query};
    if (bytes.size() > kMaxListBytes + 1) return std::nullopt;
    if (!(summary.parts_.empty() ? summary.decode_keys(bytes) : summary.decode_sums(bytes))) return std::nullopt;
    return summary;
}

bool Summary::decode_sums(Bytes bytes) {
    while (bytes.size() >= kPartBytes) {
        const auto index = take_number<std::uint16_t>(bytes);
        if (index >= parts_.size()) return false;
        parts_[index].sum = take_number<std::uint64_t>(bytes);
        parts_[index].list_bytes = take_number<std::uint64_t>(bytes);
    }
    return bytes.empty();
}

bool Summary::decode_keys(Bytes bytes) {
    if (bytes.empty()) return false;
    has_overflowed_ = bytes.front() != '\0';
    bytes.remove_prefix(1);
    while (bytes.size() >= kKeyHeaderBytes) {
        const auto digest = take_number<std::uint64_t>(bytes);
        const auto db = static_cast<int>(take_number<std::uint32_t>(bytes));
        const auto size = take_number<std::uint32_t>(bytes);
        if (db < kLibraryDb || size > bytes.size()) return false;
        digests_[{db, std::string{bytes.substr(0, size)}}] = digest;
        bytes.remove_prefix(size);
    }
    return bytes.empty();
}

std::vector<Summary::DifferingPart> Summary::differing_parts(const Summary& other) const {
    std::vector<DifferingPart> differing;
    for (std::size_t i = 0; i < parts_.size(); ++i) {
        if (parts_[i].sum == other.parts_[i].sum) continue;
        differing.push_back({ranges_.prefixes[i >> split_bits_] << split_bits_ | (i & split_mask()),
                             std::max(parts_[i].list_bytes, other.parts_[i].list_bytes)});
    }
    return differing;
}

std::optional<std::vector<KeyName>> Summary::differing_keys(const Summary& other) const {
    if (has_overflowed_ || other.has_overflowed_) return std::nullopt;
    std::vector<KeyName> differing;
    for (const auto& [key, digest] : digests_) {
        const auto found = other.digests_.find(key);
        if (found == other.digests_.end() || found->second != digest) differing.push_back(key);
    }
    for (const auto& [key, digest] : other.digests_) {
        if (!digests_.contains(key)) differing.push_back(key);
    }
    return differing;
}

}  // namespace keel::repl::verify
