// SPDX-License-Identifier: BSD-3-Clause
//
// The receiver of the digests of keys.
#pragma once

#include <cstdint>

#include "protocol/base/bytes.h"

namespace keel {

// In a digest, a spelling dictionary is named like a search index, with this suffix.
inline constexpr Bytes kDictionarySuffix = " (dictionary)";

struct KeyDigest {
    int db;
    Bytes name;
    std::uint64_t name_hash;     // of the salt, the database and the name
    std::uint64_t digest;        // of those, the expiry time and the value
    bool is_unreadable = false;  // the tier could not read the value; the digest then differs on each server
};

class KeyDigestSink {
  public:
    // False skips the key without reading its value.
    [[nodiscard]] virtual bool selects(std::uint64_t name_hash) const = 0;
    virtual void add(const KeyDigest& key) = 0;

  protected:
    ~KeyDigestSink() = default;
};

}  // namespace keel
