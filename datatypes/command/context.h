// SPDX-License-Identifier: BSD-3-Clause
//
// A handler's whole world. One Context serves a dispatcher for its life; what belongs to a single request is set
// before each.
//
// A handler has five beats: parse, look, decide, apply, reply. It refuses before it touches: an error is returned,
// and then nothing was changed and nothing was written.
#pragma once

#include "conf/settings/notifications.h"
#include "conf/settings_view.h"
#include "datatypes/command/args.h"
#include "datatypes/command/blocking.h"
#include "datatypes/command/caller.h"
#include "datatypes/command/effects.h"
#include "datatypes/command/key_access.h"
#include "datatypes/command/registry.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/random.h"
#include "protocol/resp/argument_list.h"
#include "protocol/resp/errors.h"
#include "protocol/resp/reply.h"

namespace keel {

class Flusher;
class GrowthLimits;
class PrecomputedResults;
class Shards;
class Slicer;

struct Context {
    // The world, for the life of the dispatcher.
    Keyspace& keyspace;
    Effects& effects;
    const SettingsView settings;
    const Registry& registry;
    Random& random;
    const Clock& clock;
    Blocker* blocker = nullptr;  // null: nothing waits here
    Slicer* slicer = nullptr;    // null: every reply is produced at once

    // This request.
    Args args{};
    const Command* command = nullptr;
    Caller* caller = nullptr;
    Reply* out = nullptr;
    Database* database = nullptr;
    std::uint64_t first_key_hash = 0;  // of the word at first_key_at, computed ahead
    std::size_t first_key_at = 0;      // 0: none was computed
    ArgumentList* list = nullptr;      // where the words stand; see block_of. May be null.

    KeyAuthorizer* authorizer = nullptr;  // for the life of the dispatcher; null: there are no ACLs
    // The payload of DUMP, whose format belongs to a higher layer. For the life of the dispatcher; null in unit tests.
    Result<std::string> (*encode_value)(const ValueRef&, const SettingsView&) = nullptr;
    PrecomputedResults* precomputed = nullptr;  // for the life of the dispatcher; null: handlers compute everything
    Shards* shards = nullptr;                   // for the life of the dispatcher; null outside cluster mode
    Flusher* flusher = nullptr;                 // for the life of the dispatcher; null: a flush removes every key
    GrowthLimits* growth_limits = nullptr;      // for the life of the dispatcher; null: a write may have any size

    [[nodiscard]] Reply& reply() const { return *out; }
    [[nodiscard]] Database& db() const { return *database; }
    [[nodiscard]] UnixMs now() const { return keyspace.now(); }

    // For keys that the key specs do not name, in the selected database or in another one.
    [[nodiscard]] KeyAccess key_access() const { return key_access(db().index()); }
    [[nodiscard]] KeyAccess key_access(int db_index) const {
        return KeyAccess{authorizer == nullptr ? nullptr : authorizer->permissions_of(*this, db_index)};
    }

    // The next word as a key; uses the hash that was computed ahead if it is the first key.
    [[gnu::always_inline]] Key next_key() {
        if (args.position() == first_key_at && first_key_at != 0) [[likely]] {
            args.skip(1);
            return {args.words()[first_key_at], first_key_hash};
        }
        return Key{args.next<Bytes>()};
    }

    // Looks a key up for reading. A miss is told to those who listen for keymiss.
    const Entry* read(const Key& key) { return hit_or_miss(db().read(key), key); }
    // The same for reading about the key: its age stays.
    const Entry* look(const Key& key) { return hit_or_miss(db().look(key), key); }
    Entry* write(const Key& key) { return db().write(key); }
    // For a write command that counts a hit or a miss, as a read does.
    Entry* read_to_modify(const Key& key) { return db().modify(key, read(key)); }

    // A key came to be. Told, before its change is, to those who listen for new keys.
    void appeared(Bytes key) { appeared(db(), key); }
    void appeared(Database& where, Bytes key) {
        if ((settings.notifications.keyspace_events & kNotifyNew) != 0) [[unlikely]]
            effects.happened(where.index(), key, events::kNew);
    }
    // Call before a whole value of `type` replaces `existing`, which may be null.
    void overwrites(const Key& key, const Entry* existing, Type type) {
        if (publishes_overwrites() && existing != nullptr) [[unlikely]]
            overwrote(db(), key.text, existing->logical_type(), type);
    }
    // The same after the replacement: RENAME, COPY and RESTORE publish their own event first.
    [[gnu::noinline]] void overwrote(const Database& where, Bytes key, Type before, Type after) {
        if (!publishes_overwrites()) return;
        effects.happened(where.index(), key, events::kOverwritten);
        if (before != after) effects.happened(where.index(), key, events::kTypeChanged);
    }
    // The value at `key` in this database changed.
    void changed(Bytes key, Event event) { effects.changed(db().index(), key, event); }

    // The block of a large argument, for sharing; null if it did not come in a block of its own (then copy it).
    [[nodiscard]] Block* block_of(Bytes word) const { return list == nullptr ? nullptr : list->block_of(word); }

    // The end of a handler that found nothing and would rather wait (blocking.h); nothing may have been replied.
    Status wait(Wait wait) {
        if (blocker != nullptr && !caller->deny_blocking) {
            blocker->wait(*this, std::move(wait));
        } else if (wait.on_timeout == TimeoutReply::null_array) {
            reply().null_array();
        } else {
            reply().null();
        }
        return {};
    }

  private:
    [[nodiscard]] bool publishes_overwrites() const {
        return (settings.notifications.keyspace_events & (kNotifyOverwritten | kNotifyTypeChanged)) != 0;
    }
    const Entry* hit_or_miss(const Entry* entry, const Key& key) {
        if (entry == nullptr && (settings.notifications.keyspace_events & kNotifyKeyMiss) != 0) [[unlikely]]
            effects.happened(db().index(), key.text, events::kKeyMiss);
        return entry;
    }
};

// WRONGTYPE unless the entry is of this type or absent.
inline Status expect_type(const Entry* entry, Type type) {
    if (entry != nullptr && entry->type() != type) [[unlikely]]
        return errors::kWrongType;
    return {};
}

}  // namespace keel
