// SPDX-License-Identifier: BSD-3-Clause
//
// The data of a simulated server: numbers under short names in two databases, changed by the commands SELECT, SET,
// INCR, DEL, MULTI and EXEC. It is compared and saved after every step, so it has a digest and is cheap to copy.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "replication/stream_reader.h"

namespace keel::sim {

class ModelKeys {
  public:
    // 0 if there is no such key.
    [[nodiscard]] std::uint64_t get(int db, Bytes name) const;
    void set(int db, Bytes name, std::uint64_t value) { put({pack(db, name), value}); }
    void erase(int db, Bytes name);
    [[nodiscard]] bool empty() const { return entries_.empty(); }
    [[nodiscard]] std::uint64_t digest() const { return digest_; }

    // For snapshots.
    [[nodiscard]] std::string text() const;
    [[nodiscard]] static ModelKeys parse(Bytes text);

    bool operator==(const ModelKeys&) const = default;

  private:
    struct Entry {
        std::uint64_t key;  // the bytes of the name, then one for the database
        std::uint64_t value;

        [[nodiscard]] std::uint64_t hash() const;
        bool operator==(const Entry&) const = default;
    };

    [[nodiscard]] static std::uint64_t pack(int db, Bytes name);
    void put(const Entry& entry);

    std::uint64_t digest_ = 0;    // the sum of the entries' hashes
    std::vector<Entry> entries_;  // sorted by key
};

class ModelData final : public repl::StreamTarget {
  public:
    void reset() override;
    void select(int db) override { db_ = db; }
    [[nodiscard]] Outcome apply(ArgumentList& words, std::span<const Request> batch) override;

    // One command, of a client or of the stream. False: there is no such command.
    bool run(std::span<const Bytes> words);

    ModelKeys keys;

  private:
    int db_ = 0;
    bool queueing_ = false;
    std::vector<std::vector<std::string>> queue_;
};

}  // namespace keel::sim
