// SPDX-License-Identifier: BSD-3-Clause
//
// Protects the records of one object, in order: with AES-256-GCM, or without a key by XXH3-128 checksums.
//
//     record:  | data | tag, 16 bytes |
//
// A tag covers the data, the record's number, whether it is the last one, and the previous tag. The first tag covers
// the object's context instead of a previous tag.
#pragma once

#include <openssl/evp.h>

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "tools/backup/store/key_ring.h"

namespace keel::backup {

// What HKDF derives from a key of the key file and an object's salt.
struct ObjectKey {
    [[nodiscard]] static ObjectKey derive(const KeyRing::Key& master, Bytes salt);

    KeyRing::Key key;
    std::uint64_t check;  // stored in the object, to distinguish a wrong key from corruption
};

class RecordCipher {
  public:
    static constexpr std::size_t kTagBytes = 16;

    RecordCipher(const std::optional<ObjectKey>& key, std::string context);

    // Turns data into the next record, in place.
    void protect(std::string& data, bool last);
    // The reverse. After false, neither `record` nor this cipher is usable.
    [[nodiscard]] bool unprotect(std::string& record, bool last);

  private:
    using Nonce = std::array<unsigned char, 12>;

    [[nodiscard]] Nonce next_nonce(bool last);
    [[nodiscard]] std::string checksum(const Nonce& nonce, Bytes data) const;
    [[nodiscard]] std::string encrypt(const Nonce& nonce, std::string& data);
    [[nodiscard]] bool decrypt(const Nonce& nonce, std::string& data, std::string& tag);
    void transform(std::string& data);

    std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> gcm_{nullptr, EVP_CIPHER_CTX_free};
    std::string previous_;
    std::uint64_t number_ = 0;
};

}  // namespace keel::backup
