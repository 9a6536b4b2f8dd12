// SPDX-License-Identifier: BSD-3-Clause
//
// The scratch files of the journal. They have no name and are never fsynced: the AOF and snapshots are the durable copy.
//
//     segment | zstd frame | zstd frame | ... |      one frame for each chunk, whose SpilledChunk has offset and checksum
//
// With encryption each frame is encrypted, and its tag replaces the checksum. A segment has frames of only one kind.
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
    // The same for records that are compressed already.
    [[nodiscard]] Result<std::shared_ptr<const SpilledChunk>> write_frame(const std::string& directory,
                                                                          std::string frame);
    // The same for a copy of a chunk, which is encrypted if ScratchPolicy says so now.
    [[nodiscard]] Result<std::shared_ptr<const SpilledChunk>> copy(const std::string& directory,
                                                                   const SpilledChunk& chunk);
    [[nodiscard]] std::uint64_t disk_bytes() const;
    [[nodiscard]] bool has_plain_chunks() const;
    // For a result of write() or copy().
    [[nodiscard]] static bool is_plain(const SpilledChunk& chunk);

  private:
    struct Shared;
    class StoredChunk;

    [[nodiscard]] Result<std::shared_ptr<TempFile>> open_segment(const std::string& directory);

    const std::shared_ptr<Shared> shared_;
    const std::uint64_t min_segment_bytes_;
    std::weak_ptr<TempFile> last_segment_;
    bool is_last_segment_encrypted_ = false;
};

}  // namespace keel::sites
