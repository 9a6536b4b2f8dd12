// SPDX-License-Identifier: BSD-3-Clause
//
// The file and the dictionaries: all that is needed to read a cold value. Snapshot threads share it with the event loop.
#pragma once

#include <memory>

#include "datatypes/cold/store.h"
#include "persistence/tier/codec.h"
#include "persistence/tier/log_file.h"

namespace keel::tier {

struct Storage final : cold::BulkReader, std::enable_shared_from_this<Storage> {
    // Values on disk are read in file order, neighbors with one call, and several calls at a time. Fails if a
    // call exceeds LogFile::timeout_ms.
    Status read(std::span<const cold::View> values, Visitor visit) const override;
    // For a thread that may outlive the tier.
    [[nodiscard]] std::shared_ptr<const LogFile> shared_file() const { return {shared_from_this(), &file}; }

    LogFile file;
    Dictionaries dictionaries;
};

}  // namespace keel::tier
