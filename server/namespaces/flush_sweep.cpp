// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/flush_sweep.h"

#include "datatypes/keyspace/database_namespaces.h"
#include "datatypes/keyspace/slot.h"

namespace keel {

namespace {

constexpr std::size_t kSweptKeysPerStep = 64;

}  // namespace

FlushSweep::~FlushSweep() {
    if (is_observing_) keyspace_.remove_observer(*this);
}

void FlushSweep::observe() {
    if (!std::exchange(is_observing_, true)) keyspace_.add_observer(*this, {.db = &db_});
}

void FlushSweep::after_change(const Database& /*db*/, const Key& key, const Entry* now, ChangeCause /*cause*/) {
    if (now == nullptr)
        written_.erase(key.text);
    else if (!keeps_key_(key.text) && written_.emplace(key.text).second)
        ++new_writes_;
}

void FlushSweep::on_reset(const Database& /*db*/) {
    cursor_.reset();
    written_.clear();
}

// ---- Finding the keys

// This ends the scan without visiting the remaining keys that are kept.
bool FlushSweep::has_only_kept_keys() const {
    std::uint64_t kept = 0;
    for (const Namespace* const space : db_.namespaces()->named()) {
        if (space->settings().survives_flush) kept += space->keys();  // too few while they are being counted
    }
    return kept == db_.size();
}

FlushSweep::Progress FlushSweep::step(bool lazily) {
    KEEL_DCHECK(is_observing_);  // invariant 1
    const std::size_t count = kSweptKeysPerStep + std::exchange(new_writes_, 0);
    const bool has_advanced = cursor_ ? scan_some(lazily, true) : delete_written(count, lazily, true);
    propagate();
    if (!has_advanced) return Progress::waiting;
    return cursor_ || !written_.empty() ? Progress::working : Progress::done;
}

void FlushSweep::finish(bool lazily) {
    // A replica can apply UNLINK again, because no such key exists after this command.
    if (last_deleted_) add_to_unlink(*last_deleted_);
    while (cursor_) scan_some(lazily, false);
    delete_written(written_.size(), lazily, false);
    propagate();
}

bool FlushSweep::scan_some(bool lazily, bool may_wait) {
    std::uint64_t cursor = cursor_.value_or(0);
    bool has_more = !has_only_kept_keys();
    for (std::size_t work = 0; has_more && work < kSweptKeysPerStep; ++work) {
        found_.clear();
        const std::uint64_t next = db_.table().scan(cursor, [&](const Entry* entry) {
            ++work;
            if (is_flushed(entry->key())) found_.push_back(entry);
        });
        for (const Entry* const entry : found_) {
            const Key key{entry->key()};
            if (may_wait && !db_.prepare_write(key)) {
                cursor_ = cursor;
                return false;
            }
            delete_key(key, entry, lazily);
        }
        cursor = next;
        has_more = next != 0;
    }
    cursor_ = has_more ? std::optional{cursor} : std::nullopt;
    return true;
}

bool FlushSweep::delete_written(std::size_t count, bool lazily, bool may_wait) {
    for (; count != 0 && !written_.empty(); --count) {
        const Key key{*written_.begin()};
        const Entry* const entry = db_.table().find(key.text, key.hash);
        if (entry != nullptr && is_flushed(key.text)) {
            if (may_wait && !db_.prepare_write(key)) return false;
            delete_key(key, entry, lazily);
        }
        written_.erase(written_.begin());
    }
    return true;
}

// ---- Deleting them

void FlushSweep::delete_key(const Key& key, const Entry* entry, bool lazily) {
    const Bytes name = effects_.keep(key.text);
    db_.erase(Key{name, key.hash}, entry, lazily);
    effects_.changed(db_.index(), name, events::kNone);
    add_to_unlink(name);
}

// In cluster mode each command has one slot, as replicas and slot migrations require.
void FlushSweep::add_to_unlink(Bytes key) {
    constexpr std::size_t kKeysPerCommand = 256;
    if (!effects_.heard()) return;
    if (unlink_.size() > kKeysPerCommand ||
        (!unlink_.empty() && keys_have_slots() && slot_of(unlink_.back()) != slot_of(key)))
        effects_.replicate_as(db_.index(), std::exchange(unlink_, {}));
    if (unlink_.empty()) unlink_.emplace_back("UNLINK");
    unlink_.emplace_back(key);
}

void FlushSweep::propagate() {
    if (unlink_.empty()) return;
    last_deleted_ = unlink_.back();
    effects_.replicate_as(db_.index(), std::exchange(unlink_, {}));
}

}  // namespace keel
