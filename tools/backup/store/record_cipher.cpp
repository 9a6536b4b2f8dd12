// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/record_cipher.h"

#include <xxhash.h>

namespace keel::backup {

ObjectKey ObjectKey::derive(const encryption::Key& master, Bytes salt) {
    std::array<unsigned char, sizeof(key) + sizeof(check)> output{};
    encryption::derive_bytes(master, salt, "keel-backup 1", output);
    return {load<encryption::Key>(output.data()), load_le<std::uint64_t>(output.data() + sizeof(key))};
}

RecordCipher::RecordCipher(const std::optional<ObjectKey>& key, std::string context) : previous_(std::move(context)) {
    if (key) gcm_.emplace(key->key);
}

void RecordCipher::protect(std::string& data, bool last) {
    const Nonce nonce = next_nonce(last);
    previous_ = gcm_ ? encrypt(nonce, data) : checksum(nonce, data);
    data += previous_;
}

bool RecordCipher::unprotect(std::string& record, bool last) {
    if (record.size() < kTagBytes) return false;
    std::string tag = record.substr(record.size() - kTagBytes);
    record.resize(record.size() - kTagBytes);
    const Nonce nonce = next_nonce(last);
    const bool valid =
        gcm_ ? gcm_->decrypt(nonce, previous_, record, record.data(), tag.data()) : checksum(nonce, record) == tag;
    previous_ = std::move(tag);
    return valid;
}

RecordCipher::Nonce RecordCipher::next_nonce(bool last) {
    Nonce nonce{};
    store_le(nonce.data(), number_++);
    nonce[sizeof(number_)] = last ? 1 : 0;
    return nonce;
}

std::string RecordCipher::checksum(const Nonce& nonce, Bytes data) const {
    const std::string context = previous_ + std::string{nonce.begin(), nonce.end()};
    const auto hash = XXH3_128bits_withSeed(data.data(), data.size(), XXH3_64bits(context.data(), context.size()));
    std::string tag(kTagBytes, '\0');
    store_le(tag.data(), hash.low64);
    store_le(tag.data() + sizeof(hash.low64), hash.high64);
    return tag;
}

std::string RecordCipher::encrypt(const Nonce& nonce, std::string& data) {
    std::string tag(kTagBytes, '\0');
    gcm_->encrypt(nonce, previous_, data, data.data(), tag.data());
    return tag;
}

}  // namespace keel::backup
