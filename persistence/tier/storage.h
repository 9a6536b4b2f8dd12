// SPDX-License-Identifier: BSD-3-Clause
//
// The file and the dictionaries: all that is needed to read a cold value. Snapshot threads share it with the event loop.
#pragma once

#include "datatypes/cold/store.h"
#include "persistence/tier/codec.h"
#include "persistence/tier/log_file.h"

namespace keel::tier {

struct Storage final : cold::BulkReader {
    // Values on disk are read in file order, neighbors with one call, and several calls at a time.
    Status read(std::span<const cold::View> values, Visitor visit) const override;

    LogFile file;
    Dictionaries dictionaries;
};

}  // namespace keel::tier
