// SPDX-License-Identifier: BSD-3-Clause
//
// Catalog: the indexes and aliases of all databases. It is one key observer, and finds the indexes of a key by its prefix.
//
// Invariants:
//   1. Without indexes, it is not registered as an observer and has no work.
//   2. Indexes follow their database through SWAPDB. A flush drops them.
//   3. Each index that has work is in `busy_`.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "datatypes/search/index/cursors.h"
#include "datatypes/search/index/index.h"
#include "datatypes/search/index/spelling_dictionaries.h"
#include "datatypes/search/index/unsupported_indexes.h"

namespace keel::search {

class SharedDefinitions;

// With respect to maxmemory.
enum class MemoryState : std::uint8_t { available, being_freed, exhausted };

class Catalog final : private KeyObserver {
  public:
    using Indexes = std::map<std::string, std::shared_ptr<Index>, std::less<>>;

    struct Counters {
        std::uint64_t queries = 0;
        std::uint64_t timeouts = 0;
        std::uint64_t overlay_queries = 0;
        std::uint64_t restarts = 0;          // of queries
        std::uint64_t skipped_commands = 0;  // of the primary or the AOF
    };
    struct Totals {
        std::size_t indexes = 0;
        std::size_t scanning_indexes = 0;
        std::size_t documents = 0;
        std::size_t memory_bytes = 0;
        std::size_t pending_keys = 0;
        std::size_t pending_vectors = 0;
        std::uint64_t failures = 0;
    };

    // Sets Keyspace::search.
    Catalog(Keyspace& keyspace, LazyFree& lazy_free);
    ~Catalog();
    Catalog(const Catalog&) = delete;
    Catalog& operator=(const Catalog&) = delete;

    // By name or alias. Null if there is none.
    [[nodiscard]] std::shared_ptr<Index> find(const Database& db, Bytes name) const;
    [[nodiscard]] const Indexes& indexes(const Database& db) const;
    [[nodiscard]] const Indexes& aliases(const Database& db) const;
    // Of all databases.
    [[nodiscard]] std::vector<std::shared_ptr<Index>> all() const;
    [[nodiscard]] bool is_empty() const {
        return groups_.empty() && unsupported_.all().empty() && dictionaries.all().empty();
    }
    [[nodiscard]] UnsupportedIndexes& unsupported() { return unsupported_; }
    [[nodiscard]] const UnsupportedIndexes& unsupported() const { return unsupported_; }
    [[nodiscard]] Totals totals() const;
    [[nodiscard]] LazyFree& lazy_free() const { return lazy_free_; }
    // The garbage of all indexes. Like the allocator's free memory, it must not cause evictions.
    [[nodiscard]] std::size_t uncounted_bytes() const { return garbage_bytes_; }
    // The most that the large documents which are being indexed in steps can add.
    [[nodiscard]] std::size_t promised_bytes() const { return promised_bytes_; }
    // What counts for maxmemory: the indexes without their garbage, the aliases and the dictionaries. It is cached.
    [[nodiscard]] std::size_t data_bytes() const { return data_bytes_ + dictionaries.memory(); }
    // The part of data_bytes() that is not derived from keys, and that a snapshot therefore holds.
    [[nodiscard]] std::size_t defined_bytes() const { return defined_bytes_ + dictionaries.memory(); }
    // Whether writes must wait, because the backlogs could exceed `maxmemory` by much. step() ends the wait.
    [[nodiscard]] bool delays_writers(std::uint64_t free_bytes, std::uint64_t maxmemory) const;
    // A scan that the AOF or the primary has started may exceed maxmemory, like an index in a snapshot.
    // If there is no memory, the index abandons what it can.
    MemoryState check_memory(Index& index);
    // The part of that for Index::awaits_room().
    void check_room(Index& index) const;
    // How far indexing that nothing can refuse may exceed `maxmemory`.
    [[nodiscard]] static std::uint64_t margin_bytes(std::uint64_t maxmemory);

    // No index may have its name. The new one is scheduled.
    std::shared_ptr<Index> create(const Database& db, Definition definition, bool scans);
    void drop(Index& index);
    // Null removes the alias.
    void set_alias(const Database& db, Bytes alias, std::shared_ptr<Index> index);
    // Call it after changing an index directly.
    void schedule(Index& index);

    [[nodiscard]] bool has_work() const { return !busy_.empty() || has_stale_filters_; }

    // Only between commands, and not while loading.
    Progress step();
    // Now and then, under the same conditions. It starts the builds that have waited for memory.
    // `unused_bytes` are those below maxmemory, even on a replica that ignores it.
    void start_fitting_builds(std::size_t unused_bytes, bool may_replace_vectors);
    // The indexes whose UnbuiltFields the AOF and the replicas lack. The caller sends them.
    [[nodiscard]] std::vector<std::shared_ptr<Index>> take_unannounced();
    // Before that call, if the memory is exhausted: see Refresh::abandon_unconfirmed().
    void abandon_unconfirmed();
    // Whether there may be one.
    [[nodiscard]] bool has_unannounced() const { return has_unannounced_; }

    std::function<void()> on_create = [] {};   // of an index or a dictionary, without which there is nothing to do
    std::function<void()> on_backlog = [] {};  // delays_writers() may have changed
    std::function<MemoryState()> memory_state = [] { return MemoryState::available; };
    // The same for maxmemory plus margin_bytes().
    std::function<MemoryState()> margin_state = [] { return MemoryState::available; };
    std::function<std::size_t()> free_bytes = [] { return std::size_t{INT64_MAX}; };  // for data
    // Whether the process has reached `memory-limit`, including the reserve.
    std::function<bool()> is_out_of_memory = [] { return false; };
    // The index has therefore stopped following writes, and will scan its keys again when there is room.
    std::function<void(const Index&)> on_suspend = [](const Index& /*index*/) {};
    // Whether the server is loading its own files, while all clients wait.
    std::function<bool()> is_starting = [] { return false; };
    // Whether an atomic migration is importing the key's slot. Also on a replica, and while the AOF is loaded.
    std::function<bool(Bytes)> is_importing = [](Bytes /*key*/) { return false; };
    SharedDefinitions* shared = nullptr;  // null in unit tests
    Counters counters;
    Cursors cursors;
    SpellingDictionaries dictionaries;

  private:
    struct DatabaseIndexes {
        Indexes indexes;
        Indexes aliases;
        std::multimap<Bytes, Index*> by_prefix;
        std::map<std::size_t, std::size_t> prefix_lengths;  // with their counts
    };

    void before_change(const Database& db, const Entry& entry) override;
    void after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) override;
    void on_restore(const Database& db, const Entry& entry) override;
    void on_reset(const Database& db) override;

    [[nodiscard]] const DatabaseIndexes& find_group(const Database& db) const;
    template <typename Visit>
    void each_index_of(const Database& db, Bytes key, Visit visit);
    void update_filters();
    void suspend(Index& index);
    void count_bytes(Index& index);
    void check_announced(const Index& index);

    Keyspace& keyspace_;
    LazyFree& lazy_free_;
    std::map<const Database*, DatabaseIndexes> groups_;
    UnsupportedIndexes unsupported_;
    std::set<Index*> busy_;
    Index* last_stepped_ = nullptr;  // only compared
    std::size_t garbage_bytes_ = 0;
    std::size_t data_bytes_ = 0;
    std::size_t defined_bytes_ = 0;
    std::size_t max_backlog_growth_ = 0;
    std::size_t promised_bytes_ = 0;
    std::size_t unreported_keys_ = 0;
    bool has_stale_filters_ = false;
    bool has_unannounced_ = false;
};

}  // namespace keel::search
