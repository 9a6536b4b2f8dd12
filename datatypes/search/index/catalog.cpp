// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/catalog.h"

#include "protocol/base/check.h"
#include "protocol/base/memory_use.h"

namespace keel::search {

namespace {
std::size_t alias_bytes(Bytes alias) { return map_node_size<Catalog::Indexes>() + string_allocation_size(alias); }
}  // namespace

Catalog::Catalog(Keyspace& keyspace, LazyFree& lazy_free)
    : dictionaries(lazy_free), keyspace_(keyspace), lazy_free_(lazy_free) {
    keyspace_.search = this;
}

Catalog::~Catalog() {
    keyspace_.remove_observer(*this);
    keyspace_.search = nullptr;
}

// ---- Lookups

const Catalog::DatabaseIndexes& Catalog::find_group(const Database& db) const {
    static const DatabaseIndexes kEmpty;
    const auto found = groups_.find(&db);
    return found == groups_.end() ? kEmpty : found->second;
}

const Catalog::Indexes& Catalog::indexes(const Database& db) const { return find_group(db).indexes; }
const Catalog::Indexes& Catalog::aliases(const Database& db) const { return find_group(db).aliases; }

std::shared_ptr<Index> Catalog::find(const Database& db, Bytes name) const {
    for (const Indexes* const names : {&indexes(db), &aliases(db)}) {
        if (const auto found = names->find(name); found != names->end()) return found->second;
    }
    return nullptr;
}

std::vector<std::shared_ptr<Index>> Catalog::all() const {
    std::vector<std::shared_ptr<Index>> found;
    for (const auto& [db, group] : groups_) {
        for (const auto& [name, index] : group.indexes) found.push_back(index);
    }
    std::ranges::stable_sort(found, {}, [](const auto& index) { return index->db().index(); });
    return found;
}

Catalog::Totals Catalog::totals() const {
    Totals sum;
    for (const std::shared_ptr<Index>& index : all()) {
        KEEL_DCHECK(!index->has_work() || busy_.contains(index.get()));  // invariant 3
        ++sum.indexes;
        sum.scanning_indexes += index->is_scanning() || index->refresh().is_abandoned() || index->awaits_room() ? 1 : 0;
        sum.documents += index->contents().size();
        sum.memory_bytes += index->contents().memory();
        sum.pending_keys += index->pending_keys();
        sum.pending_vectors += index->pending_vectors();
        sum.failures += index->failures().count;
    }
    return sum;
}

void Catalog::check_room(Index& index) const {
    index.lacks_room_ = false;
    if (!index.contents().may_gain_document(keyspace_.now()) || margin_state() == MemoryState::available) return;
    const Bytes key = index.contents().keys().name(index.contents().next_to_expire());
    const Entry* const entry = index.find_entry(key);
    index.lacks_room_ =
        entry != nullptr && (entry->is_cold() || index.schema_->selects(key, {entry->value(), keyspace_.now()}));
}

MemoryState Catalog::check_memory(Index& index) {
    check_room(index);
    if (!index.unreadable_.empty() && index.read_status_.error().text().starts_with("OOM"))
        index.refresh_.abandon(free_bytes());
    if (!index.is_scanning() && !index.contents().has_replacement()) return MemoryState::available;
    MemoryState state = memory_state();
    // A build that was loaded or replicated may exceed maxmemory, but not the memory of the process.
    if (state == MemoryState::exhausted && index.is_scan_replayed_ && allocatable_bytes() != 0)
        state = MemoryState::available;
    if (state != MemoryState::exhausted) return state;
    index.refresh_.abandon(free_bytes());
    index.postponed_documents_ = 0;  // writers would wait forever
    return state;
}

std::uint64_t Catalog::margin_bytes(std::uint64_t maxmemory) {
    constexpr std::uint64_t kMinMarginBytes = std::uint64_t{1} << 20;
    constexpr std::uint64_t kMarginDivisor = 16;
    return std::max(kMinMarginBytes, maxmemory / kMarginDivisor);
}

// The margin lets writers of a full cache continue during a short query, which freezes its index.
bool Catalog::delays_writers(std::uint64_t free_bytes, std::uint64_t maxmemory) const {
    return max_backlog_growth_ > free_bytes + margin_bytes(maxmemory);
}

// ---- Definitions

// Each database is observed under the prefix that its indexes have in common.
void Catalog::update_filters() {
    keyspace_.changes.report(ChangeCause::command);
    keyspace_.remove_observer(*this);
    for (const auto& [db, group] : groups_) {
        const Bytes first = group.by_prefix.begin()->first;
        const auto* const end = std::ranges::mismatch(first, group.by_prefix.rbegin()->first).in1;
        keyspace_.add_observer(*this, {.db = db, .prefix = {first.begin(), end}, .is_costly = true});
    }
    has_stale_filters_ = false;
}

std::shared_ptr<Index> Catalog::create(const Database& db, Definition definition, bool scans) {
    auto index = std::make_shared<Index>(keyspace_, db, lazy_free_, std::move(definition));
    DatabaseIndexes& group = groups_[&db];
    const bool is_new = group.indexes.emplace(index->definition().name, index).second;
    KEEL_CHECK(is_new);
    unsupported_.remove(db, index->definition().name);
    for (const Bytes prefix : index->prefixes()) {
        group.by_prefix.emplace(prefix, index.get());
        ++group.prefix_lengths[prefix.size()];
    }
    update_filters();
    if (scans) index->start_scan();
    busy_.insert(index.get());
    count_bytes(*index);
    on_create();
    return index;
}

void Catalog::drop(Index& index) {
    const Database* const db = &index.db();
    DatabaseIndexes& group = groups_.at(db);
    index.drop();
    count_bytes(index);
    cursors.close_all(index);
    busy_.erase(&index);
    for (const Bytes prefix : index.prefixes()) {
        group.by_prefix.erase(std::find_if(group.by_prefix.lower_bound(prefix), group.by_prefix.end(),
                                           [&index](const auto& one) { return one.second == &index; }));
        if (--group.prefix_lengths[prefix.size()] == 0) group.prefix_lengths.erase(prefix.size());
    }
    std::erase_if(group.aliases, [&](const auto& alias) {
        if (alias.second.get() != &index) return false;
        data_bytes_ -= alias_bytes(alias.first);
        defined_bytes_ -= alias_bytes(alias.first);
        return true;
    });
    group.indexes.erase(group.indexes.find(index.definition().name));
    if (group.indexes.empty()) groups_.erase(db);
    has_stale_filters_ = true;  // observers cannot be removed during a report
}

void Catalog::set_alias(const Database& db, Bytes alias, std::shared_ptr<Index> index) {
    Indexes& names = groups_.at(&db).aliases;
    if (index == nullptr) {
        const std::size_t bytes = names.erase(std::string{alias}) * alias_bytes(alias);
        data_bytes_ -= bytes;
        defined_bytes_ -= bytes;
    } else if (names.insert_or_assign(std::string{alias}, std::move(index)).second) {
        data_bytes_ += alias_bytes(alias);
        defined_bytes_ += alias_bytes(alias);
    }
}

// ---- Changes of keys

template <typename Visit>
void Catalog::each_index_of(const Database& db, Bytes key, Visit visit) {
    const DatabaseIndexes& group = find_group(db);
    for (const auto& [length, count] : group.prefix_lengths) {
        if (length > key.size()) return;
        for (auto [at, end] = group.by_prefix.equal_range(key.substr(0, length)); at != end; ++at) visit(*at->second);
    }
}

// The key may be one that SKIPINITIALSCAN left out.
void Catalog::on_restore(const Database& db, const Entry& entry) {
    each_index_of(db, entry.key(), [&entry](Index& index) { index.note_imported(entry); });
}

void Catalog::before_change(const Database& db, const Entry& entry) {
    ++unreported_keys_;
    each_index_of(db, entry.key(), [&entry](Index& index) { index.before_change(entry); });
}

// The estimates concern one document in one index, but a command can change thousands of keys in thousands of indexes.
// This is the bound for all of them.
void Catalog::suspend(Index& index) {
    if (index.is_build_postponed_) return;
    cursors.close_all(index);
    index.postpone_build(/*frees_contents=*/false);
    if (index.is_build_postponed_) on_suspend(index);
}

// A command or a slice of expiry can change thousands of keys. Only the last few are applied at once.
void Catalog::after_change(const Database& db, const Key& key, const Entry* now, ChangeCause cause) {
    constexpr std::size_t kMaxInlineKeys = 16;
    // Indexing text takes much longer than loading it, so the rest is left until the server has started.
    constexpr std::size_t kMaxLoadedRecords = 100'000;
    if (unreported_keys_ > 0) --unreported_keys_;
    Urgency urgency = unreported_keys_ < kMaxInlineKeys ? Urgency::now_if_small : Urgency::later;
    // A removal frees memory, but its place in the backlog of each index would take some first.
    if (urgency == Urgency::later && now == nullptr && allocatable_bytes() == 0) urgency = Urgency::now_if_small;
    if (cause == ChangeCause::load) urgency = Urgency::now;
    each_index_of(db, key.text, [&](Index& index) {
        if (now != nullptr && cause != ChangeCause::load && is_out_of_memory() && index.covers(*now)) suspend(index);
        if (now != nullptr && index.has_only_new_keys_ && is_importing(key.text)) index.note_imported(*now);
        index.after_change(key.text, now, urgency);
        if (index.contents().text().words().records() > kMaxLoadedRecords && !index.is_build_postponed_ &&
            !index.definition().skipped_initial_scan && is_starting())
            index.postpone_build(/*frees_contents=*/false);
        schedule(index);
    });
}

void Catalog::on_reset(const Database& db) {
    unreported_keys_ = 0;
    while (!indexes(db).empty()) drop(*indexes(db).begin()->second);
    KEEL_DCHECK(!groups_.contains(&db));  // invariant 2
}

// ---- Background work

void Catalog::count_bytes(Index& index) {
    const auto update = [&index](std::size_t& total, std::size_t& reported, std::size_t bytes) {
        if (index.is_dropped()) bytes = 0;
        total += bytes - std::exchange(reported, bytes);
    };
    const std::size_t garbage = index.garbage_bytes();
    update(garbage_bytes_, index.reported_garbage_, garbage);
    update(data_bytes_, index.reported_data_bytes_, std::max(index.memory(), garbage) - garbage);
    update(defined_bytes_, index.reported_defined_bytes_, index.definition_bytes_ + index.synonym_bytes_);
    update(keyspace_.removing_indexes, index.reported_removing_, index.is_removing() ? 1 : 0);
    update(promised_bytes_, index.reported_promise_, index.job_ != nullptr ? index.job_->max_growth : 0);
    const bool had_backlog = max_backlog_growth_ != 0;
    update(max_backlog_growth_, index.reported_growth_, index.max_backlog_growth());
    if (had_backlog || max_backlog_growth_ != 0) on_backlog();
}

void Catalog::check_announced(const Index& index) {
    if (index.refresh_.unbuilt() != index.refresh_.announced) has_unannounced_ = true;
}

void Catalog::schedule(Index& index) {
    // Before the restart, a word without a field name was searched in these fields. So all queries wait for them.
    if (index.refresh_.adds_text() && index.is_scan_replayed_ && is_starting()) {
        index.start_scan();
        index.is_scan_replayed_ = true;
    }
    check_announced(index);
    count_bytes(index);
    if (index.has_work() && !index.is_dropped()) busy_.insert(&index);
}

// A replica does not repeat an attempt that has failed on its primary, unless it has more memory.
void Catalog::start_fitting_builds(std::size_t unused_bytes, bool may_replace_vectors) {
    const std::size_t bytes = free_bytes();
    for (const std::shared_ptr<Index>& index : all()) {
        const bool has_failed = index->refresh_.announced.needed_bytes != 0;
        index->refresh_.start_if_fitting(has_failed ? std::min(bytes, unused_bytes) : bytes, may_replace_vectors);
        schedule(*index);
    }
}

std::vector<std::shared_ptr<Index>> Catalog::take_unannounced() {
    has_unannounced_ = false;
    std::vector<std::shared_ptr<Index>> found;
    for (const std::shared_ptr<Index>& index : all()) {
        const UnbuiltFields unbuilt = index->refresh_.unbuilt();
        if (std::exchange(index->refresh_.announced, unbuilt) != unbuilt) found.push_back(index);
    }
    return found;
}

void Catalog::abandon_unconfirmed() {
    for (const std::shared_ptr<Index>& index : all()) {
        index->refresh_.abandon_unconfirmed(free_bytes());
        schedule(*index);
    }
}

Progress Catalog::step() {
    if (has_stale_filters_) update_filters();
    KEEL_DCHECK(!groups_.empty() || busy_.empty());  // invariant 1
    for (std::size_t left = busy_.size(); left > 0; --left) {
        const auto next = busy_.upper_bound(last_stepped_);
        last_stepped_ = next == busy_.end() ? *busy_.begin() : *next;
        if (!last_stepped_->backlog_.empty() && is_out_of_memory()) suspend(*last_stepped_);
        const Progress progress = last_stepped_->step(check_memory(*last_stepped_) == MemoryState::available);
        count_bytes(*last_stepped_);
        check_announced(*last_stepped_);
        if (progress == Progress::working) return progress;
        if (progress == Progress::idle) busy_.erase(last_stepped_);
    }
    return busy_.empty() ? Progress::idle : Progress::waiting;
}

}  // namespace keel::search
