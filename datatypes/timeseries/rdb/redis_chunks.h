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

#include "datatypes/extension/module_format.h"
#include "datatypes/timeseries/samples.h"

namespace keel::timeseries {

// What the format needs before the first chunk.
struct ChunkSurvey {
    std::uint64_t chunks = 0;
    bool has_nan = false;
};

Steps survey_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey& survey);
// Writes the number of chunks, then the chunks.
Steps save_chunks(const Samples& samples, ChunkFormat format, ChunkSurvey survey, ModuleSaver& out);
Status load_chunks(ModuleLoader& in, ChunkFormat format, Samples& samples);

}  // namespace keel::timeseries
