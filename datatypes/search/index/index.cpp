// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/index.h"

#include <fmt/core.h>
#include <xxhash.h>

#include "datatypes/cold/store.h"
#include "datatypes/keyspace/pool_room.h"
#include "datatypes/search/index/catalog.h"
#include "datatypes/search/index/overlay.h"
#include "datatypes/search/index/reader.h"
#include "datatypes/search/text/word_form.h"
#include "protocol/base/check.h"
#include "protocol/base/memory_use.h"
#include "protocol/base/words.h"

namespace keel::search {

namespace {

// In the unit of Contents::compare(): some hundred microseconds.
constexpr std::size_t kMaxInlineWork = 12 * 1024;
// If queries have waited for so many steps, writes are no longer deferred. Otherwise they could starve the queries.
constexpr std::size_t kMaxAwaitedSteps = 20'000;
// The same if large documents arrive faster than they are indexed, and a query has recently waited.
constexpr std::size_t kMaxPostponedJobs = 8;
constexpr UnixMs kRecentQueryMs = 1000;
// Beyond it, each write also does a step of the backlog.
constexpr std::size_t kLongBacklog = 1024;
constexpr std::size_t kMaxIndexLoads = 32;
constexpr std::size_t kBacklogBytesPerKey = 64;

// With the structures of an index that has no documents. The constants were measured with jemalloc.
std::size_t definition_bytes_of(const Definition& definition) {
    constexpr std::size_t kIndexBytes = 9750;
    constexpr std::size_t kFieldBytes = 750;
    constexpr std::size_t kTagFieldBytes = 1000;
    constexpr std::size_t kVectorFieldBytes = 500;
    std::size_t bytes = kIndexBytes;
    for (const Field& field : definition.fields) {
        bytes += kFieldBytes + (field.type == FieldType::vector ? kVectorFieldBytes : 0);
        if (field.type == FieldType::tag || (field.type == FieldType::text && field.is_sortable))
            bytes += kTagFieldBytes;
    }
    for (const std::string& argument : definition.to_arguments()) bytes += 2 * string_allocation_size(argument);
    return bytes;
}

std::size_t value_bytes_of(const Entry* entry) { return entry == nullptr ? 0 : estimated_bytes(entry->value()); }

constexpr std::size_t kMaxFailedKeyBytes = 1024;  // as FT.INFO shows it

// Each index copies the name, and one write can reach hundreds of them.
bool has_room_for_name(Bytes key) {
    constexpr std::size_t kMaxUncheckedBytes = std::size_t{64} << 10;
    return key.size() <= kMaxUncheckedBytes || 4 * key.size() <= allocatable_bytes();
}

Error too_large_to_index(Bytes key) {
    return Error{fmt::format("OOM The document {} has too many values to be indexed within 'memory-limit'",
                             keel::quoted(key.substr(0, 128)))};
}

// What the changed values of a record add if all are new, like the ids in a log.
std::size_t max_growth_of(const Definition& definition, const Record& record, std::size_t max_synonym_groups) {
    constexpr std::size_t kBytesPerNumber = 40;
    // Each occurrence of a word is also posted for each of its synonym groups.
    const std::size_t bytes_per_text_byte = std::max<std::size_t>(8, max_synonym_groups);
    std::size_t bytes = 0;
    for (std::size_t id = 0; id < record.fields.size(); ++id) {
        const FieldType type = definition.fields[id].type;
        if (type == FieldType::text ? record.has_text_changed : type == FieldType::tag && record.fields[id].has_changed)
            bytes += bytes_per_text_byte * record.fields[id].bytes();
        if (type == FieldType::vector) bytes += 2 * record.fields[id].bytes();  // a job copies even an unchanged one
        if (type != FieldType::vector && record.fields[id].has_changed)
            bytes += kBytesPerNumber * record.fields[id].numbers.size();
    }
    return bytes;
}

// Nothing stops a job, so what the running ones may still add is not free.
bool has_room_to_grow(std::size_t bytes, std::size_t promised_bytes) {
    // The same write can reach hundreds of indexes, so most of the allowance ends with the reserve.
    const std::uint64_t free = std::max<std::uint64_t>(allocatable_with_reserve(), promised_bytes) - promised_bytes;
    return bytes <= std::max(free, free != 0 ? 2 * PoolRoom::kMinRequestBytes : PoolRoom::kMinRequestBytes / 16);
}

void recall_all(const std::vector<Reader*>& readers) {
    for (const Reader* const reader : readers) reader->recall();
}

std::vector<std::string> disjoint_prefixes(std::vector<std::string> all) {
    std::ranges::sort(all);
    std::vector<std::string> kept;
    for (std::string& prefix : all) {
        if (kept.empty() || !prefix.starts_with(kept.back())) kept.push_back(std::move(prefix));
    }
    return kept;
}

[[maybe_unused]] bool survives_a_snapshot(const Definition& definition) {
    const std::vector<std::string> arguments = definition.to_arguments();
    const Result<DefinitionRequest> parsed = parse_create(std::vector<Bytes>{arguments.begin(), arguments.end()});
    return parsed && parsed->definition.fields.size() == definition.fields.size() &&
           parsed->definition.to_arguments() == arguments;
}

}  // namespace

Index::Index(Keyspace& keyspace, const Database& db, LazyFree& lazy_free, Definition definition)
    : last_used_ms(keyspace.now()),
      keyspace_(keyspace),
      db_(db),
      lazy_free_(lazy_free),
      schema_(std::make_shared<const Schema>(std::move(definition))),
      prefixes_(disjoint_prefixes(schema_->definition().prefixes)),
      definition_bytes_(definition_bytes_of(schema_->definition())),
      contents_(std::make_unique<Contents>(schema_, synonyms_, lazy_free)) {
    KEEL_DCHECK(survives_a_snapshot(schema_->definition()));  // invariants 1 and 2 of Definition
}

Index::~Index() { retire(lazy_free_, std::move(contents_)); }

std::unique_ptr<Index> Index::make_sibling() const {
    auto sibling = std::make_unique<Index>(keyspace_, db_, lazy_free_, definition());
    sibling->schema_ = schema_;
    sibling->max_synonym_groups_ = max_synonym_groups_;
    sibling->contents_ = std::make_unique<Contents>(schema_, synonyms_, lazy_free_);
    return sibling;
}

// ---- State

bool Index::covers(const Entry& entry) const {
    if (entry.logical_type() != (definition().is_json ? Type::json : Type::hash)) return false;
    const auto after = std::upper_bound(prefixes_.begin(), prefixes_.end(), entry.key());
    return after != prefixes_.begin() && entry.key().starts_with(after[-1]);
}

const Entry* Index::find_entry(Bytes key) const {
    const Entry* const entry = db_.table().find(key, hash_key(key));
    return entry != nullptr && covers(*entry) ? entry : nullptr;
}

double Index::scanned_share() const {
    if (refresh_.is_abandoned() && !(is_scanning() && refresh_.adds_keys())) return 0;
    return is_scanning() ? std::min(0.99, static_cast<double>(scanned_keys_) / static_cast<double>(db_.size() + 1)) : 1;
}

std::size_t Index::pending_vectors() const {
    std::size_t count = 0;
    for (const FieldId id : contents_->vector_fields()) count += contents_->field(id).vectors->pending_count();
    return count;
}

std::size_t Index::memory() const {
    const std::size_t rebuilt_bytes = rebuilt_ == nullptr ? 0 : rebuilt_->contents_->memory();
    return definition_bytes_ + synonym_bytes_ + contents_->memory() + rebuilt_bytes +
           backlog_.size() * kBacklogBytesPerKey;
}

// A short word or tag that no other document has takes about 64 bytes.
std::size_t Index::max_backlog_growth() const {
    constexpr std::size_t kMaxBytesPerValueByte = 16;
    const std::size_t bytes =
        kMaxBytesPerValueByte * (backlog_value_bytes_ + (job_ != nullptr ? job_->value_bytes : 0));
    if (postponed_documents_ == 0) return bytes;
    const std::size_t document_bytes = contents_->memory() / std::max<std::size_t>(contents_->size(), 1);
    return bytes +
           static_cast<std::size_t>((1 - scanned_share()) * static_cast<double>(postponed_documents_ * document_bytes));
}

std::size_t Index::garbage_bytes() const {
    const std::size_t removals = std::min({deferred_removals_, pending_keys(), contents_->size()});
    const std::size_t unused = contents_->unused_bytes();
    std::size_t bytes = unused + backlog_.size() * kBacklogBytesPerKey;
    if (rebuilt_ != nullptr) bytes += rebuilt_->contents_->memory();
    if (removals != 0) bytes += (std::max(contents_->memory(), unused) - unused) / contents_->size() * removals;
    for (const FieldId id : contents_->vector_fields()) bytes += contents_->field(id).vectors->garbage_bytes();
    return bytes;
}

bool Index::is_removing() const { return (job_ != nullptr && !job_->record.is_live) || !postponed_removals_.empty(); }

bool Index::has_work() const {
    if (has_expired_fields_ || refresh_.can_resume()) return true;
    return is_scanning() || pending_keys() != 0 || contents_->can_shrink() || rebuilt_ != nullptr || needs_rebuild() ||
           std::ranges::any_of(contents_->vector_fields(), [this](FieldId id) {
               const VectorIndex& vectors = *contents_->field(id).vectors;
               return vectors.pending_count() + vectors.dead_count() != 0 || !vectors.can_traverse() ||
                      contents_->field(id).replacement != nullptr;
           });
}

bool Index::is_current() const {
    if (is_scanning() && (!refresh_.owns_scan() || refresh_.holds_queries())) return false;
    if (refresh_.can_resume()) return false;
    return pending_keys() == 0 && unreadable_.empty() && !contents_->has_expired(keyspace_.now()) &&
           keyspace_.now() >= expired_until_;
}

// ---- The definition

void Index::start_scan() {
    refresh_.reset();
    rewind_scan();
}

void Index::rewind_scan() {
    scan_cursor_ = db_.size() == 0 ? std::nullopt : std::optional<std::uint64_t>{0};
    scanned_keys_ = 0;
    queued_scan_keys_.clear();
    rebuilt_.reset();
    if (refresh_.adds_keys()) {
        may_rebuild_ = true;
        has_only_new_keys_ = false;
    }
    is_scan_replayed_ = keyspace_.due_keys == DueKeys::show;
    is_build_postponed_ = is_build_postponed_ && scan_cursor_;
}

void Index::postpone_build(bool frees_contents) {
    if (!readers_.empty()) return;
    is_build_postponed_ = true;
    start_scan();
    is_scan_replayed_ = true;
    if (!frees_contents) return;
    job_.reset();
    loading_.clear();
    backlog_.clear();
    postponed_removals_.clear();
    unreadable_.clear();
    changing_skipped_keys_.clear();
    backlog_value_bytes_ = deferred_removals_ = 0;
    failures_ = {};
    retire(lazy_free_, std::exchange(contents_, std::make_unique<Contents>(schema_, synonyms_, lazy_free_)));
}

void Index::interrupt_readers() {
    for (Reader* const reader : readers_) reader->interrupt();
    KEEL_CHECK(!is_frozen());  // invariant 2: the caller is about to change the contents
}

void Index::finish_job() {
    KEEL_DCHECK(!is_frozen());  // invariant 2
    recall_all(readers_);
    if (job_ != nullptr) std::exchange(job_, nullptr)->steps.finish();
}

std::uint64_t Index::digest() const {
    if (digest_) return *digest_;
    const auto chain = [](std::uint64_t seed, Bytes text) {
        return XXH3_64bits_withSeed(text.data(), text.size(), seed);
    };
    std::uint64_t sum = 0;
    for (const std::string& argument : definition().to_arguments()) sum = chain(sum, argument);
    for (const auto& [word, groups] : synonyms_) {
        for (const std::string& group : groups) sum += chain(chain(0, word), group);
    }
    return digest_.emplace(sum);
}

void Index::extend(Definition definition, bool scans) {
    KEEL_DCHECK(survives_a_snapshot(definition));  // invariants 1 and 2 of Definition
    digest_.reset();
    interrupt_readers();
    finish_job();
    const auto first_added = static_cast<FieldId>(schema_->definition().fields.size());
    const unsigned text_field_bits = schema_->text_field_bits();
    schema_ = std::make_shared<const Schema>(std::move(definition));
    definition_bytes_ = definition_bytes_of(schema_->definition());
    contents_->extend(schema_);
    rebuilt_.reset();
    may_rebuild_ = contents_->keys().size() == 0;
    if (schema_->text_field_bits() != text_field_bits)
        start_scan();
    else if (scans)
        refresh_.add_fields(first_added);
}

void Index::add_synonyms(Bytes group, std::span<const Bytes> words, bool scans) {
    digest_.reset();
    interrupt_readers();
    std::string scratch;
    for (const Bytes word : words) {
        std::vector<std::string>& groups = synonyms_[std::string{fold_word(word, definition().word_rules(), scratch)}];
        if (std::ranges::find(groups, group) != groups.end()) continue;
        if (groups.empty()) synonym_bytes_ += map_node_size<Synonyms>() + string_allocation_size(word);
        synonym_bytes_ -= vector_allocation_size(groups);
        groups.emplace_back(group);
        max_synonym_groups_ = std::max(max_synonym_groups_, groups.size());
        synonym_bytes_ += vector_allocation_size(groups) + string_allocation_size(group);
    }
    contents_->invalidate_text();
    rebuilt_.reset();
    may_rebuild_ = contents_->keys().size() == 0;
    if (scans) refresh_.add_synonyms(group);
}

void Index::drop() {
    recall_all(readers_);
    is_dropped_ = true;
    overlay_.reset();
    rebuilt_.reset();
    loading_.clear();
    job_.reset();
}

// ---- Changes of keys

void Index::before_change(const Entry& entry) {
    const bool may_be_skipped = has_only_new_keys_ && !was_db_empty_;
    if ((readers_.empty() && !may_be_skipped) || !covers(entry)) return;
    if (const std::optional<DocId> doc = contents_->keys().find(entry.key())) {
        for (Reader* const reader : readers_) reader->before_change(*doc, &entry);
    } else if (may_be_skipped && !backlog_.contains(entry.key())) {
        changing_skipped_keys_.insert(hash_key(entry.key()));
    }
}

void Index::after_change(Bytes key, const Entry* entry, Urgency urgency) {
    if (entry != nullptr && !covers(*entry)) entry = nullptr;
    // A scan that has not begun will read each key again, and without readers nothing needs the change before that.
    if (is_build_postponed_ && (!contents_->keys().find(key) || (entry != nullptr && readers_.empty()))) {
        if (entry == nullptr) return;
        postponed_documents_ = std::min(postponed_documents_ + 1, db_.size());
        last_used_ms = keyspace_.now();
        return;
    }
    if (entry != nullptr && !has_room_for_name(key) && !contents_->keys().find(key)) {
        failures_ = {failures_.count + 1, std::string{key.substr(0, kMaxFailedKeyBytes)},
                     "The name of the key does not fit in 'memory-limit'"};
        return;
    }
    if (overlay_ != nullptr && is_frozen()) overlay_->note_change(key);
    if (rebuilt_ != nullptr) notify_rebuild(key, entry, urgency);
    // A reported key may be unchanged, so it does not count as new.
    if (!changing_skipped_keys_.empty() && changing_skipped_keys_.erase(hash_key(key)) != 0 && entry != nullptr)
        has_only_new_keys_ = false;
    if (entry == nullptr && !contents_->keys().find(key)) {
        remove_from_backlog(key);
        return;
    }
    if (entry != nullptr) last_used_ms = keyspace_.now();
    // Invariant 5. A job replaces the time of expiry of its key.
    if (entry != nullptr && urgency != Urgency::now && contents_->awaits_expiry(key, keyspace_.now()) &&
        (job_ == nullptr || contents_->keys().name(job_->doc) != key)) {
        has_expired_fields_ = true;
        return;
    }
    const bool is_outrun = postponed_jobs_ > kMaxPostponedJobs && keyspace_.now() - awaited_ms_ < kRecentQueryMs;
    if (awaited_steps_ > kMaxAwaitedSteps || (is_outrun && urgency == Urgency::now_if_small)) urgency = Urgency::now;
    if (is_frozen() || urgency == Urgency::later || (urgency != Urgency::now && entry != nullptr && entry->is_cold())) {
        defer(key, value_bytes_of(entry));
        if (entry == nullptr) ++deferred_removals_;
        return;
    }
    if (!backlog_.empty()) remove_from_backlog(key);
    apply(key, entry, urgency);
    if (backlog_.size() > kLongBacklog && job_ == nullptr && loading_.empty()) apply_from_backlog();
}

void Index::defer(Bytes key, std::size_t value_bytes) {
    std::size_t& counted = backlog_.try_emplace(std::string{key}).first->second;
    backlog_value_bytes_ += std::max(counted, value_bytes) - counted;
    counted = std::max(counted, value_bytes);
}

void Index::remove_from_backlog(Bytes key) {
    const auto found = backlog_.find(key);
    if (found == backlog_.end()) return;
    backlog_value_bytes_ -= found->second;
    backlog_.erase(found);
    postponed_removals_.erase(key);
}

void Index::postpone_job(Bytes key, const Entry* entry) {
    ++postponed_jobs_;
    if (entry == nullptr) postponed_removals_.emplace(key);
    defer(key, value_bytes_of(entry));
}

// Sets record_ from the value of a key that has not expired. Fails if the record does not fit in memory.
Status Index::extract(const Entry& entry, const ValueRef& value) {
    // A number in a JSON array takes one byte, but about a hundred while it is indexed, and every field may select it.
    constexpr std::size_t kMaxUncheckedBytes = std::size_t{16} * 1024;
    Document document{value, keyspace_.now()};
    if (document.is_json() && estimated_bytes(value) * definition().fields.size() > kMaxUncheckedBytes)
        document.limit_memory();
    Status valid = schema_->extract(entry.key(), document, record_);
    if (document.has_lacked_memory()) {
        record_ = {};
        return too_large_to_index(entry.key());
    }
    if (valid) valid = contents_->parse_shapes(entry.key(), record_);
    if (!valid) {
        failures_ = {failures_.count + 1, std::string{entry.key().substr(0, kMaxFailedKeyBytes)},
                     std::string{valid.error().text()}};
        record_.clear(definition().fields.size());
    }
    refresh_.remove_abandoned_values(record_);
    record_.valid_until = earlier_expiry(document.valid_until(), record_.is_live ? entry.deadline() : kNoDeadline);
    expired_until_ = std::max(expired_until_, document.valid_from());
    return {};
}

void Index::apply(Bytes key, const Entry* entry, Urgency urgency) {
    KEEL_DCHECK(!is_frozen());  // invariant 2
    recall_all(readers_);
    if (urgency == Urgency::now && job_ != nullptr && contents_->keys().name(job_->doc) == key) finish_job();
    DocId doc = contents_->keys().find(key).value_or(kNoDoc);
    if (job_ != nullptr && job_->doc == doc) return postpone_job(key, entry);
    if (doc != kNoDoc) contents_->prefetch(doc);
    const bool is_live = entry != nullptr && !entry->due(keyspace_.now());
    const Result<cold::LoadedValue> value =
        is_live ? cold::value_of(keyspace_, *entry) : cold::LoadedValue::view_of({});
    record_.clear(definition().fields.size());
    if (const Status read = !value    ? Status{value.error()}
                            : is_live ? extract(*entry, value->get())
                                      : Status{};
        !read) {
        unreadable_.emplace(key);
        read_status_ = read;
        return;
    }
    if (!is_live && entry != nullptr) expired_until_ = std::max(expired_until_, entry->deadline());
    if (doc == kNoDoc && !record_.is_live && record_.valid_until == kNoDeadline) return;

    const bool is_large = contents_->compare(doc, record_) > kMaxInlineWork;
    const bool is_sliced = is_large && urgency != Urgency::now;
    if (is_sliced && job_ != nullptr) return postpone_job(key, entry);
    const std::size_t growth =
        is_large || max_synonym_groups_ > 1 ? max_growth_of(definition(), record_, max_synonym_groups_) : 0;
    if (growth != 0 && !has_room_to_grow(growth, keyspace_.search->promised_bytes())) {
        record_ = {};
        unreadable_.emplace(key);
        read_status_ = too_large_to_index(key);
        return;
    }
    if (doc == kNoDoc) {
        doc = contents_->add_key(key);
    } else {
        for (Reader* const reader : readers_) reader->before_apply(doc, entry, record_);
    }
    if (rebuilt_ != nullptr) offer_to_rebuild(doc, entry, urgency);
    if (!is_sliced) return contents_->apply(doc, record_).finish();
    KEEL_DCHECK(job_ == nullptr);  // invariant 1: no document stays half applied
    job_ = std::make_unique<Job>(Job{doc, std::exchange(record_, {}), value_bytes_of(entry), growth});
    for (FieldValues& values : job_->record.fields) values.detach();
    job_->steps = contents_->apply(doc, job_->record);
}

// ---- Catching up

void Index::apply_from_backlog() {
    std::string key = postponed_removals_.empty() ? backlog_.begin()->first : *postponed_removals_.begin();
    remove_from_backlog(key);
    const Entry* const entry = find_entry(key);
    if (entry != nullptr && is_build_postponed_ && readers_.empty()) return;  // as in after_change()
    if (std::shared_ptr<const KeyLoad> load = start_load(keyspace_, entry))
        loading_.push_back({std::move(key), std::move(load)});
    else
        apply(key, entry, Urgency::now_if_small);
}

void Index::scan_some() {
    constexpr int kMaxBuckets = 16;
    constexpr std::size_t kLargeValueBytes = 4096;
    is_build_postponed_ = false;
    // A query waits for the backlog, so a scan beside queries adds one key at a time, as it does with large values.
    const bool is_beside_queries = refresh_.owns_scan() && !refresh_.holds_queries();
    for (int i = 0; i < kMaxBuckets && scan_cursor_ && backlog_.empty() && queued_scan_keys_.empty(); ++i) {
        scan_cursor_ = db_.scan(KeyScope::stored, *scan_cursor_, [&](const Entry& entry) {
            ++scanned_keys_;
            if (!covers(entry) || (!refresh_.adds_keys() && !contents_->keys().find(entry.key()))) return;
            if (!is_beside_queries && value_bytes_of(&entry) < kLargeValueBytes)
                defer(entry.key());
            else
                queued_scan_keys_.emplace_back(entry.key());
        });
        if (scan_cursor_ == 0U) scan_cursor_.reset();
    }
    if (!scan_cursor_) postponed_documents_ = 0;
    if (queued_scan_keys_.empty()) return;
    defer(queued_scan_keys_.back());
    queued_scan_keys_.pop_back();
}

Progress Index::advance(bool may_scan, bool blocks) {
    if (refresh_.can_resume()) refresh_.resume();
    has_expired_fields_ = awaits_room() || (has_expired_fields_ && contents_->has_expired(keyspace_.now()));
    if (has_expired_fields_ && pending_keys() == 0 && !is_frozen() && !awaits_room())
        defer(contents_->keys().name(contents_->take_expired()));
    if (!is_scanning() && pending_keys() == 0) return has_expired_fields_ ? Progress::waiting : Progress::idle;
    if (is_frozen()) {
        if (may_scan) refresh_.note_frozen();
        return Progress::waiting;
    }
    const bool may_load = loading_.size() < kMaxIndexLoads && (loading_.empty() || has_room_to_load(keyspace_));
    if (job_ != nullptr) {
        recall_all(readers_);
        if (!job_->steps.step()) job_.reset();
    } else if (!loading_.empty() && (blocks || loading_.front().load->is_done)) {
        apply(loading_.front().key, find_entry(loading_.front().key), Urgency::now_if_small);
        loading_.pop_front();
    } else if (may_load && !backlog_.empty()) {
        apply_from_backlog();
    } else if (may_load && may_scan && is_scanning()) {
        scan_some();
    } else {
        return Progress::waiting;
    }
    refresh_.note_step();
    if (pending_keys() == 0) awaited_steps_ = deferred_removals_ = postponed_jobs_ = 0;
    return Progress::working;
}

Result<Progress> Index::catch_up(bool may_scan, bool blocks) {
    awaited_ms_ = keyspace_.now();
    if (!may_scan) refresh_.note_waiting_query();
    if (blocks) interrupt_readers();
    if (is_frozen()) return Progress::waiting;
    if (keyspace_.now() < expired_until_) {  // the clock was set back, so expired keys may be live again
        expired_until_ = 0;
        start_scan();
    }
    if (pending_keys() == 0 && !unreadable_.empty()) {
        const std::string key = std::move(unreadable_.extract(unreadable_.begin()).value());
        apply(key, find_entry(key), Urgency::now_if_small);
        if (unreadable_.contains(key)) return read_status_.error();
    }
    if (backlog_.empty() && contents_->has_expired(keyspace_.now()) && !awaits_room())
        defer(contents_->keys().name(contents_->take_expired()));
    if (pending_keys() != 0) ++awaited_steps_;
    return advance(may_scan, blocks);
}

// ---- Background work

bool Index::maintain_vectors() {
    const bool may_renumber = !is_frozen() && link_hold_.use_count() == 1;
    return std::ranges::any_of(contents_->vector_fields(), [&](FieldId id) {
        VectorIndex& vectors = *contents_->field(id).vectors;
        VectorIndex* const next = contents_->field(id).replacement.get();
        if (is_scanning() && !vectors.can_traverse()) return false;  // the saved links still wait for their keys
        const auto maintain = [&] { return (may_renumber && vectors.remove_dead()) || vectors.link_step(); };
        if (next == nullptr) return maintain();
        if (!is_scanning() && job_ == nullptr && may_renumber && next->pending_count() <= vectors.pending_count()) {
            contents_->finish_replacement(id);
            return true;
        }
        // Linking the old graph is wasted, but without it a long rebuild would make queries scan ever more vectors.
        const bool has_maintained = 2 * vectors.pending_count() <= next->pending_count() && maintain();
        return next->remove_dead() || next->link_step() || has_maintained;
    });
}

Progress Index::step(bool may_scan) {
    if (!is_frozen()) overlay_.reset();
    if (overlay_ != nullptr && Overlay::of(*this) != nullptr &&
        overlay_->catch_up().value_or(Progress::idle) == Progress::working)
        return Progress::working;
    if (contents_->can_shrink() && readers_.empty()) {
        rebuilt_.reset();
        may_rebuild_ = true;
        retire(lazy_free_, std::exchange(contents_, std::make_unique<Contents>(schema_, synonyms_, lazy_free_)));
    }
    if (advance(refresh_.may_scan(may_scan), false) == Progress::working) return Progress::working;
    if (rebuilt_ == nullptr && needs_rebuild()) start_rebuild();
    const bool has_rebuilt = rebuilt_ != nullptr && continue_rebuild();
    if (maintain_vectors() || has_rebuilt) return Progress::working;
    return has_work() ? Progress::waiting : Progress::idle;
}

// ---- Snapshots

std::string Index::save_links(FieldId field, LinkCursor& cursor) const {
    const VectorIndex* const vectors = contents_->field(field).vectors.get();
    return vectors == nullptr ? std::string{} : vectors->save_links(cursor);
}

void Index::load_links(FieldId field, Bytes chunk) {
    if (field >= definition().fields.size() || !contents_->field(field).vectors || contents_->keys().end() != 0) return;
    if (contents_->field(field).vectors->can_traverse() && SavedLinks::has_float_codes(chunk))
        contents_->use_float_codes(field);
    contents_->field(field).vectors->load_links(chunk);
}

}  // namespace keel::search
