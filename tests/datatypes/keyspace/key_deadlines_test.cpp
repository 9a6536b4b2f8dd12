// SPDX-License-Identifier: BSD-3-Clause
//
// The index of held keys.
#include "datatypes/keyspace/key_deadlines.h"

#include <catch2/catch.hpp>
#include <vector>

namespace {

struct HeldKey {
    using Item = HeldKey;
    static keel::UnixMs deadline(const HeldKey* key) { return key->expiry_ms; }

    keel::UnixMs expiry_ms;
};

}  // namespace

TEST_CASE("key deadlines: held keys stay in order, and can be replaced, erased and released") {
    const keel::UnixMs keys_per_ms = GENERATE(1, 1000);
    std::vector<HeldKey> keys(1000);
    keel::KeyDeadlines<HeldKey> index;
    for (HeldKey& key : keys) {
        key.expiry_ms = 5000 + (&key - keys.data()) / keys_per_ms;
        index.insert(&key);
    }
    CHECK(index.first_held() == nullptr);
    for (std::size_t i = 0; i < keys.size(); i += 2) index.hold(&keys[i]);
    CHECK(index.size() == 1000);
    CHECK(index.first_held()->expiry_ms == 5000);

    std::vector<HeldKey> moved = keys;
    for (std::size_t i = 0; i < keys.size(); ++i) index.replace(&keys[i], &moved[i]);
    for (std::size_t i = 0; i < 998; ++i) index.erase(&moved[i]);
    CHECK(index.first_held() == &moved[998]);
    CHECK(index.front() == &moved[999]);

    index.erase(&moved[999]);
    CHECK(index.any() == &moved[998]);
    index.release_held();
    CHECK(index.first_held() == nullptr);
    CHECK(index.front() == &moved[998]);
    CHECK(index.size() == 1);
}
