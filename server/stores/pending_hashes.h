// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps track of the changed fields of pending hashes, and of the age of their other fields. A state machine without
// sockets or a keyspace.
//
// Invariants:
//   1. The change marker of a hash has the merged changes of all its writes. One that an older release has left
//      without a marker replaces the whole row. Any other without one is stray: neither changed nor saved. Both kinds
//      get markers that say so. A hash that has lost a field without its marker saying so is stray too.
//   2. A marker that was found in the data counts only if it has the generation of the fence.
//   3. Neither a write nor a save makes a loaded field fresh, or undoes an invalidation.
#pragma once

#include "conf/settings/stores.h"
#include "server/stores/pending_writes.h"

namespace keel::stores {

// A pending key that was found in the data.
struct FoundKey {
    Bytes name;
    bool is_delete = false;
    Bytes marker{};               // the value of its change marker
    bool has_lost_field = false;  // the marker lists a field as set, and the hash lacks it or lets it expire
};

class PendingHashes {
  public:
    class Host {
      public:
        [[nodiscard]] virtual UnixMs now_ms() const = 0;
        // Both are replicated. An empty text removes the marker, and a missing marker is not extended.
        virtual void set_change_marker(Bytes key, Bytes text) = 0;
        virtual void extend_change_marker(Bytes key, Bytes text) = 0;

      protected:
        ~Host() = default;
    };
    PendingHashes(const StoreSettings& settings, Host& host, PendingWrites& writes)
        : settings_(settings), host_(host), writes_(writes) {}

    void adopt(PendingWrites::Key& key, const FoundKey& found) const;
    // After a claim of the fence. `has_markers`: as in Fence::Succession. O(N). A second call only renews the markers.
    void start(std::uint64_t generation, bool has_markers);
    void stop();
    // 0 before start().
    [[nodiscard]] std::uint64_t generation() const { return generation_; }
    // Whether hashes may lack a marker, until mark_some() has reached them.
    [[nodiscard]] bool lacks_markers() const { return lacks_markers_; }
    void mark_some();
    // As in FenceState. It is due from the end of the marking until it is set.
    [[nodiscard]] std::optional<std::uint64_t> marked_offset() const { return marked_offset_; }
    [[nodiscard]] bool is_marked_offset_due() const { return generation_ != 0 && !marked_offset_ && !lacks_markers_; }
    void set_marked_offset(std::optional<std::uint64_t> offset) { marked_offset_ = offset; }
    [[nodiscard]] bool is_stray(Bytes key) const {
        const PendingWrites::Key* const found = writes_.find_key(key);
        return found != nullptr && found->hash && found->hash->is_stray;
    }
    // Returns true if the change has created the key.
    bool on_write(PendingWrites::Key& key, const KeyChange& change);
    // The first write of a key has been saved, and another follows.
    void pass_to_successor(const PendingWrites::Key& saved);
    void invalidate_all() { ++epoch_; }
    [[nodiscard]] std::uint64_t epoch() const { return epoch_; }

    // When the value turns stale if it stays pending, and if it is saved now.
    [[nodiscard]] UnixMs stale_at(const PendingHash& hash) const;
    [[nodiscard]] UnixMs stale_at_after_save(const PendingHash& hash) const;

  private:
    // Returns whether an adopted hash has the marker that it needs.
    bool verify(PendingHash& hash, bool has_markers) const;

    const StoreSettings& settings_;
    Host& host_;
    PendingWrites& writes_;
    std::uint64_t generation_ = 0;
    std::optional<std::uint64_t> marked_offset_;
    bool lacks_markers_ = false;
    std::uint64_t cursor_ = 0;  // of mark_some()
    std::uint64_t epoch_ = 1;   // grows with each invalidation of all keys
};

}  // namespace keel::stores
