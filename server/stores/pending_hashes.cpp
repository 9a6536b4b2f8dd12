// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/pending_hashes.h"

#include <algorithm>
#include <utility>

namespace keel::stores {

namespace {

using ChangeKind = RowChanges::Kind;

bool has_changed_field(const PendingHash* hash, Bytes field) {
    return hash != nullptr && (hash->changes.fields.contains(field) || has_changed_field(hash->earlier, field));
}

RowChanges merged_changes(const PendingHash& last) {
    if (last.earlier == nullptr) return last.changes;
    RowChanges changes = merged_changes(*last.earlier);
    changes.merge(last.changes);
    return changes;
}

std::string stray_marker(std::uint64_t generation) { return RowChanges{}.text(generation) + "stray"; }

}  // namespace

// Its age is unknown, so it keeps epoch 0.
void PendingHashes::adopt(PendingWrites::Key& key, const FoundKey& found) const {
    key.hash = std::make_unique<PendingHash>(PendingHash{.is_deleted = found.is_delete});
    if (!found.is_delete) key.hash->changes = RowChanges::parse(found.marker, key.hash->found_generation);
    key.hash->is_stray = found.has_lost_field || found.marker == stray_marker(key.hash->found_generation);
    if (generation_ != 0) verify(*key.hash, true);
}

void PendingHashes::start(std::uint64_t generation, bool has_markers) {
    cursor_ = 0;
    lacks_markers_ = std::exchange(generation_, generation) != 0;
    if (lacks_markers_) return;
    for (const PendingWrites::Write& write : writes_.all()) {
        if (!verify(*write.keys.front().hash, has_markers)) lacks_markers_ = true;
    }
}

void PendingHashes::stop() {
    generation_ = cursor_ = 0;
    marked_offset_.reset();
    lacks_markers_ = false;
}

// With another generation, a release without change markers may have written the key since its marker was made.
bool PendingHashes::verify(PendingHash& hash, bool has_markers) const {
    if (hash.is_deleted || hash.found_generation == generation_) return true;
    hash.changes = {};
    hash.is_stray = has_markers;
    return false;
}

void PendingHashes::mark_some() {
    constexpr int kLinesPerStep = 128;
    const auto mark = [this](const PendingWrites::Key* key) {
        const PendingHash& hash = *key->hash;
        if (hash.is_deleted) return;
        host_.set_change_marker(key->name,
                                hash.is_stray ? stray_marker(generation_) : merged_changes(hash).text(generation_));
    };
    for (int line = 0; line < kLinesPerStep && lacks_markers_; ++line) {
        cursor_ = writes_.scan(cursor_, mark);
        lacks_markers_ = cursor_ != 0;
    }
}

bool PendingHashes::on_write(PendingWrites::Key& key, const KeyChange& change) {
    const bool is_first = !key.hash;
    if (is_first) {
        key.hash = std::make_unique<PendingHash>(
            PendingHash{.changes = {change.stale_at ? ChangeKind::update : ChangeKind::insert},
                        .stale_at = change.stale_at.value_or(0),
                        .epoch = epoch_,
                        .is_deleted = !change.stale_at});
    }
    PendingHash& hash = *key.hash;
    const bool is_created = std::exchange(hash.is_deleted, change.is_delete) && !change.is_delete;
    if (change.is_delete) {
        hash.changes = {};
        host_.set_change_marker(key.name, "");
        return false;
    }
    if (is_created) {  // it has no loaded field
        hash.stale_at = host_.now_ms() + UnixMs{settings_.fresh_s} * 1000;
        hash.epoch = epoch_;
        if (!is_first) host_.set_change_marker(key.name, RowChanges{}.text(generation_));  // after a delete
    }
    if (hash.changes.kind == ChangeKind::whole) return is_created;
    std::string added;
    for (const Bytes field : change.fields) {
        const bool is_first_deletion = change.deletes_fields && hash.changes.deleted_fields.emplace(field).second;
        if (hash.changes.fields.contains(field) && !is_first_deletion) continue;
        if (!is_first && is_first_deletion) added += RowChanges::kDeletionMark;
        if (!is_first && (is_first_deletion || !has_changed_field(hash.earlier, field))) append_counted(added, field);
        hash.changes.fields.emplace(field);
    }
    if (is_first) host_.set_change_marker(key.name, hash.changes.text(generation_));
    if (!added.empty()) host_.extend_change_marker(key.name, added);
    return is_created;
}

void PendingHashes::pass_to_successor(const PendingWrites::Key& saved) {
    PendingHash& last = *writes_.find_key(saved.name)->hash;
    PendingHash* next = &last;
    while (next->earlier != saved.hash.get()) next = next->earlier;
    next->earlier = nullptr;
    if (saved.hash->changes.kind != ChangeKind::update && !saved.hash->is_deleted) last.epoch = 0;
    host_.set_change_marker(saved.name, last.is_deleted ? "" : merged_changes(last).text(generation_));
}

UnixMs PendingHashes::stale_at(const PendingHash& hash) const {
    return hash.epoch == epoch_ ? hash.stale_at : std::min(hash.stale_at, host_.now_ms());
}

// An inserted or replaced row may have columns that the hash lacks: defaults, and the results of triggers.
UnixMs PendingHashes::stale_at_after_save(const PendingHash& hash) const {
    return hash.changes.kind == ChangeKind::update ? stale_at(hash) : std::min(hash.stale_at, host_.now_ms());
}

}  // namespace keel::stores
