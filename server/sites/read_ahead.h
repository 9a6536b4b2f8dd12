// SPDX-License-Identifier: BSD-3-Clause
//
// The spilled chunks that one link sends next, which are read in the background. It must not outlive the Journal.
#pragma once

#include <map>
#include <memory>

#include "replication/sites/journal.h"

namespace keel::sites {

class JournalSpill;

class ReadAhead {
  public:
    // For Sender::Fetch. Null while the chunk is being read, and after an error.
    [[nodiscard]] ChunkBytes fetch(JournalSpill& spill, const Journal& journal, const Chunk& chunk);
    // The end of the read wakes the event loop.
    [[nodiscard]] bool is_waiting() const { return !reads_.empty() && reads_.begin()->second->is_pending(); }
    // Why a fetch() has failed; otherwise empty.
    [[nodiscard]] Bytes error() const { return error_; }
    // An upper estimate.
    [[nodiscard]] std::uint64_t memory_bytes() const;
    void clear() { reads_.clear(); }

  private:
    struct Read {
        ChunkBytes bytes;
        std::string error;
        std::uint64_t uncompressed_bytes = 0;

        [[nodiscard]] bool is_pending() const { return bytes == nullptr && error.empty(); }
    };

    void start(JournalSpill& spill, const Chunk& chunk);

    std::map<std::uint64_t, std::shared_ptr<Read>> reads_;  // by position
    std::string error_;
};

}  // namespace keel::sites
