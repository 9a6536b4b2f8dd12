// SPDX-License-Identifier: BSD-3-Clause
//
// Copies an RDB file without its replication position, and with a new checksum. A restored server must begin its own
// history: with the old one, it could grant or get a partial resync for different data. For the same reason it is
// in no group of sites. The filter needs memory for the largest auxiliary field.
#pragma once

#include "persistence/file_system.h"

namespace keel::backup {

class SnapshotFilter {
  public:
    explicit SnapshotFilter(AppendFile& out) : out_(out) {}

    [[nodiscard]] Status write(Bytes input);
    // Returns the database that the stream has selected at the snapshot's offset.
    [[nodiscard]] Result<std::int64_t> finish();

  private:
    [[nodiscard]] Status filter_fields(bool is_last);
    [[nodiscard]] Status flush(bool is_last);

    AppendFile& out_;
    std::string pending_;
    bool has_magic_ = false;
    bool has_filtered_ = false;
    std::uint64_t input_checksum_ = 0;
    std::uint64_t output_checksum_ = 0;
    std::int64_t database_ = 0;
};

}  // namespace keel::backup
