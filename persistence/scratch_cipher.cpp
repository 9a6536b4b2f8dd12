// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/scratch_cipher.h"

#include <optional>

#include "protocol/base/check.h"

namespace keel {

namespace {

// Setting a key up takes longer than a small record, so each thread keeps its last one.
encryption::Cipher& cipher_of_this_thread(const encryption::Key& key) {
    thread_local encryption::Key last_key{};
    thread_local std::optional<encryption::Cipher> cipher;
    if (!cipher || last_key != key) {
        cipher.emplace(key);
        last_key = key;
    }
    return *cipher;
}

encryption::Nonce scratch_nonce(const ScratchCipher::Tag& tag) {
    encryption::Nonce nonce{};
    store_le(nonce.data(), tag.nonce);
    return nonce;
}

Bytes associated_data(const ScratchCipher::Position& position) {
    return {reinterpret_cast<const char*>(&position), sizeof(position)};
}

}  // namespace

ScratchCipher::ScratchCipher() { encryption::fill_random(key_); }

ScratchCipher::Tag ScratchCipher::encrypt(std::span<char> data, Position position) {
    KEEL_CHECK(data.size() <= kMaxBytes);
    Tag tag{.nonce = next_nonce_++, .mac = {}};
    cipher_of_this_thread(key_).encrypt(scratch_nonce(tag), associated_data(position), {data.data(), data.size()},
                                        data.data(), tag.mac.data());
    return tag;
}

bool ScratchCipher::decrypt(std::span<char> data, Position position, const Tag& tag) const {
    return cipher_of_this_thread(key_).decrypt(scratch_nonce(tag), associated_data(position),
                                               {data.data(), data.size()}, data.data(), tag.mac.data());
}

}  // namespace keel
