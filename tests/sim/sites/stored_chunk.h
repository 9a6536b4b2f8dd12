// SPDX-License-Identifier: BSD-3-Clause
//
// A spilled chunk without a file.
#pragma once

#include "replication/sites/compression.h"
#include "replication/sites/journal.h"

namespace keel::sites::sim {

class StoredChunk final : public SpilledChunk {
  public:
    explicit StoredChunk(std::string records) : records_(std::move(records)) {}

    [[nodiscard]] Result<std::string> read_compressed() const override { return compress(records_); }

  private:
    std::string records_;
};

}  // namespace keel::sites::sim
