// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/hash.h"

#include <array>

#include "datatypes/encodings/hash_inline.h"
#include "protocol/base/random.h"

namespace keel {

namespace {

static_assert(kHashSecretBytes >= XXH3_SECRET_SIZE_MIN);

// Until a real secret is set: splitmix64 of a fixed seed, so that tests repeat.
constexpr std::array<std::uint8_t, kHashSecretBytes> fixed_secret() {
    std::array<std::uint8_t, kHashSecretBytes> out{};
    std::uint64_t state = 0x6b65656c;  // "keel"
    for (std::size_t i = 0; i < out.size(); i += 8) {
        state += 0x9e3779b97f4a7c15ULL;
        std::uint64_t z = (state ^ (state >> 30)) * 0xbf58476d1ce4e5b9ULL;
        z = (z ^ (z >> 27)) * 0x94d049bb133111ebULL;
        z ^= z >> 31;
        for (std::size_t k = 0; k < 8; ++k) out[i + k] = static_cast<std::uint8_t>(z >> (8 * k));
    }
    return out;
}

}  // namespace

alignas(64) constinit std::array<std::uint8_t, kHashSecretBytes> detail::hash_secret = fixed_secret();

void set_hash_seed(Bytes seed) noexcept {
    XXH3_generateSecret(detail::hash_secret.data(), detail::hash_secret.size(), seed.data(), seed.size());
}

void set_random_hash_secret() { fill_secret(detail::hash_secret); }

namespace {
[[gnu::noinline]] std::uint64_t hash_long(Bytes bytes) noexcept { return detail::hash_bytes_in_place(bytes); }
}  // namespace

// Split by length, so that short input does not pay for the registers that long input needs.
[[gnu::flatten]] std::uint64_t hash_bytes(Bytes bytes) noexcept {
    return bytes.size() <= 16 ? detail::hash_bytes_in_place(bytes) : hash_long(bytes);
}

}  // namespace keel
