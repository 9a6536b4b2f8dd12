// SPDX-License-Identifier: BSD-3-Clause
//
// The negative cache: keys for which the database has no row. All have the same lifetime, so the oldest goes first.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <unordered_map>

#include "protocol/base/bytes.h"

namespace keel::stores {

class AbsentKeys {
  public:
    [[nodiscard]] bool contains(Bytes key) const {
        const auto found = by_key_.find(key);
        return found != by_key_.end() && found->second->generation == generation_;
    }
    void add(Bytes key, std::int64_t expiry_us) {
        remove(key);
        const auto added = by_age_.insert(by_age_.end(), {std::string{key}, expiry_us, generation_});
        by_key_.emplace(added->key, added);
        bytes_ += key.size() + kBytesPerKey;
    }
    void remove(Bytes key) {
        if (const auto node = by_key_.extract(key)) {
            bytes_ -= key.size() + kBytesPerKey;
            by_age_.erase(node.mapped());
        }
    }
    // The keys still come out of take_expired().
    void expire_all() { ++generation_; }
    // Also takes keys early while they exceed `max_bytes`.
    [[nodiscard]] std::optional<std::string> take_expired(std::int64_t now_us, std::size_t max_bytes) {
        if (next_expiry_us(max_bytes) > now_us) return std::nullopt;
        std::string key = by_age_.front().key;
        remove(key);
        return key;
    }
    [[nodiscard]] std::int64_t next_expiry_us(std::size_t max_bytes) const {
        if (by_age_.empty()) return INT64_MAX;
        return bytes_ > max_bytes || by_age_.front().generation != generation_ ? 0 : by_age_.front().expiry_us;
    }
    [[nodiscard]] std::size_t size() const { return by_age_.size(); }

  private:
    static constexpr std::size_t kBytesPerKey = 128;
    struct Absent {
        std::string key;
        std::int64_t expiry_us;
        std::uint64_t generation;
    };
    std::list<Absent> by_age_;
    std::unordered_map<Bytes, std::list<Absent>::iterator> by_key_;
    std::size_t bytes_ = 0;
    std::uint64_t generation_ = 0;
};

}  // namespace keel::stores
