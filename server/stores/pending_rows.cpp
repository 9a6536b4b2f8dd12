// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/pending_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>

#include "datatypes/cold/store.h"
#include "datatypes/hash/hash.h"
#include "datatypes/keyspace/keys_ahead.h"
#include "datatypes/string/string_value.h"
#include "protocol/base/number.h"
#include "replication/node.h"
#include "server/core/invalidated_event.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"
#include "server/stores/delete_marker.h"

namespace keel::stores {

namespace {

// Reading it blocks, so a batch has few of them. The tier spares pending values, but may have cooled them earlier.
constexpr std::size_t kCostOfValueOnDisk = std::size_t{128} * 1024;
// Finding a field of a small hash takes linear time. With more changed fields, a save job gets all of the hash.
constexpr std::size_t kMaxPickedFields = 4;

void append_resp_length(std::string& out, char kind, std::size_t length) {
    char line[kIntegerChars + 3] = {kind};
    std::size_t size = 1 + write_unsigned(line + 1, length);
    line[size++] = '\r';
    line[size++] = '\n';
    out.append(line, size);
}

void append_resp_bulk(std::string& out, Bytes text) {
    append_resp_length(out, '$', text.size());
    out.append(text).append("\r\n");
}

void append_row_value(std::string& out, const ValueRef& value) {
    if (value.is_integer()) return append_resp_bulk(out, std::to_string(value.integer));
    if (value.type == Type::string) return append_resp_bulk(out, value.text);
    const hash::HashView fields{value};
    append_resp_length(out, '*', 2 * fields.size());
    fields.each([&out](const auto& name, const auto& content, UnixMs /*deadline*/) {
        hash::ItemText scratch;
        append_resp_bulk(out, name.as_text(scratch));
        append_resp_bulk(out, content.as_text(scratch));
    });
}

void append_changed_fields(std::string& out, const ValueRef& value, const RowChanges& changes) {
    const hash::HashView view{value};
    const auto exists = [&view](const std::string& field) { return view.locate(field).there(); };
    append_resp_length(out, '*', 2 * static_cast<std::size_t>(std::ranges::count_if(changes.fields, exists)));
    for (const std::string& field : changes.fields) {
        const hash::Spot spot = view.locate(field);
        if (!spot.there()) continue;
        hash::ItemText scratch;
        append_resp_bulk(out, field);
        append_resp_bulk(out, view.value(spot).as_text(scratch));
    }
}

void append_row_null(std::string& out, int protocol) { out += protocol == 3 ? "_\r\n" : "$-1\r\n"; }

// Null if it cannot be read.
std::optional<std::string> marker_text(Keyspace& keyspace, const Entry* marker) {
    if (marker == nullptr || marker->logical_type() != Type::string) return std::nullopt;
    const Result<cold::LoadedValue> value = cold::value_of(keyspace, *marker);
    if (!value || value->get().is_integer()) return std::nullopt;
    return std::string{value->get().text};
}

// Only a write without the store can cause this. A hash that cannot be read fails in its save.
bool has_lost_field(Keyspace& keyspace, const Entry* entry, Bytes marker) {
    if (entry == nullptr || entry->logical_type() != Type::hash) return false;
    std::uint64_t generation = 0;
    const RowChanges changes = RowChanges::parse(marker, generation);
    if (changes.fields.empty()) return false;
    const Result<cold::LoadedValue> value = cold::value_of(keyspace, *entry);
    if (!value) return false;
    const hash::HashView view{value->get()};
    return std::ranges::any_of(changes.fields, [&](Bytes field) {
        const hash::Spot spot = view.locate(field);
        return spot.there() ? view.deadline(spot) != kNoDeadline : !changes.deleted_fields.contains(field);
    });
}

// In amortized constant time, since a marker may list very many fields. Returns false if the entry has no block.
bool append_to_block(Entry* entry, Bytes text) {
    if (entry == nullptr || !entry->is_string() || static_cast<StringForm>(entry->form()) != StringForm::heap)
        return false;
    const std::size_t size = string::length(*entry) + text.size();
    Block* const block = string::writable_block(*entry, std::bit_ceil(size));
    std::ranges::copy(text, block->data() + block->size);
    block->size = size;
    return true;
}

}  // namespace

const repl::History& PendingRows::history() const { return deps_.replicator.node().history(); }

std::uint64_t PendingRows::offset() const { return history().offset() + deps_.stream.waiting_bytes(); }

// The additions precede the command in the stream, which then keeps its own form. No allowed command sets a TTL.
KeyChange PendingRows::mark_pending(Bytes key, std::span<const Bytes> fields, bool may_have_marker) {
    const Key name{key};
    cache_.note_pending(key);
    const Entry* entry = find(name);
    KeyChange change{.is_delete = entry == nullptr, .fields = fields};
    if (entry == nullptr) {
        const std::string marker = marker_of(key);
        if (find(Key{marker}) != nullptr) return change;
        db().put(Key{marker}, nullptr, string::value_of(""), kNoDeadline);
        deps_.effects.before(settings_.db, {"SET", marker, ""});
        return change;
    }
    if (entry->has_deadline()) {
        change.stale_at = entry->deadline() - UnixMs{settings_.stale_s} * 1000;
        entry = db().set_deadline(name, db().modify(name, entry), kNoDeadline);
        deps_.effects.before(settings_.db, {"PERSIST", key});
    }
    // A clean key has a marker too if it was loaded while the store was read-through.
    if (may_have_marker) remove_marker(key);
    if (settings_.mode == StoreMode::write_behind) change.content = content_of(*entry, fields);
    return change;
}

std::optional<Bytes> PendingRows::content_of(const Entry& entry, std::span<const Bytes> fields) {
    const ValueRef value = entry.value();
    if (value.type != (settings_.holds_hashes ? Type::hash : Type::string)) return std::nullopt;
    if (!settings_.holds_hashes)
        return value.is_integer() ? Bytes{content_ = std::to_string(value.integer)} : value.text;
    const hash::HashView view{value};
    content_.clear();
    for (const Bytes field : fields) {
        const hash::Spot spot = view.locate(field);
        hash::ItemText scratch;
        const auto text = spot.there() ? std::optional{view.value(spot).as_text(scratch)} : std::nullopt;
        if (content_.size() + field.size() + text.value_or("").size() > WriteJournal::kMaxContentBytes)
            return std::nullopt;
        WriteJournal::append_field(content_, field, text);
    }
    return content_;
}

bool PendingRows::erase_marker(Bytes marker) {
    const Key name{marker};
    const Entry* const entry = find(name);
    if (entry == nullptr) return false;
    db().erase(name, entry);
    return true;
}

bool PendingRows::remove_marker(Bytes key) {
    const std::string marker = marker_of(key);
    if (!erase_marker(marker)) return false;
    deps_.effects.before(settings_.db, {"UNLINK", marker});
    return true;
}

void PendingRows::remove_change_marker(Bytes key) {
    const std::string marker = marker_of(key, kChangeMarkerPrefix);
    if (erase_marker(marker)) deps_.effects.replicate_as(settings_.db, {"UNLINK", marker});
}

void PendingRows::set_change_marker(Bytes key, Bytes text) {
    if (db().is_hidden(key)) return;
    const std::string marker = marker_of(key, kChangeMarkerPrefix);
    if (text.empty()) {
        if (erase_marker(marker)) deps_.effects.before(settings_.db, {"UNLINK", marker});
        return;
    }
    const Key name{marker};
    const Entry* const entry = find(name);
    if (entry != nullptr && !entry->has_deadline() && marker_text(deps_.keyspace, entry) == text) return;
    db().put(name, db().modify(name, entry), string::plain_text(text), kNoDeadline);
    deps_.effects.before(settings_.db, {"SET", marker, text});
}

void PendingRows::extend_change_marker(Bytes key, Bytes text) {
    const std::string marker = marker_of(key, kChangeMarkerPrefix);
    const Key name{marker};
    Entry* const entry = db().modify(name, find(name));
    if (!append_to_block(entry, text)) {
        std::optional<std::string> extended = marker_text(deps_.keyspace, entry);
        if (!extended) return set_change_marker(key, "");
        db().put(name, entry, string::plain_text(extended->append(text)), kNoDeadline);
    }
    deps_.effects.before(settings_.db, {"APPEND", marker, text});
}

void PendingRows::prefetch(std::span<const Bytes> keys) const {
    KeysAhead<kMaxPrefetchedKeys> ahead;
    for (std::size_t i = 0; i < keys.size(); ++i) ahead.add(i, db().table(), Key{keys[i]}.hash);
    ahead.fetch(keys.size(), [](std::size_t /*index*/, const Entry* /*entry*/) {});
}

void PendingRows::mark_saved(Bytes key, UnixMs stale_at) {
    const SlotState slot = slots_.of(key);
    if (slot == SlotState::migrating || slot == SlotState::foreign) return discard(key);
    if (!cache_.make_clean(key, stale_at) && remove_marker(key)) cache_.put_absent(key);
    if (settings_.holds_hashes) remove_change_marker(key);
}

void PendingRows::discard(Bytes key) {
    if (db().is_hidden(key)) return;
    const Key name{key};
    const Entry* const entry = find(name);
    const bool has_value = entry != nullptr;
    const Bytes kept = deps_.effects.keep(key);
    if (has_value) db().erase(name, entry, true);
    deps_.effects.changed(settings_.db, kept, has_value ? events::kDel : events::kNone);
    // No consumer reads the feed of another shard's slot.
    if (has_value || slots_.of(key) != SlotState::foreign)
        deps_.effects.happened(settings_.db, kept, kInvalidatedEvent);
    remove_marker(key);
    deps_.effects.replicate_as(settings_.db, {"UNLINK", key});
    if (settings_.holds_hashes) remove_change_marker(key);
}

Result<std::size_t> PendingRows::encode(const PendingWrites::Key& pending, Format format, std::string& rows) const {
    const Bytes key = pending.name;
    if (db().is_hidden(key) || (!pending.write->is_forced && slots_.of(key) == SlotState::foreign))
        return Error{"the key's slot belongs to another shard, which may have saved a newer value"};
    const Entry* const entry = find(Key{key});
    if (entry != nullptr ? entry->has_deadline() : find(Key{marker_of(key)}) == nullptr)
        return Error{"the pending value is no longer in memory"};
    const std::size_t old_size = rows.size();
    const bool is_partial =
        format.has_changes && entry != nullptr && pending.hash && pending.hash->changes.kind != RowChanges::Kind::whole;
    append_resp_length(rows, '*', is_partial ? 4 : 2);
    append_resp_bulk(rows, key.substr(settings_.prefix.size()));
    if (entry == nullptr) {
        append_row_null(rows, format.protocol);
    } else if (entry->logical_type() != (settings_.holds_hashes ? Type::hash : Type::string)) {
        return Error{fmt::format("the value is not a {}", settings_.type_name())};
    } else if (is_partial && entry->value().type == Type::hash &&
               pending.hash->changes.fields.size() <= kMaxPickedFields) {
        append_changed_fields(rows, entry->value(), pending.hash->changes);
    } else {
        KEEL_TRY(const cold::LoadedValue value, cold::value_of(deps_.keyspace, *entry));
        append_row_value(rows, value.get());
    }
    if (is_partial) {
        const RowChanges& changes = pending.hash->changes;
        append_resp_length(rows, '*', changes.fields.size());
        for (const std::string& field : changes.fields) append_resp_bulk(rows, field);
        append_resp_length(rows, ':', changes.kind == RowChanges::Kind::insert ? 1 : 0);
    }
    return rows.size() - old_size + (cold::is_on_disk(entry) ? kCostOfValueOnDisk : 0);
}

std::size_t PendingRows::encode(const WriteJournal::Step& step, Format format, std::string& rows) const {
    const std::size_t old_size = rows.size();
    const bool is_partial = settings_.holds_hashes && !step.is_delete;
    append_resp_length(rows, '*', is_partial ? 4 : 2);
    append_resp_bulk(rows, Bytes{step.write->keys.front().name}.substr(settings_.prefix.size()));
    if (!is_partial) {
        step.is_delete ? append_row_null(rows, format.protocol) : append_resp_bulk(rows, step.text);
        return rows.size() - old_size;
    }
    const auto has_value = [](const auto& field) { return field.second.has_value(); };
    append_resp_length(rows, '*', 2 * static_cast<std::size_t>(std::ranges::count_if(step.fields, has_value)));
    for (const auto& [field, value] : step.fields) {
        if (!value) continue;
        append_resp_bulk(rows, field);
        append_resp_bulk(rows, *value);
    }
    append_resp_length(rows, '*', step.fields.size());
    for (const auto& [field, value] : step.fields) append_resp_bulk(rows, field);
    append_resp_length(rows, ':', step.is_created ? 1 : 0);
    return rows.size() - old_size;
}

bool PendingRows::inspect(Bytes key, Visitor visit) const {
    const Entry* const entry = find(Key{key});
    if (entry != nullptr ? entry->has_deadline() : find(Key{marker_of(key)}) == nullptr) return false;
    const std::string marker = marker_text(deps_.keyspace, find(Key{marker_of(key, kChangeMarkerPrefix)})).value_or("");
    visit({key, entry == nullptr, marker, has_lost_field(deps_.keyspace, entry, marker)});
    return true;
}

// Other change markers are left by a release that does not know them, or by a change of the mode.
std::uint64_t PendingRows::scan(std::uint64_t cursor, Visitor visit) {
    constexpr int kLinesPerStep = 128;
    if (db().size() == db().deadline_count()) return 0;
    std::vector<std::string> orphans;
    const auto visit_entry = [&](const Entry* entry) {
        if (entry->has_deadline()) return;
        const Bytes key = key_of_marker(entry->key()).value_or(entry->key());
        if (!key.starts_with(settings_.prefix) || db().is_hidden(key)) return;
        const bool is_change_marker = key != entry->key() && entry->key().starts_with(kChangeMarkerPrefix);
        if ((settings_.holds_hashes || is_change_marker) && inspect(key, visit)) return;
        if (is_change_marker)
            orphans.emplace_back(key);
        else
            visit({key});
    };
    int lines = 0;
    do cursor = db().table().scan(cursor, visit_entry);
    while (cursor != 0 && ++lines < kLinesPerStep);
    for (const std::string& key : orphans) remove_change_marker(key);
    return cursor;
}

}  // namespace keel::stores
