// SPDX-License-Identifier: BSD-3-Clause
//
// AES-256-GCM for scratch files (scratch_policy.h), with a random key that never leaves memory. It is thread-safe, and
// takes no lock that a forked child could inherit.
//
// Invariants:
//   1. The nonce counts the calls of encrypt(). So no truncation, failed write or reuse of space repeats one.
//   2. After a fork, both processes may decrypt, but only the one that writes the file encrypts.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <span>

#include "persistence/encryption/cipher.h"

namespace keel {

class ScratchCipher {
  public:
    static constexpr std::uint64_t kMaxBytes = (std::uint64_t{1} << 36) - 32;  // the limit of GCM

    // Not secret. It is stored with the ciphertext, or kept in memory.
    struct Tag {
        std::uint64_t nonce;
        std::array<char, encryption::kTagBytes> mac;
    };
    // Authenticated with the data, so that it is valid nowhere else.
    struct Position {
        std::uint64_t offset;
        std::uint64_t generation = 0;  // if the offset is written more than once
    };

    ScratchCipher();

    // Both work in place. After false, `data` is garbage.
    [[nodiscard]] Tag encrypt(std::span<char> data, Position position);
    [[nodiscard]] bool decrypt(std::span<char> data, Position position, const Tag& tag) const;

  private:
    encryption::Key key_{};
    std::atomic<std::uint64_t> next_nonce_ = 0;
};

}  // namespace keel
