// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/prefetcher.h"

#include "datatypes/encodings/hash.h"
#include "datatypes/encodings/prefetch.h"
#include "datatypes/keyspace/key_deadlines.h"
#include "datatypes/string/string_value.h"

namespace keel {

namespace {
constexpr std::size_t kManyDeadlines = 16'384;  // a smaller expiry index stays in the processor's cache
constexpr std::size_t kShortEntryBytes = 128;

bool is_in_large_expiry_index(const Entry& entry, const Database& db) {
    return entry.has_deadline() && db.deadline_count() >= kManyDeadlines;
}

bool is_short_string(const Entry& entry) {
    return entry.is_integer() || (entry.has_inline_text() && entry.size() <= kShortEntryBytes);
}

// For a packed value that is read whole: the hardware prefetcher starts only after some misses.
void prefetch_behind(const void* value) {
    constexpr std::size_t kLine = 64;
    constexpr std::size_t kLines = 8;
    for (std::size_t i = 1; i < kLines; ++i) prefetch(value, i * kLine);
}
}  // namespace

// The first entry stands for the others: reading all of them here would wait for all of them.
void Prefetcher::fetch(std::size_t count, bool has_collections, const Database& db) {
    keys_.fetch(count, [this](std::size_t i, Entry* entry) { calls_[i]->entry = entry; });
    const Entry* const sample = calls_[0]->entry;
    if (has_collections || (sample != nullptr && (!is_short_string(*sample) || is_in_large_expiry_index(*sample, db))))
        fetch_values(count, db);
    if (on_fetch) [[unlikely]]
        on_fetch({calls_.data(), count});
}

// An entry may be that of another key, of any type, or of another database. That only wastes a prefetch.
[[gnu::noinline]] void Prefetcher::fetch_values(std::size_t count, const Database& db) {
    struct Member {
        const table::TableCore* table;
        std::uint64_t hash;
    };
    std::array<Member, kMaxCalls> wanted;  // NOLINT(cppcoreguidelines-pro-type-member-init): filled below
    std::size_t members = 0;
    for (const Call* call : std::span{calls_.data(), count}) {
        const Entry* const entry = call->entry;
        if (entry == nullptr) continue;
        if (entry->is_string()) {
            if (call->command->reads_string()) string::prefetch_text(*entry);
            if (call->command->may_change_ttl() && is_in_large_expiry_index(*entry, db))
                db.deadlines().prefetch_leaf(entry);
            continue;
        }
        const void* const payload = entry->payload();
        prefetch(payload);
        const bool is_hash = entry->type() == Type::hash;
        if (call->first_key_at + 1 == call->words.size()) {
            if (is_hash) prefetch_behind(payload);
            continue;
        }
        if (!call->command->names_members()) continue;
        const auto member_table = type_ops(entry->type()).member_table;
        const table::TableCore* const table = member_table != nullptr ? member_table(entry->form(), payload) : nullptr;
        if (table == nullptr) continue;
        wanted[members++] = {table, hash_bytes(is_hash ? call->words[call->first_key_at + 1] : call->words.back())};
    }
    for (std::size_t i = 0; i < members; ++i) members_[i] = {*wanted[i].table, wanted[i].hash};
    for (std::size_t i = 0; i < members; ++i) members_[i].prefetch_lines();
    for (std::size_t i = 0; i < members; ++i) prefetch(members_[i].candidate());
}

}  // namespace keel
