// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/query_view.h"

#include <algorithm>

#include "datatypes/keyspace/point_in_time_scan.h"
#include "datatypes/timeseries/access.h"
#include "datatypes/timeseries/rules/links.h"

namespace keel::timeseries {

namespace {

// What a copy adds: everything except the sample buffers. The last of them counts, because a writer has to duplicate it.
std::size_t unshared_bytes(const Series& copy) {
    std::size_t bytes = copy.memory();
    for (const auto& [first_time, chunk] : copy.samples.chunks()) {
        if (&chunk.last() != copy.samples.last()) bytes -= Chunk::buffer_memory(chunk.buffer_bytes());
    }
    return bytes;
}

}  // namespace

QueryView::QueryView(Keyspace& keyspace, Database& db, const QueryOptions& options)
    : options_(options),
      view_state_(keyspace.views),
      views_(db.read_views()),
      index_(db.key_index() ? std::static_pointer_cast<LabelIndex>(db.key_index()) : std::make_shared<LabelIndex>()) {
    if (keyspace.due_keys != DueKeys::show) expired_until_ = keyspace.now();
    if (keyspace.hidden_slots() != nullptr) hidden_slots_ = std::make_unique<SlotFilter>(*keyspace.hidden_slots());
    index_->attach(*this);
}

QueryView::~QueryView() {
    index_->detach(*this);
    for (const auto& [id, change] : changes_) view_state_.retained_bytes -= change.retained_bytes;
}

Steps QueryView::release() {
    index_->detach(*this);
    StepMeter meter;
    while (!copied_keys_.empty()) {
        copied_keys_.erase(copied_keys_.begin());
        if (meter.add(0)) co_await kEndOfStep;
    }
    while (!changes_.empty()) {
        const Change& change = changes_.begin()->second;
        const std::size_t bytes = change.copy ? change.copy->memory() : 0;
        view_state_.retained_bytes -= change.retained_bytes;
        changes_.erase(changes_.begin());
        if (meter.add(bytes)) co_await kEndOfStep;
    }
}

// ---- Reading

const Series& QueryView::series(SeriesId id) const {
    const auto found = changes_.find(id);
    if (found == changes_.end()) return *static_cast<const Series*>(id);
    KEEL_CHECK(found->second.copy != nullptr);
    return *found->second.copy;
}

std::optional<Sample> QueryView::latest_sample(SeriesId id) const {
    if (!options_.latest) return std::nullopt;
    const auto open = open_bucket(series(id), [this](Bytes key) { return find(key); });
    return open && extends(series(id), *open) ? open : std::nullopt;
}

bool QueryView::selects(const Series& series) const {
    return !changes_.contains(&series) && options_.filter.matches(series) && was_visible(current_entry(series.key()));
}

const Entry* QueryView::current_entry(Bytes key) const {
    return PointInTimeScan::table_of(*views_).find(key, hash_key(key));
}

bool QueryView::was_visible(const Entry* entry) const {
    if (entry == nullptr || (expired_until_ && entry->due(*expired_until_))) return false;
    return hidden_slots_ == nullptr || !(*hidden_slots_)[slot_of(entry->key())];
}

// Also null for a changed series that the query does not depend on.
const Series* QueryView::find(Bytes key) const {
    if (const auto found = copied_keys_.find(key); found != copied_keys_.end()) return &series(found->second);
    const Entry* const entry = current_entry(key);
    if (!was_visible(entry) || entry->type() != Series::kType || changes_.contains(entry->payload())) return nullptr;
    return static_cast<const Series*>(entry->payload());
}

// ---- Changes

void QueryView::before_change(const Series& series) {
    if (!changes_.contains(&series)) record_change(series, current_entry(series.key()));
}

// The copy becomes the only owner of the samples. If they still counted against maxmemory, evicting a series would
// free nothing, and eviction would continue with all others.
void QueryView::before_removal(const Entry& entry) {
    const auto* const removed = static_cast<const Series*>(entry.payload());
    if (!changes_.contains(removed)) record_change(*removed, &entry);
    Change& change = changes_[removed];
    if (change.copy != nullptr) retain(change, change.copy->memory());
}

void QueryView::retain(Change& change, std::size_t bytes) {
    view_state_.retained_bytes -= std::exchange(change.retained_bytes, bytes);
    view_state_.retained_bytes += bytes;
}

void QueryView::after_addition(const Series& series) { changes_.try_emplace(&series); }

void QueryView::record_change(const Series& series, const Entry* entry) {
    constexpr int kMaxLookups = 64;
    int lookups_left = kMaxLookups;
    const bool is_match = is_queried(series);
    const bool is_needed = is_match || (options_.latest && feeds_queried(series, lookups_left));
    Change& change = changes_[&series];
    if (!is_needed) return;
    change.copy = std::make_unique<Series>(series);
    retain(change, unshared_bytes(*change.copy));
    if (!was_visible(entry)) return;
    if (options_.latest) copied_keys_.emplace(change.copy->key(), &series);
    if (is_match) changed_matches_.push_back(&series);
}

bool QueryView::is_queried(const Series& series) const {
    if (options_.named.empty()) return options_.filter.matches(series);
    return std::ranges::find(options_.named, &series) != options_.named.end();
}

// Whether its rules lead to a series of the query. True if that takes too long to find out.
bool QueryView::feeds_queried(const Series& series, int& lookups_left) const {
    return std::ranges::any_of(rules_of(series), [&](const Rule& rule) {
        if (--lookups_left < 0 || copied_keys_.contains(Bytes{rule.destination})) return true;
        const Series* const destination = find(rule.destination);
        return destination != nullptr && (is_queried(*destination) || feeds_queried(*destination, lookups_left));
    });
}

}  // namespace keel::timeseries
