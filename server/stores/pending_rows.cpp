// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/pending_rows.h"

#include <fmt/core.h>

#include "datatypes/cold/store.h"
#include "datatypes/hash/hash.h"
#include "datatypes/string/string_value.h"
#include "replication/node.h"
#include "server/replication/replicator.h"
#include "server/storage/command_stream.h"
#include "server/stores/delete_marker.h"

namespace keel::stores {

namespace {

// Reading it blocks, so a batch has few of them. The tier spares pending values, but may have cooled them earlier.
constexpr std::size_t kCostOfValueOnDisk = std::size_t{128} * 1024;

void append_resp_length(std::string& out, char kind, std::size_t length) {
    (out += kind).append(std::to_string(length)).append("\r\n");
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

}  // namespace

const repl::History& PendingRows::history() const { return deps_.replicator.node().history(); }

std::uint64_t PendingRows::offset() const { return history().offset() + deps_.stream.waiting_bytes(); }

// The additions precede the command in the stream, which then keeps its own form. No allowed command sets a TTL.
void PendingRows::mark_pending(Bytes key, bool may_have_marker) {
    const Key name{key};
    cache_.note_pending(key);
    const Entry* const entry = find(name);
    if (entry == nullptr) {
        const std::string marker = marker_of(key);
        if (find(Key{marker}) != nullptr) return;
        db().put(Key{marker}, nullptr, string::value_of(""), kNoDeadline);
        deps_.effects.before(settings_.db, {"SET", marker, ""});
        return;
    }
    if (entry->has_deadline()) {
        db().set_deadline(name, db().modify(name, entry), kNoDeadline);
        deps_.effects.before(settings_.db, {"PERSIST", key});
    }
    // A clean key has a marker too if it was loaded while the store was read-through.
    if (may_have_marker) remove_marker(key);
}

bool PendingRows::remove_marker(Bytes key) {
    const std::string marker = marker_of(key);
    const Key name{marker};
    const Entry* const entry = find(name);
    if (entry == nullptr) return false;
    db().erase(name, entry);
    deps_.effects.before(settings_.db, {"UNLINK", marker});
    return true;
}

void PendingRows::mark_saved(Bytes key) {
    const SlotState slot = slots_.of(key);
    if (slot == SlotState::migrating || slot == SlotState::foreign) return discard(key);
    if (!cache_.make_fresh(key) && remove_marker(key)) cache_.put_absent(key);
}

void PendingRows::discard(Bytes key) {
    if (db().is_hidden(key)) return;
    const Key name{key};
    if (const Entry* const entry = find(name)) {
        db().erase(name, entry, true);
        deps_.effects.changed(settings_.db, deps_.effects.keep(key), events::kDel);
    } else {
        deps_.effects.changed(settings_.db, deps_.effects.keep(key), events::kNone);
    }
    remove_marker(key);
    deps_.effects.replicate_as(settings_.db, {"UNLINK", key});
}

Result<std::size_t> PendingRows::encode(Bytes key, bool is_forced, int protocol, std::string& rows) const {
    if (db().is_hidden(key) || (!is_forced && slots_.of(key) == SlotState::foreign))
        return Error{"the key's slot belongs to another shard, which may have saved a newer value"};
    const Entry* const entry = find(Key{key});
    if (entry != nullptr ? entry->has_deadline() : find(Key{marker_of(key)}) == nullptr)
        return Error{"the pending value is no longer in memory"};
    const std::size_t old_size = rows.size();
    append_resp_length(rows, '*', 2);
    append_resp_bulk(rows, key.substr(settings_.prefix.size()));
    if (entry == nullptr) {
        rows += protocol == 3 ? "_\r\n" : "$-1\r\n";
    } else if (entry->logical_type() != (settings_.holds_hashes ? Type::hash : Type::string)) {
        return Error{fmt::format("the value is not a {}", settings_.type_name())};
    } else {
        KEEL_TRY(const cold::LoadedValue value, cold::value_of(deps_.keyspace, *entry));
        append_row_value(rows, value.get());
    }
    return rows.size() - old_size + (cold::is_on_disk(entry) ? kCostOfValueOnDisk : 0);
}

std::uint64_t PendingRows::scan(std::uint64_t cursor, absl::FunctionRef<void(Bytes key)> visit) const {
    constexpr int kLinesPerStep = 128;
    if (db().size() == db().deadline_count()) return 0;
    const auto visit_entry = [&](const Entry* entry) {
        if (entry->has_deadline()) return;
        const Bytes key = key_of_marker(entry->key()).value_or(entry->key());
        if (key.starts_with(settings_.prefix) && !db().is_hidden(key)) visit(key);
    };
    int lines = 0;
    do cursor = db().table().scan(cursor, visit_entry);
    while (cursor != 0 && ++lines < kLinesPerStep);
    return cursor;
}

}  // namespace keel::stores
