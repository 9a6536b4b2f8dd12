// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/bloom/hashing.h"

#include <bit>

namespace keel::bloom {

namespace {

// SipHash-1-3 (Aumasson and Bernstein, 2012).
class SipHash {
  public:
    SipHash(std::uint64_t k0, std::uint64_t k1)
        : v0_(k0 ^ 0x736f6d6570736575),
          v1_(k1 ^ 0x646f72616e646f6d),
          v2_(k0 ^ 0x6c7967656e657261),
          v3_(k1 ^ 0x7465646279746573) {}

    void absorb(std::uint64_t word) {
        v3_ ^= word;
        round();
        v0_ ^= word;
    }
    std::uint64_t finish() {
        v2_ ^= 0xff;
        for (int i = 0; i < 3; ++i) round();
        return v0_ ^ v1_ ^ v2_ ^ v3_;
    }

  private:
    static void mix(std::uint64_t& sum, std::uint64_t& rotated, int bits) {
        sum += rotated;
        rotated = std::rotl(rotated, bits) ^ sum;
    }
    void round() {
        mix(v0_, v1_, 13);
        mix(v2_, v3_, 16);
        v0_ = std::rotl(v0_, 32);
        mix(v0_, v3_, 21);
        mix(v2_, v1_, 17);
        v2_ = std::rotl(v2_, 32);
    }

    std::uint64_t v0_, v1_, v2_, v3_;
};

// Rust hashes a slice as its length in 8 bytes, followed by its content.
std::uint64_t hash_slice(Bytes item, const char* key) {
    SipHash hash{load_le<std::uint64_t>(key), load_le<std::uint64_t>(key + 8)};
    const std::uint64_t message_bytes = 8 + item.size();
    hash.absorb(item.size());
    for (; item.size() >= 8; item.remove_prefix(8)) hash.absorb(load_le<std::uint64_t>(item.data()));
    hash.absorb(message_bytes << 56 | load_le_tail<std::uint64_t>(item));
    return hash.finish();
}

}  // namespace

ValkeyProbes::ValkeyProbes(Bytes item, Bytes seed)
    : hashes_{hash_slice(item, seed.data()), hash_slice(item, seed.data() + kSeedBytes / 2)} {}

}  // namespace keel::bloom
