// SPDX-License-Identifier: BSD-3-Clause
//
// Whatever the disk returns around a record of the tier's log, compaction finds that record.
#include <algorithm>
#include <cstdint>
#include <string>

#include "persistence/tier/record.h"
#include "protocol/base/check.h"

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel;
    if (size == 0 || size > cold::kSegmentBytes / 8) return 0;
    cold::usage.add_segment(0);
    const bool is_encrypted = size % 2 == 0;
    tier::begin_generation(0, is_encrypted);
    const Bytes noise{reinterpret_cast<const char*>(data), size};
    const tier::Record record{0, noise.substr(0, data[0]), noise,
                              size / cold::kRecordAlignment * cold::kRecordAlignment, is_encrypted};
    std::string segment{noise};
    segment.resize(record.location().end());
    tier::encode_record(record, segment.data() + record.offset);
    segment += noise;
    KEEL_CHECK(std::ranges::any_of(tier::decode_segment(segment, 0), [&record](const tier::Record& found) {
        return found.offset == record.offset && found.key == record.key && found.envelope == record.envelope;
    }));
    return 0;
}
