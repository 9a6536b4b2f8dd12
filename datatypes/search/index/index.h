// SPDX-License-Identifier: BSD-3-Clause
//
// Index: keeps the Contents of one definition equal to the keys of its database.
//
//     a key changes ─┬─ applied at once
//                    `─ backlog ── catch_up() ─┬─ applied, a large document in steps
//     scan, expiry ────────^                   `─ loading from the tier ─> applied
//
// Invariants:
//   1. While is_current(), the complete fields (refresh.h) equal a scan of the live keys. Only then may a Reader begin.
//   2. While a reader keeps the index frozen, its contents do not change, except that vectors are linked.
//   3. A write never waits for a reader, unless the backlog may not fit in maxmemory (Catalog::delays_writers()).
//   4. Readers are notified before a key or its document changes.
//   5. A key that an expired field turns into a document has passed no admission check. It stays among the expired
//      ones of the Contents, outside the backlog, until there is memory for it.
//
// The columns of the Contents never shrink, because they are indexed by id. When most ids are free, a second Index is
// built from the remaining documents in the order of their ids, and its Contents replace the old ones (rebuild.cpp).
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <deque>

#include "datatypes/keyspace/key_load.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/search/index/contents.h"
#include "datatypes/search/index/refresh.h"

namespace keel::search {

class Overlay;
class Reader;

// What a step has achieved. `waiting`: there is work, but it depends on the disk, on memory or on a query.
enum class Progress : std::uint8_t { idle, waiting, working };

// When a change is applied, unless the index is frozen.
enum class Urgency : std::uint8_t { later, now_if_small, now };

class Index {
  public:
    struct Failures {
        std::uint64_t count = 0;
        std::string last_key;
        std::string last_error;
    };

    Index(Keyspace& keyspace, const Database& db, LazyFree& lazy_free, Definition definition);
    ~Index();
    Index(const Index&) = delete;
    Index& operator=(const Index&) = delete;

    [[nodiscard]] const Database& db() const { return db_; }
    [[nodiscard]] const std::shared_ptr<const Schema>& schema() const { return schema_; }
    [[nodiscard]] const Definition& definition() const { return schema_->definition(); }
    [[nodiscard]] const Synonyms& synonyms() const { return contents_->synonyms(); }
    // Of the definition and the synonyms. It is the same in every process.
    [[nodiscard]] std::uint64_t digest() const;
    [[nodiscard]] const Contents& contents() const { return *contents_; }
    [[nodiscard]] const Refresh& refresh() const { return *shown_refresh_; }
    [[nodiscard]] const Failures& failures() const { return failures_; }
    // Its prefixes without those that begin with another one.
    [[nodiscard]] const std::vector<std::string>& prefixes() const { return prefixes_; }
    [[nodiscard]] bool covers(const Entry& entry) const;

    [[nodiscard]] bool is_dropped() const { return is_dropped_; }
    [[nodiscard]] bool is_scanning() const { return scan_cursor_.has_value() || !queued_scan_keys_.empty(); }
    // Whether a key that SKIPINITIALSCAN left out, on any shard, may have been indexed since.
    [[nodiscard]] bool may_have_skipped_keys() const {
        return definition().skipped_initial_scan && !has_only_new_keys_;
    }
    [[nodiscard]] double scanned_share() const;
    [[nodiscard]] std::size_t pending_keys() const { return backlog_.size() + loading_.size() + (job_ ? 1 : 0); }
    [[nodiscard]] std::size_t pending_vectors() const;
    // Of the definition, the synonyms, the contents, a rebuild and the backlog.
    [[nodiscard]] std::size_t memory() const;
    // About the most that the writes which it has not applied yet can add to that.
    [[nodiscard]] std::size_t max_backlog_growth() const;
    // An estimate of what step() will free, and of what only waits to be reused.
    [[nodiscard]] std::size_t garbage_bytes() const;
    // Whether it is removing a large document in steps, or is about to. garbage_bytes() cannot tell what that frees.
    [[nodiscard]] bool is_removing() const;
    [[nodiscard]] bool has_work() const;
    [[nodiscard]] bool is_current() const;
    // Whether a document that may match since one of its fields has expired waits for memory. Catalog::check_memory()
    // updates it.
    [[nodiscard]] bool awaits_room() const { return lacks_room_ && contents_->may_gain_document(keyspace_.now()); }

    // ---- Changes. Catalog::schedule() must follow.

    void start_scan();
    // Ignores new and changed keys until a new scan has begun. Does nothing if it has readers.
    void postpone_build(bool frees_contents);
    void extend(Definition definition, bool scans);
    void add_synonyms(Bytes group, std::span<const Bytes> words, bool scans);
    void restore(const UnbuiltFields& saved) { refresh_.restore(saved); }
    void drop();
    // The key comes from another server or a dump, so it may be older than the index.
    void note_imported(const Entry& entry) { has_only_new_keys_ = has_only_new_keys_ && !covers(entry); }
    void before_change(const Entry& entry);
    void after_change(Bytes key, const Entry* entry, Urgency urgency);
    // Background work. Without `may_scan`, a scan pauses.
    Progress step(bool may_scan);

    // ---- For a query that waits for is_current()

    // One step. It fails if a value cannot be read from the tier, or does not fit in memory. With `blocks`, it waits for the disk, and makes the
    // frozen readers start again.
    Result<Progress> catch_up(bool may_scan, bool blocks);

    // ---- Snapshots

    // While a result is held, the background task does not renumber the nodes of graphs.
    [[nodiscard]] std::shared_ptr<const void> hold_links() const { return link_hold_; }
    // The next chunk. Empty at the end, and for a field without a graph.
    [[nodiscard]] std::string save_links(FieldId field, LinkCursor& cursor) const;
    // Before the keys are loaded. Invalid arguments are ignored.
    void load_links(FieldId field, Bytes chunk);

    UnixMs last_used_ms;  // by a command or a write
    std::uint64_t uses = 0;

  private:
    friend class Catalog;
    friend class Overlay;
    friend class Reader;
    friend class Refresh;

    struct Job {
        DocId doc;
        Record record;
        std::size_t value_bytes;
        std::size_t max_growth;
        Steps steps{};
    };
    struct Load {
        std::string key;
        std::shared_ptr<const KeyLoad> load;
    };

    [[nodiscard]] bool is_frozen() const { return frozen_readers_ != 0; }
    // An empty index that shares the schema and the synonyms of this one.
    [[nodiscard]] std::unique_ptr<Index> make_sibling() const;
    [[nodiscard]] const Entry* find_entry(Bytes key) const;
    void rewind_scan();
    void interrupt_readers();
    void finish_job();
    void defer(Bytes key, std::size_t value_bytes = 0);
    void remove_from_backlog(Bytes key);
    void postpone_job(Bytes key, const Entry* entry);
    Status extract(const Entry& entry, const ValueRef& value);
    void apply(Bytes key, const Entry* entry, Urgency urgency);
    void apply_from_backlog();
    void scan_some();
    Progress advance(bool may_scan, bool blocks);
    bool maintain_vectors();
    [[nodiscard]] bool needs_rebuild() const;
    void start_rebuild();
    bool continue_rebuild();
    void finish_rebuild();
    void notify_rebuild(Bytes key, const Entry* entry, Urgency urgency);
    void offer_to_rebuild(DocId doc, const Entry* entry, Urgency urgency);

    Keyspace& keyspace_;
    const Database& db_;
    LazyFree& lazy_free_;
    std::shared_ptr<const Schema> schema_;
    std::vector<std::string> prefixes_;
    Synonyms synonyms_;
    std::size_t definition_bytes_;
    std::size_t synonym_bytes_ = 0;
    std::size_t max_synonym_groups_ = 0;           // of one word
    mutable std::optional<std::uint64_t> digest_;  // a cache
    std::unique_ptr<Contents> contents_;
    Record record_;  // reused

    // With the size of the value that was written, or 0 if the key is here for another reason.
    absl::btree_map<std::string, std::size_t, std::less<>> backlog_;
    std::size_t backlog_value_bytes_ = 0;  // their sum
    // Keys of the backlog whose removal had to wait for another job. They are applied first.
    absl::btree_set<std::string, std::less<>> postponed_removals_;
    // They enter the backlog one at a time, so that a scan can pause between them.
    std::vector<std::string> queued_scan_keys_;
    std::deque<Load> loading_;
    absl::btree_set<std::string> unreadable_;
    Status read_status_;
    std::unique_ptr<Job> job_;
    std::optional<std::uint64_t> scan_cursor_;
    std::size_t scanned_keys_ = 0;
    std::size_t postponed_documents_ = 0;  // that postpone_build() has left to the scan
    Refresh refresh_{*this};
    const Refresh* shown_refresh_ = &refresh_;  // an overlay hides the same fields as its index
    std::size_t deferred_removals_ = 0;
    std::size_t postponed_jobs_ = 0;
    UnixMs awaited_ms_ = 0;
    std::size_t reported_garbage_ = 0;  // these to the Catalog
    std::size_t reported_promise_ = 0;
    std::size_t reported_data_bytes_ = 0;
    std::size_t reported_defined_bytes_ = 0;
    std::size_t reported_removing_ = 0;
    std::size_t reported_growth_ = 0;
    bool is_scan_replayed_ = false;
    std::size_t awaited_steps_ = 0;  // since the index was last current
    UnixMs expired_until_ = 0;       // stored keys or fields were left out as of this time

    bool has_only_new_keys_ = true;
    const bool was_db_empty_ = db_.size() == 0;
    // Hashes of the keys that may have been skipped, between before_change() and after_change().
    absl::btree_set<std::uint64_t> changing_skipped_keys_;

    std::vector<Reader*> readers_;
    std::size_t frozen_readers_ = 0;
    std::unique_ptr<Overlay> overlay_;  // null unless a query has asked for it during this freeze
    std::shared_ptr<const void> link_hold_ = std::make_shared<char>();
    Failures failures_;
    std::unique_ptr<Index> rebuilt_;  // null unless a rebuild is running
    DocId rebuilt_until_ = 0;         // the keys with lower ids have been passed to it
    // False after SKIPINITIALSCAN has left documents without newer fields or synonyms, which a rebuild would add, and
    // after a rebuild could not read a value from the tier.
    bool may_rebuild_ = true;
    bool is_dropped_ = false;
    bool is_build_postponed_ = false;
    bool has_expired_fields_ = false;  // in keys that are not documents. The background task reads them again
    bool lacks_room_ = false;
};

}  // namespace keel::search
