// SPDX-License-Identifier: BSD-3-Clause
//
// The keys of encryption-key-file or --key-file. The first key encrypts, and all of them decrypt.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "persistence/encryption/cipher.h"
#include "protocol/base/result.h"

namespace keel::encryption {

// Names a key in file headers, INFO and messages. It is derived from the key, and is not secret.
using KeyId = std::uint64_t;

// 16 hexadecimal digits.
[[nodiscard]] std::string key_id_text(KeyId id);

class KeyRing {
  public:
    // A file without a key is an error. An error never quotes the file's contents.
    [[nodiscard]] static Result<KeyRing> load(const std::string& path);

    // Appends the key, unless the ring has it.
    void add(const Key& key);

    [[nodiscard]] bool empty() const { return keys_.empty(); }
    [[nodiscard]] const std::vector<Key>& keys() const { return keys_; }
    // In the order of keys().
    [[nodiscard]] const std::vector<KeyId>& ids() const { return ids_; }
    // Null if the ring lacks it.
    [[nodiscard]] const Key* find(KeyId id) const;

  private:
    std::vector<Key> keys_;
    std::vector<KeyId> ids_;
};

}  // namespace keel::encryption
