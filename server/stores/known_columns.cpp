// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/known_columns.h"

#include <fmt/core.h>

#include <algorithm>

#include "datatypes/cold/store.h"
#include "datatypes/hash/hash.h"
#include "protocol/base/words.h"
#include "server/stores/store.h"

namespace keel::stores {

void KnownColumns::report(std::uint64_t connector, std::span<const Bytes> names) {
    reported_[connector] = std::set<std::string>(names.begin(), names.end());
    update();
}

void KnownColumns::withdraw(std::uint64_t connector) {
    if (reported_.erase(connector) != 0) update();
}

void KnownColumns::update() {
    if (reported_.empty() || !store_.writes || !store_.settings.holds_hashes) return;
    allows_any_ = std::ranges::any_of(reported_, [](const auto& report) { return report.second.empty(); });
    std::set<std::string> common = reported_.begin()->second;
    for (const auto& report : reported_)
        std::erase_if(common, [&report](const std::string& name) { return !report.second.contains(name); });

    const bool is_first = !known_;
    Epochs& known = known_ ? *known_ : known_.emplace();
    std::erase_if(known, [&common](const auto& column) { return !common.contains(column.first); });
    if (known.size() < common.size() && !is_first && !store_.deps.role.is_replica) store_.invalidate_all();
    for (const std::string& name : common) known.try_emplace(name, store_.writes->writer.hashes().epoch());
}

Status KnownColumns::check(Bytes key, Bytes field) const {
    constexpr std::size_t kMaxShownBytes = 100;
    if (!known_ || allows_any_) return {};
    const auto column = known_->find(field);
    if (column == known_->end()) {
        return Error{fmt::format(
            "STOREREJECTED the store has no column for the field {}. After a schema change, try again in a second",
            quoted(field.substr(0, kMaxShownBytes)))};
    }
    if (!may_lack_column(key, field, column->second)) return {};
    return store_.writes->writer.wait_error(
        fmt::format("must save the key before it can load the field {}", quoted(field.substr(0, kMaxShownBytes))));
}

// A pending hash is used despite an invalidation while it cannot be saved.
bool KnownColumns::may_lack_column(Bytes key, Bytes field, std::uint64_t since_epoch) const {
    const PendingWrites::Key* const pending = store_.writes->writer.pending().find_key(key);
    if (pending == nullptr || !pending->hash || pending->hash->epoch >= since_epoch) return false;
    for (const PendingHash* write = pending->hash.get(); write != nullptr; write = write->earlier) {
        if (write->changes.kind != RowChanges::Kind::update || write->changes.fields.contains(field)) return false;
    }
    const Entry* const entry = store_.deps.keyspace.db(store_.settings.db).peek(Key{key});
    if (entry == nullptr || entry->logical_type() != Type::hash) return false;
    const Result<cold::LoadedValue> value = cold::value_of(store_.deps.keyspace, *entry);
    return !value || !hash::HashView{value->get()}.locate(field).there();
}

}  // namespace keel::stores
