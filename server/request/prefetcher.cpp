// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/prefetcher.h"

#include "datatypes/encodings/hash.h"
#include "datatypes/encodings/prefetch.h"

namespace keel {

void Prefetcher::prefetch_keys() {
    fetched_entry_ = nullptr;
    keys_ahead_.fetch();
}

namespace {
// For a packed value that is read whole: the hardware prefetcher starts only after some misses.
void prefetch_behind(const void* value) {
    constexpr std::size_t kLine = 64;
    constexpr std::size_t kLines = 8;
    for (std::size_t i = 1; i < kLines; ++i) prefetch(static_cast<const char*>(value) + i * kLine);
}
}  // namespace

const Entry* Prefetcher::entry_ahead(const Call& call, const Session& session) {
    if (fetched_entry_ == nullptr || fetched_value_ != call.first_key_hash) {
        const Bytes key = call.words[call.first_key_at];
        fetched_entry_ = keyspace_.db(session.db_index).table().find(key, call.first_key_hash);
        fetched_value_ = call.first_key_hash;
        if (fetched_entry_ != nullptr && fetched_entry_->type() != Type::string) prefetch(fetched_entry_->payload());
    }
    return fetched_entry_;
}

bool Prefetcher::prefetch_value(Call& call, const Session& session) {
    if (call.first_key_at == 0) return false;
    const Group group = call.command->spec().group;
    if (group == Group::string || group == Group::generic) return false;  // the value is usually in the entry
    const Entry* entry = entry_ahead(call, session);
    if (entry == nullptr || entry->type() == Type::string) return false;
    const std::size_t member_at = group == Group::hash ? call.first_key_at + 1 : call.words.size() - 1;
    if (group == Group::hash && member_at == call.words.size()) prefetch_behind(entry->payload());
    if (type_ops(entry->type()).prefetch == nullptr || member_at <= call.first_key_at) return false;
    if (member_at >= call.words.size()) return false;
    call.ahead = entry;
    call.member_hash = hash_bytes(call.words[member_at]);
    return true;
}

void Prefetcher::prefetch_member(const Call& call, int stage) {
    if (call.ahead != nullptr) type_ops(call.ahead->type()).prefetch(call.ahead->value(), call.member_hash, stage);
}

}  // namespace keel
