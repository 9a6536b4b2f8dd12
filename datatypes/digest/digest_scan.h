// SPDX-License-Identifier: BSD-3-Clause
//
// Computes the digests of all keys as they were at one moment, in steps, while clients keep writing.
//
//     scans, and their before-write hook ─┬─ small value ──────────────> KeyDigestSink
//                                         `─ large value: pin ─> in steps ─^
//
// Expired keys and fields are included: a replica keeps them until its primary deletes them, so at one replication
// offset both hold the same ones, whatever their clocks say.
//
// Invariant: each selected key of the moment reaches the sink once, or is pinned until it does.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <string>

#include "datatypes/cold/store.h"
#include "datatypes/digest/digest_sink.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/keyspace/point_in_time_scan.h"

namespace keel {

class Keyspace;

[[nodiscard]] inline std::uint64_t salted_name_hash(std::uint64_t salt, int db, Bytes name) {
    return HashChain{salt}.add(std::int64_t{db}).add(name).value();
}

class DigestScan {
  public:
    enum class Scope : std::uint8_t { all, shared };  // shared: with other sites

    // The moment is now, which must not be in the middle of a write.
    DigestScan(Keyspace& keyspace, std::uint64_t salt, KeyDigestSink& sink, Scope scope = Scope::all);
    // Only these entries of one database. Small ones reach the sink at once.
    DigestScan(Keyspace& keyspace, std::uint64_t salt, KeyDigestSink& sink, int db,
               std::span<const Entry* const> entries);
    DigestScan(const DigestScan&) = delete;
    DigestScan& operator=(const DigestScan&) = delete;

    // Returns false once the sink has all keys.
    bool step();
    // step() can do nothing until the disk has returned a cold value.
    [[nodiscard]] bool awaits_disk() const { return awaits_disk_; }

  private:
    struct Source {
        DigestScan& owner;
        int index;  // of the database
        const std::shared_ptr<ReadViews>& views;
    };

    struct DatabaseScan final : PointInTimeScan::Visitor {
        DatabaseScan(DigestScan& parent, Database& db);
        void visit(std::span<const Entry* const> entries) override {
            owner.visit({owner, index, scan.views()}, entries);
        }

        DigestScan& owner;
        const int index;  // at the moment: SWAPDB may change the database's own
        PointInTimeScan scan;
    };

    // Removes itself from pinned_ when its digest is complete.
    class PinnedKey final : public ValuePin {
      public:
        PinnedKey(const Source& from, const Entry& entry, std::uint64_t name_hash, HashChain chain);
        void step();
        void hurry() override;
        void finish() override;

        std::list<PinnedKey>::iterator position;

      private:
        Steps& steps();

        DigestScan& owner_;
        const int db_;
        const std::string name_;
        const std::uint64_t name_hash_;
        HashChain chain_;
        std::optional<Steps> steps_;
    };

    struct ColdKey {
        int db;
        std::string name;
        std::uint64_t name_hash;
        HashChain chain;
        cold::Ref value;
        std::shared_ptr<const KeyLoad> load{};
        std::optional<cold::LoadedValue> loaded{};
        Steps steps{};  // of `loaded`
    };

    void visit(const Source& from, std::span<const Entry* const> entries);
    void step_cold();

    Keyspace& keyspace_;
    const std::uint64_t salt_;
    KeyDigestSink& sink_;
    const Scope scope_ = Scope::all;
    std::list<DatabaseScan> scans_;  // unfinished ones
    std::list<PinnedKey> pinned_;
    std::deque<ColdKey> cold_;
    std::size_t prefetched_ = 0;  // of the first cold keys
    std::size_t prefetched_bytes_ = 0;
    bool awaits_disk_ = false;
};

}  // namespace keel
