// SPDX-License-Identifier: BSD-3-Clause
//
// Protects the records of one object, in order: with AES-256-GCM, or without a key by XXH3-128 checksums.
//
//     record:  | data | tag, 16 bytes |
//
// A tag covers the data, the record's number, whether it is the last one, and the previous tag. The first tag covers
// the object's context instead of a previous tag.
#pragma once

#include <optional>
#include <string>

#include "persistence/encryption/cipher.h"

namespace keel::backup {

// What HKDF derives from a key of the key file and an object's salt.
struct ObjectKey {
    [[nodiscard]] static ObjectKey derive(const encryption::Key& master, Bytes salt);

    encryption::Key key;
    std::uint64_t check;  // stored in the object, to distinguish a wrong key from corruption
};

class RecordCipher {
  public:
    static constexpr std::size_t kTagBytes = encryption::kTagBytes;

    RecordCipher(const std::optional<ObjectKey>& key, std::string context);

    // Turns data into the next record, in place.
    void protect(std::string& data, bool last);
    // The reverse. After false, neither `record` nor this cipher is usable.
    [[nodiscard]] bool unprotect(std::string& record, bool last);

  private:
    using Nonce = encryption::Nonce;

    [[nodiscard]] Nonce next_nonce(bool last);
    [[nodiscard]] std::string checksum(const Nonce& nonce, Bytes data) const;
    [[nodiscard]] std::string encrypt(const Nonce& nonce, std::string& data);

    std::optional<encryption::Cipher> gcm_;
    std::string previous_;
    std::uint64_t number_ = 0;
};

}  // namespace keel::backup
