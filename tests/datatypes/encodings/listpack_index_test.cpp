// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/listpack_index.h"

#include <catch2/catch.hpp>
#include <string>

TEST_CASE("listpack index: finds the same entries as a linear search") {
    // Integers, short and long text. Every second entry is a value if skip is 1, and must not be found.
    const auto entry = [](unsigned i) {
        const std::string number = std::to_string(i * 37);
        return i % 3 == 0 ? number : std::string(i % 3 == 1 ? 1 : 70, 'x') + number;
    };
    for (const unsigned skip : {0U, 1U}) {
        for (const unsigned entries : {0U, 2U, 22U, 24U, 256U}) {
            keel::Listpack list;
            for (unsigned i = 0; i < entries; ++i) list.append(keel::Bytes{entry(i)});
            keel::ListpackIndex index;
            for (unsigned i = 0; i < entries + 20; ++i) {
                const void* const found = index.find(list, entry(i), skip);
                REQUIRE(found == static_cast<const void*>(list.find(list.first(), entry(i), skip)));
                REQUIRE((found != nullptr) == (i < entries && i % (skip + 1) == 0));
            }
        }
    }
}
