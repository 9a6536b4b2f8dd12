// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/row_cache.h"

#include <algorithm>

#include "conf/settings/memory.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/string/string_value.h"
#include "persistence/rdb/reader.h"
#include "persistence/rdb/value_loader.h"
#include "persistence/rdb/writer.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "server/core/invalidated_event.h"
#include "server/stores/delete_marker.h"

namespace keel::stores {

namespace {

// Through the RDB form, whose loader chooses the encoding and finds duplicates.
Result<ValueRef> hash_of_row(std::span<const Bytes> row, const Encodings& encodings) {
    rdb::Writer out{{.squeeze = false, .checksum = false}};
    out.length(row.size() / 2);
    for (const Bytes text : row) out.string(text);
    rdb::Reader in{out.bytes()};
    Result<ValueRef> hash = rdb::load_value(RdbTag::hash, in, encodings);
    if (!hash) return Error{"STOREREJECTED the row has two fields of the same name"};
    return hash;
}

bool have_same_content(const ValueRef& a, const ValueRef& b, std::uint64_t salt) {
    const auto digest = [salt](const ValueRef& value) {
        HashChain chain{salt};
        digest_value(value, chain).finish();
        return chain.value();
    };
    return a.type == b.type && digest(a) == digest(b);
}

}  // namespace

KeyState RowCache::state_of(const Key& key) const {
    const Entry* const entry = db().expected.find(db().table(), key.text, key.hash);
    if (entry == nullptr) {
        if (absent_.contains(key.text)) return KeyState::absent;
        return settings_.is_writable() && is_in_memory(Key{marker_of(key.text)}) ? KeyState::pending
                                                                                 : KeyState::missing;
    }
    if (!entry->has_deadline()) return settings_.is_writable() ? KeyState::pending : KeyState::fresh;
    if (entry->deadline() <= stale_from_now() + extra_stale_ms_)
        return entry->due(deps_.keyspace.now()) ? KeyState::missing : KeyState::stale;
    if (!is_sweeping_ || loaded_in_sweep_.contains(key.text)) [[likely]]
        return KeyState::fresh;
    return settings_.stale_s == 0 ? KeyState::missing : KeyState::stale;
}

// A stale value may be cached until the next whole second.
void RowCache::note_tracked_read(const Key& key, UnixMs pending_stale_at) {
    const UnixMs stale_ms = UnixMs{settings_.stale_s} * 1000 + extra_stale_ms_;
    const Entry* const entry = stale_ms == 0 ? nullptr : db().table().find(key.text, key.hash);
    if (entry == nullptr || (!entry->has_deadline() && !settings_.is_writable())) return;
    const UnixMs now = deps_.keyspace.now();
    const UnixMs stale_at = entry->has_deadline() ? entry->deadline() - stale_ms
                                                  : std::min(pending_stale_at, (now / 1000 + settings_.fresh_s) * 1000);
    timers_.add(key.text, stale_at > now ? stale_at : (now / 1000 + 1) * 1000);
}

// Also an expired key: what replaces or removes it here is replicated.
Entry* RowCache::find_to_change(const Key& key) const {
    return db().modify(key, db().table().find(key.text, key.hash));
}

Result<ValueRef> RowCache::value_of_row(std::span<const Bytes> row) const {
    if (settings_.holds_hashes) return hash_of_row(row, deps_.settings.encodings);
    return string::value_of(row.front());
}

Status RowCache::put(Bytes key, std::span<const Bytes> row) {
    const Key name{key};
    Entry* const existing = find_to_change(name);
    if (existing != nullptr && !existing->has_deadline()) return check_row(row);
    KEEL_TRY(const ValueRef value, value_of_row(row));
    // WATCH and client-side caches are not told of a reload that changes nothing.
    if (existing != nullptr && have_same_content(existing->value(), value, deps_.random.next()))
        deps_.effects.count(1);
    else
        deps_.effects.changed(settings_.db, key, events::kNone);
    const UnixMs deadline = deadline_of_load();
    db().put(name, existing, value, deadline);
    for (auto& words : commands_to_put(key, row, deadline)) deps_.effects.replicate_as(settings_.db, std::move(words));
    loaded_.forget(key);
    absent_.remove(key);
    if (is_sweeping_) loaded_in_sweep_.emplace(key);
    return {};
}

RowCache::Commands RowCache::commands_to_put(Bytes key, std::span<const Bytes> row, UnixMs deadline) const {
    Commands commands;
    if (!deps_.effects.heard()) return commands;
    const auto add = [&commands](std::initializer_list<Bytes> words, std::span<const Bytes> more = {}) {
        std::vector<std::string>& command = commands.emplace_back(words.begin(), words.end());
        for (const Bytes word : more) command.emplace_back(word);
    };
    const std::string at = std::to_string(deadline);
    if (settings_.holds_hashes) {
        add({"UNLINK", key});
        add({"HSET", key}, row);
        add({"PEXPIREAT", key, at});
    } else {
        add({"SET", key, row.front(), "PXAT", at});
    }
    return commands;
}

LoadedRows::RowPtr RowCache::hold(Bytes key, std::span<const Bytes> row) {
    return loaded_.add(key, row, deadline_of_load());
}

Status RowCache::check_row(std::span<const Bytes> row) const {
    KEEL_TRY(const ValueRef value, value_of_row(row));
    if (value.payload != nullptr) LazyFree::free_now(value);
    return {};
}

bool RowCache::can_lend(const Key& key) const {
    const LoadedRows::RowPtr row = loaded_.find(key.text);
    return row && row->deadline > stale_from_now() && db().table().find(key.text, key.hash) == nullptr;
}

void RowCache::lend(Bytes key) {
    const LoadedRows::RowPtr row = loaded_.find(key);
    if (!row || !can_lend(key)) return;
    const Result<ValueRef> value = value_of_row(std::vector<Bytes>(row->words.begin(), row->words.end()));
    KEEL_CHECK(value.has_value());  // put() or check_row() has accepted it
    db().put(Key{key}, nullptr, *value, row->deadline);
    if (is_sweeping_) loaded_in_sweep_.emplace(key);
    lent_.emplace(row->key, row);
}

void RowCache::keep_lent(Bytes key) {
    const auto lent = lent_.extract(key);
    if (!lent || !is_in_memory(key)) return;
    const LoadedRows::Row& row = *lent.mapped();
    for (auto& words : commands_to_put(key, std::vector<Bytes>(row.words.begin(), row.words.end()), row.deadline))
        deps_.effects.before(settings_.db, std::move(words));
}

// As after an eviction, WATCH and client-side caches could not learn of a later change of the row.
void RowCache::take_back_lent() {
    for (; !lent_.empty(); lent_.erase(lent_.begin())) {
        const Key name{lent_.begin()->first};
        const Entry* const entry = db().table().find(name.text, name.hash);
        if (entry != nullptr) db().erase(name, entry, true);
        deps_.effects.also_changed(settings_.db, deps_.effects.keep(name.text), events::kNone);
    }
}

// WATCH and client-side caches are affected only if the value is no longer fresh.
bool RowCache::make_clean(Bytes key, UnixMs stale_at) {
    const Key name{key};
    Entry* const entry = find_to_change(name);
    if (entry == nullptr) return false;
    const UnixMs now = deps_.keyspace.now();
    const UnixMs deadline =
        std::min(stale_at, now + UnixMs{settings_.fresh_s} * 1000) + UnixMs{settings_.stale_s} * 1000;
    if (stale_at > now)
        deps_.effects.count(1);
    else
        deps_.effects.changed(settings_.db, deps_.effects.keep(key), deadline > now ? events::kNone : events::kExpired);
    if (deadline <= now) {
        db().erase(name, entry, true);
        deps_.effects.replicate_as(settings_.db, {"UNLINK", key});
        return true;
    }
    db().set_deadline(name, entry, deadline);
    char digits[kIntegerChars];
    deps_.effects.replicate_as(settings_.db, {"PEXPIREAT", key, {digits, write_integer(digits, deadline)}});
    if (is_sweeping_) loaded_in_sweep_.emplace(key);
    return true;
}

void RowCache::put_absent(Bytes key) {
    drop(key);
    absent_.add(key, deps_.clock.steady_us() + std::int64_t{settings_.absent_s} * 1'000'000);
}

bool RowCache::drop(Bytes key) {
    loaded_.forget(key);
    const Key name{key};
    const Entry* const entry = db().table().find(name.text, name.hash);
    if (entry == nullptr || !entry->has_deadline() || db().is_hidden(key)) return false;
    db().erase(name, entry, true);
    deps_.effects.changed(settings_.db, key, events::kDel);
    deps_.effects.happened(settings_.db, key, kInvalidatedEvent);
    deps_.effects.replicate_as(settings_.db, {"UNLINK", key});
    return true;
}

// A client may have cached the null reply.
void RowCache::forget(Bytes key) {
    loaded_.forget(key);
    if (!absent_.contains(key)) return;
    absent_.remove(key);
    deps_.effects.also_changed(settings_.db, key, events::kNone);
}

std::size_t RowCache::max_list_bytes() const {
    constexpr std::uint64_t kMaxBytes = std::uint64_t{16} << 20;
    const std::uint64_t limit = deps_.settings.memory.max_bytes;
    return limit == 0 ? kMaxBytes : std::clamp(limit / 32, kMaxBytes / 64, kMaxBytes);
}

void RowCache::run_timers(std::int64_t now_us) {
    constexpr int kKeysPerStep = 1024;
    for (int i = 0; i < kKeysPerStep; ++i) {
        std::optional<std::string> key = absent_.take_expired(now_us, max_list_bytes());
        if (!key) key = timers_.take_due(deps_.keyspace.now(), max_list_bytes());
        if (!key) break;
        deps_.effects.also_changed(settings_.db, deps_.effects.keep(*key), events::kNone);
    }
}

void RowCache::make_all_stale() {
    sweeps_again_ = cursor_ != 0;
    forget_loaded_in_sweep();
    forget_all();
    is_sweeping_ = true;
}

void RowCache::stop_sweep() {
    is_sweeping_ = false;
    cursor_ = 0;
    forget_loaded_in_sweep();
}

void RowCache::forget_loaded_in_sweep() {
    constexpr std::size_t kMaxFreedAtOnce = 1024;
    const auto keys = std::make_shared<decltype(loaded_in_sweep_)>(std::exchange(loaded_in_sweep_, {}));
    if (keys->size() > kMaxFreedAtOnce) deps_.lazy_free.submit(1, [keys] { keys->clear(); });
}

void RowCache::warn_if_marker(Bytes name) {
    const std::optional<Bytes> key = name.starts_with(kMarkerPrefix) ? key_of_marker(name) : std::nullopt;
    if (!key || !key->starts_with(settings_.prefix) || std::exchange(has_warned_of_marker_, true)) return;
    log_warning(
        "Backing store '{}' is read-through, but has unsaved deletes, such as {}. Delete these keys, or a later switch "
        "to a write mode deletes their rows",
        settings_.name, user_data(quoted(name.substr(0, 128))));
}

void RowCache::sweep() {
    constexpr int kLinesPerStep = 32;
    std::vector<Bytes> keys;
    const auto collect = [&](const Entry* entry) {
        if (!settings_.is_writable()) warn_if_marker(entry->key());
        if (entry->key().starts_with(settings_.prefix) && !loaded_in_sweep_.contains(entry->key()))
            keys.push_back(deps_.effects.keep(entry->key()));
    };
    int lines = 0;
    do cursor_ = db().table().scan(cursor_, collect);
    while (cursor_ != 0 && ++lines < kLinesPerStep);
    for (const Bytes key : keys) make_stale(key);
    if (cursor_ != 0 || std::exchange(sweeps_again_, false)) return;
    stop_sweep();
    if (const std::uint64_t count = std::exchange(swept_keys_, 0); count != 0)
        log_notice("Backing store '{}': {} cached keys were invalidated, and are loaded again when read",
                   settings_.name, count);
}

void RowCache::make_stale(Bytes key) {
    const Key name{key};
    Entry* const entry = find_to_change(name);
    if (entry == nullptr || db().is_hidden(key)) return;
    if (entry->has_deadline()) {
        const UnixMs deadline = stale_from_now();
        if (entry->deadline() <= deadline) return;
        ++swept_keys_;
        if (settings_.stale_s == 0 && drop(key)) return;
        db().set_deadline(name, entry, deadline);
        deps_.effects.changed(settings_.db, key, events::kExpire);
        deps_.effects.replicate_as(settings_.db, {"PEXPIREAT", key, std::to_string(deadline)});
    } else if (!settings_.is_writable() && !std::exchange(has_warned_, true)) {
        log_warning(
            "The prefix of backing store '{}' has keys without a TTL, such as {}. They hide the rows of the "
            "database until you delete them",
            settings_.name, user_data(quoted(key.substr(0, 128))));
    }
}

}  // namespace keel::stores
