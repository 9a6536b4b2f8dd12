// SPDX-License-Identifier: BSD-3-Clause
//
// The scratch files of the journal. They have no name and are never fsynced: the AOF and snapshots are the durable copy.
//
//     segment | zstd frame | zstd frame | ... |      one frame for each chunk, whose SpilledChunk has offset and checksum
//
// Invariants:
//   1. A segment only grows, and is closed with its last chunk. So a forked child can read all that it has inherited.
//   2. A segment takes chunks until it is half as large as all live ones together. The number of descriptors is therefore
//      logarithmic in the size of the journal.
//   3. The event loop closes no segment, because that frees its blocks.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "replication/sites/journal.h"

namespace keel {
class TempFile;
}

namespace keel::sites {

class SpillFiles {
  public:
    // Must destroy the file on another thread. Called only on the thread of the constructor. Null if that
    // thread drops no chunks.
    using Closer = std::function<void(std::unique_ptr<TempFile>)>;

    explicit SpillFiles(Closer closer, std::uint64_t min_segment_bytes = std::uint64_t{64} << 20);
    // Chunks stay readable.
    ~SpillFiles();
    SpillFiles(const SpillFiles&) = delete;
    SpillFiles& operator=(const SpillFiles&) = delete;

    // Blocks. For one thread at a time.
    [[nodiscard]] Result<std::shared_ptr<const SpilledChunk>> write(const std::string& directory, Bytes records);
    [[nodiscard]] std::uint64_t disk_bytes() const;

  private:
    struct Shared;
    class StoredChunk;

    [[nodiscard]] Result<std::shared_ptr<TempFile>> open_segment(const std::string& directory);

    const std::shared_ptr<Shared> shared_;
    const std::uint64_t min_segment_bytes_;
    std::weak_ptr<TempFile> last_segment_;
};

}  // namespace keel::sites
