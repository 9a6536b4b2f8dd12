// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/linked_keys.h"

#include "datatypes/timeseries/rules/links.h"

namespace keel::timeseries {

namespace {

bool is_rename(const Command& command) { return command.name().starts_with("rename"); }

bool may_follow_links(const Command& command) {
    const Group group = command.spec().group;
    return group == Group::timeseries || group == Group::scripting || is_rename(command);
}

const Series* peek_linked(const Database& db, Bytes key) {
    const Entry* const entry = db.peek(Key{key});
    const bool is_series = entry != nullptr && entry->type() == Type::timeseries;
    return is_series ? static_cast<const Series*>(entry->payload()) : nullptr;
}

void add_destination_keys(const Database& db, const Series& source, std::size_t depth, std::vector<Bytes>& keys) {
    if (depth == kMaxChainRules) return;
    for (const Rule& rule : rules_of(source)) {
        keys.emplace_back(rule.destination);
        const Series* const next = peek_linked(db, rule.destination);
        if (next != nullptr && next->source_key() == source.key()) add_destination_keys(db, *next, depth + 1, keys);
    }
}

}  // namespace

void add_linked_keys(const Command& command, const Database& db, const Entry& entry, std::vector<Bytes>& keys) {
    if (!may_follow_links(command)) return;
    const auto* const series = static_cast<const Series*>(entry.payload());
    const auto source = series->source_key();
    if (source && (is_rename(command) || peek_linked(db, *source) != nullptr)) keys.push_back(*source);
    add_destination_keys(db, *series, 0, keys);
}

std::vector<Bytes> destination_keys(const Database& db, Bytes key) {
    std::vector<Bytes> keys;
    if (const Series* const series = peek_linked(db, key)) add_destination_keys(db, *series, 0, keys);
    return keys;
}

}  // namespace keel::timeseries
