// SPDX-License-Identifier: BSD-3-Clause
#include "server/debug/digest.h"

#include <fmt/core.h>
#include <openssl/sha.h>

#include "datatypes/cold/store.h"

namespace keel {

namespace {

// OpenSSL 3's SHA1() looks up the algorithm and allocates on every call, which costs more than hashing a short input.
// A digest makes seven calls for each string key, and blocks the event loop meanwhile.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
void compute_sha1(const void* data, std::size_t size, std::uint8_t* out) {
    SHA_CTX context;
    SHA1_Init(&context);
    SHA1_Update(&context, data, size);
    SHA1_Final(out, &context);
}
#pragma GCC diagnostic pop

}  // namespace

void Digest::blend(Bytes bytes) {
    State hash;
    compute_sha1(bytes.data(), bytes.size(), hash.data());
    for (std::size_t i = 0; i < state_.size(); ++i) state_[i] = static_cast<std::uint8_t>(state_[i] ^ hash[i]);
}

void Digest::add(Bytes bytes) { blend(bytes); }

void Digest::mix(Bytes bytes) {
    blend(bytes);
    const State before = state_;
    compute_sha1(before.data(), before.size(), state_.data());
}

void Digest::mix(std::uint32_t number) {
    const char big_endian[] = {static_cast<char>(number >> 24), static_cast<char>(number >> 16),
                               static_cast<char>(number >> 8), static_cast<char>(number)};
    mix(Bytes{big_endian, sizeof(big_endian)});
}

void Digest::unordered(std::initializer_list<Bytes> pieces) {
    if (pieces.size() == 1) return add(*pieces.begin());
    Digest member;
    for (const Bytes piece : pieces) member.mix(piece);
    add(member.bytes());
}

void Digest::add_value(const Keyspace& keyspace, const Entry& entry) {
    const Result<cold::LoadedValue> loaded = cold::value_of(keyspace, entry);
    if (!loaded) return mix(loaded.error().text());
    const ValueRef& value = loaded->get();
    mix(static_cast<std::uint32_t>(value.type));
    type_ops(value.type).digest(value, *this);
    if (entry.has_deadline()) add("!!expire!!");
}

std::string Digest::hex() const {
    std::string out;
    for (const std::uint8_t byte : state_) out += fmt::format("{:02x}", byte);
    return out;
}

Digest digest_of(const Keyspace& keyspace) {
    Digest all;
    for (int i = 0; i < keyspace.count(); ++i) {
        const Database& db = keyspace.db(i);
        if (db.size() == 0) continue;
        all.mix(static_cast<std::uint32_t>(i));
        db.each(KeyScope::stored, [&](const Entry& entry) {
            if (db.due(entry)) return;
            Digest key;
            key.mix(entry.key());
            key.add_value(keyspace, entry);
            all.add(key.bytes());
        });
    }
    for (const DatasetPart* const part : keyspace.parts.all()) {
        part->digest([&all](const PartField& field, Bytes /*name*/, Bytes content) {
            if (field.kind != FieldKind::function) all.add(content);  // Redis leaves them out
        });
    }
    return all;
}

}  // namespace keel
