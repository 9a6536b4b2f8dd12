// SPDX-License-Identifier: BSD-3-Clause
//
// The cryptographic primitives of encrypted files and backups: AES-256-GCM, HKDF-SHA256 and random bytes.
//
// Invariant: only the first use of derive_bytes() or Cipher in a process takes OpenSSL's locks. After it, all of this
// works in a forked child, whatever other threads were doing at the fork. Loading a KeyRing is such a use.
#pragma once

#include <array>
#include <memory>
#include <span>

#include "protocol/base/bytes.h"

namespace keel::encryption {

using Key = std::array<unsigned char, 32>;
using Nonce = std::array<unsigned char, 12>;
inline constexpr std::size_t kTagBytes = 16;

// From the kernel, so a parent and its child never get the same bytes.
void fill_random(std::span<unsigned char> out);

// HKDF-SHA256 (RFC 5869). `salt` is not empty.
void derive_bytes(const Key& master, Bytes salt, Bytes info, std::span<unsigned char> out);

// For one thread at a time. The caller never encrypts twice with the same key and nonce.
// `out` has the size of the input, which is at most 63 GiB, and is either the input itself or does not overlap it.
class Cipher {
  public:
    explicit Cipher(const Key& key);

    void encrypt(const Nonce& nonce, Bytes associated, Bytes plaintext, char* out, char* tag);
    // The same for a message in several pieces.
    void begin_message(const Nonce& nonce, Bytes associated);
    void encrypt_piece(Bytes plaintext, char* out);
    void end_message(char* tag);

    // Returns whether the message is authentic. If not, `out` holds bytes that must not be used.
    [[nodiscard]] bool decrypt(const Nonce& nonce, Bytes associated, Bytes ciphertext, char* out, const char* tag);

  private:
    std::unique_ptr<void, void (*)(void*)> context_;  // an EVP_CIPHER_CTX
};

}  // namespace keel::encryption
