// SPDX-License-Identifier: BSD-3-Clause
//
// Prefetches the memory that the requests of a batch will touch: the entry of each first key, its value, and the member
// that the command names. Each step reads what the previous one has prefetched, and is taken for the whole batch. The
// entries are left in the calls, so that their commands need not search again.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <span>

#include "datatypes/keyspace/keys_ahead.h"
#include "datatypes/keyspace/keyspace.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

class Prefetcher {
  public:
    static constexpr std::size_t kMaxCalls = 64;

    explicit Prefetcher(Keyspace& keyspace) : keyspace_(keyspace) {}

    // For a feature that keeps data of its own for each key. Usually empty.
    std::function<void(std::span<Call* const>)> on_fetch;

    // Up to kMaxCalls resolved calls. No command may run between add() and fetch().
    class Batch {
      public:
        explicit Batch(Prefetcher& prefetcher) : prefetcher_(prefetcher) {}

        [[gnu::always_inline]] void add(Call& call, const Session& session) {
            if (call.first_key_at == 0) return;
            const Database& db = prefetcher_.keyspace_.db(session.db_index);
            call.entry_version = db.expected.version();
            prefetcher_.calls_[count_] = &call;
            prefetcher_.keys_.add(count_++, db.table(), call.first_key_hash);
            has_collections_ |= call.command->has_collection();
            db_ = &db;
        }
        void fetch() const {
            if (count_ != 0) prefetcher_.fetch(count_, has_collections_, *db_);
        }

      private:
        Prefetcher& prefetcher_;
        std::size_t count_ = 0;
        bool has_collections_ = false;
        const Database* db_ = nullptr;  // of the last call
    };

  private:
    void fetch(std::size_t count, bool has_collections, const Database& db);
    void fetch_values(std::size_t count, const Database& db);

    Keyspace& keyspace_;
    std::array<Call*, kMaxCalls> calls_{};
    KeysAhead<kMaxCalls> keys_{};
    std::array<table::TableCore::Probe, kMaxCalls> members_{};
};

}  // namespace keel
