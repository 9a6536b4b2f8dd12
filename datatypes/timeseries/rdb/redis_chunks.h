// SPDX-License-Identifier: BSD-3-Clause
//
// Samples in the chunks of Redis' RDB format. (u: number, s: string)
//
//     plain        u first time, samples, bytes; s pairs of u64 and double
//     compressed   u bytes, samples, bits used, first value, first time, last time, last interval, last value,
//                  leading zeros, trailing zeros; s the bits of all samples but the first
//
// The bits follow the Gorilla paper. Time: up to six ones, ended by a zero if fewer, select the width of a signed
// difference of intervals. Value, XOR the previous one: 0 for the same; 1 0 and the bits in the previous window; or
// 1 1, 5 bits of leading zeros, 6 bits of length - 1, and the bits.
#pragma once

#include <vector>

#include "datatypes/extension/module_format.h"
#include "datatypes/timeseries/samples.h"

namespace keel::timeseries {

// The last sample of a compressed chunk so far, and what the next one is encoded against.
struct GorillaState {
    std::uint64_t time = 0;
    std::uint64_t interval = 0;
    std::uint64_t value = 0;
    unsigned leading = kWordBits / 2;
    unsigned trailing = kWordBits / 2;

    [[nodiscard]] unsigned window() const { return kWordBits - leading - trailing; }
};

struct RedisChunk {
    GorillaState first;
    GorillaState last;
    std::size_t count = 0;
    std::size_t bits = 0;
    std::vector<char> data;
};

// What the format needs before the first chunk.
struct ChunkSurvey {
    std::uint64_t chunks = 0;
    bool has_nan = false;
    std::vector<RedisChunk> kept;  // the first chunks, which need not be encoded again
};

Steps survey_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey& survey);
// Writes the number of chunks, then the chunks. Frees those that the survey has kept.
Steps save_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey& survey, ModuleSaver& out);
// `samples` must be empty.
Status load_chunks(ModuleLoader& in, ChunkFormat format, Samples& samples);

}  // namespace keel::timeseries
