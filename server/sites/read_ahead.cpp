// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/read_ahead.h"

#include "server/sites/journal_spill.h"

namespace keel::sites {

ChunkBytes ReadAhead::fetch(JournalSpill& spill, const Journal& journal, const Chunk& chunk) {
    constexpr std::size_t kMaxChunks = 8;
    reads_.erase(reads_.begin(), reads_.lower_bound(chunk.begin));
    start(spill, chunk);
    const std::uint64_t end = chunk.begin + kMaxChunks * Journal::kChunkBytes;
    for (const Chunk* next = &chunk; reads_.size() < kMaxChunks;) {
        next = journal.chunk_at(next->end);
        if (next == nullptr || next->spilled == nullptr || next->end > end) break;
        start(spill, *next);
    }
    if (is_waiting()) return nullptr;
    const auto first = reads_.extract(reads_.begin());
    error_ = first.mapped()->error;
    return first.mapped()->bytes;
}

std::uint64_t ReadAhead::memory_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [position, read] : reads_) bytes += read->bytes ? read->bytes->size() : read->uncompressed_bytes;
    return bytes;
}

void ReadAhead::start(JournalSpill& spill, const Chunk& chunk) {
    std::shared_ptr<Read>& read = reads_[chunk.begin];
    if (read != nullptr) return;
    read = std::make_shared<Read>();
    read->uncompressed_bytes = chunk.end - chunk.begin;
    spill.read(chunk.spilled, [read](Result<std::string>&& records) {
        if (records)
            read->bytes = std::make_shared<const std::string>(*std::move(records));
        else
            read->error = records.error().text();
    });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the std::function parameter frees its target

}  // namespace keel::sites
