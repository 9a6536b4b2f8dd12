// SPDX-License-Identifier: BSD-3-Clause
//
// Two settings profiles as peers send them, one on each line. Their differences must be safe to log.
#include <algorithm>
#include <cstdint>

#include "protocol/base/check.h"
#include "protocol/base/setting_profile.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel;
    const Bytes input{reinterpret_cast<const char*>(data), size};
    const auto first = profile::parse(input.substr(0, input.find('\n')));
    const auto second = profile::parse(input.substr(input.find('\n') + 1));
    if (!first || !second) return 0;
    KEEL_CHECK(profile::compare(*first, *first).empty());
    for (const profile::Difference& difference : profile::compare(*first, *second)) {
        const std::string text = difference.describe("the source", "the target");
        KEEL_CHECK(std::all_of(text.begin(), text.end(), [](char c) { return c >= ' ' && c < '\x7f'; }));
    }
    return 0;
}
