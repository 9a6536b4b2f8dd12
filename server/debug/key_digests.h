// SPDX-License-Identifier: BSD-3-Clause
//
// A KeyObserver that keeps the digest and the address of each key, so that tests can check on a running server that no
// change is missed (`debug-key-digests`, DEBUG KEY-DIGESTS). It reads every changed value in full, also from disk.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "datatypes/keyspace/keyspace.h"
#include "protocol/resp/reply.h"

namespace keel {

class KeyDigests final : private KeyObserver {
  public:
    // The keyspace is empty.
    explicit KeyDigests(Keyspace& keyspace);
    ~KeyDigests();
    KeyDigests(const KeyDigests&) = delete;
    KeyDigests& operator=(const KeyDigests&) = delete;

    // A map: `faults` lists the first differences from the keyspace and the first wrong reports. The rest are counters.
    void write_report(Reply& out);

  private:
    struct Known {
        std::uint64_t digest = 0;
        const Entry* address = nullptr;  // null between before_change() and after_change()
    };
    using Keys = std::map<std::string, Known, std::less<>>;
    static constexpr std::array<Bytes, 6> kCauseNames = {"command", "expiry",      "eviction",
                                                         "load",    "replication", "slot-import"};

    void before_change(const Database& db, const Entry& entry) override;
    void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) override;
    void on_move(const Database& db, const Entry* from, const Entry& to) override;
    void on_reset(const Database& db) override;

    [[nodiscard]] std::uint64_t hash_entry(const Entry& entry) const;
    // Null if the entry is not known as it is now, which is recorded as a fault.
    Known* find_unchanged(const Database& db, const Entry& entry, const Entry* address, Bytes when);
    void add_fault(Bytes key, Bytes what, Bytes when);

    Keyspace& keyspace_;
    std::map<const Database*, Keys> databases_;
    std::vector<std::string> faults_;
    std::array<std::uint64_t, kCauseNames.size()> changes_{};
    std::uint64_t moves_ = 0;
    std::uint64_t resets_ = 0;
};

}  // namespace keel
