// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/label_index.h"

#include <bit>

#include "datatypes/encodings/hash.h"
#include "datatypes/encodings/relocate.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/timeseries/query/hooks.h"

namespace keel::timeseries {

namespace {

LabelIndex& label_index_of(const Database& db) { return static_cast<LabelIndex&>(*db.key_index()); }

}  // namespace

std::uint64_t label_hash(Bytes name, Bytes value) { return std::rotl(hash_bytes(name), 1) ^ hash_bytes(value); }

void LabelIndex::add(Entry& entry) {
    Series& series = *static_cast<Series*>(entry.payload());
    series.set_key(entry.key());
    add_postings(series);
}

void LabelIndex::remove(const Entry& entry) {
    for (Observer* const observer : observers_) observer->before_removal(entry);
    remove_postings(*static_cast<const Series*>(entry.payload()));
}

// An estimate: the nodes of a B-tree are about three quarters full.
std::size_t LabelIndex::memory_bytes() const { return sizeof(*this) + postings_.size() * sizeof(Posting) * 4 / 3; }

// A running query knows each series by its address.
void LabelIndex::relocate_payload(Entry& entry) {
    auto* series = static_cast<Series*>(entry.payload());
    if (!observers_.empty() || series->labels().size() > Series::kMaxRelocatedLabels || !is_sparse(series)) return;
    remove_postings(*series);
    relocate_object(series);
    entry.set_payload(entry.form(), series);
    add_postings(*series);
}

// A query keeps no iterator across steps, since writes change the postings too.
bool LabelIndex::compact() {
    const auto next = reinsert_run(postings_, postings_.lower_bound(next_compacted_));
    next_compacted_ = next == postings_.end() ? Posting{} : *next;
    return next != postings_.end();
}

void LabelIndex::add_postings(const Series& series) {
    for (const auto& label : series.labels()) postings_.insert({label_hash(label.name, label.value), &series});
    for (Observer* const observer : observers_) observer->after_addition(series);
}

void LabelIndex::remove_postings(const Series& series) {
    for (const auto& label : series.labels()) postings_.erase({label_hash(label.name, label.value), &series});
}

void LabelIndex::notify_change(const Series& series) {
    for (Observer* const observer : observers_) observer->before_change(series);
}

std::shared_ptr<KeyIndex> make_label_index() { return std::make_shared<LabelIndex>(); }

void before_modify(const Database& db, const Series& series) { label_index_of(db).notify_change(series); }

void before_relabel(const Database& db, const Series& series) {
    before_modify(db, series);
    label_index_of(db).remove_postings(series);
}

void after_relabel(const Database& db, const Series& series) { label_index_of(db).add_postings(series); }

}  // namespace keel::timeseries
