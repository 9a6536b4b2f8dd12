// SPDX-License-Identifier: BSD-3-Clause
//
// The keys whose size may be changing, with the bytes that their namespaces were last charged for them.
//
//     before-write hook: open() ─ the command changes the value in place ─ the command or slice ends: settle()
//
// Invariants:
//   1. An entry has at most one record, which follows it to a new address.
//   2. The size of a key without a record is what its namespace was charged.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

namespace keel {

class Entry;
class KeyChanges;
class Namespace;

class OpenCharges {
  public:
    // `changes` calls settle() when it reports.
    explicit OpenCharges(KeyChanges& changes);
    ~OpenCharges();
    OpenCharges(const OpenCharges&) = delete;
    OpenCharges& operator=(const OpenCharges&) = delete;

    void open(Namespace& space, const Entry& entry);
    void open_new(Namespace& space, const Entry& entry) { append({&entry, &space, 0}); }
    void move(const Entry& from, const Entry& to);
    // The key is being removed. Returns what it was charged.
    [[nodiscard]] std::uint64_t close(const Entry& entry);
    void settle();

  private:
    struct Record {
        const Entry* entry;  // null after close()
        Namespace* space;
        std::uint64_t charged;
    };

    [[nodiscard]] Record* find(const Entry& entry);
    void open_another(Namespace& space, const Entry& entry);
    void release_records();
    void append(const Record& record);

    KeyChanges& changes_;
    std::vector<Record> records_;
    std::unordered_map<const Entry*, std::size_t> index_;  // of the records after the first few
};

}  // namespace keel
