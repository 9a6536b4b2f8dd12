// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/spill_files.h"

#include <fmt/core.h>
#include <xxhash.h>

#include <atomic>
#include <optional>
#include <thread>

#include "persistence/file_system.h"
#include "persistence/scratch_cipher.h"
#include "persistence/temp_file.h"
#include "replication/sites/compression.h"

namespace keel::sites {

struct SpillFiles::Shared {
    const std::thread::id loop = std::this_thread::get_id();
    Closer closer;  // used only by `loop`
    std::atomic<std::uint64_t> disk_bytes = 0;
    std::atomic<std::uint64_t> live_bytes = 0;
    std::atomic<std::uint64_t> plain_chunks = 0;
    ScratchCipher cipher;
};

class SpillFiles::StoredChunk final : public SpilledChunk {
  public:
    // For the frame at the end of the segment.
    StoredChunk(Shared& shared, std::shared_ptr<const TempFile> segment, Bytes frame,
                std::optional<ScratchCipher::Tag> tag)
        : shared_(shared),
          segment_(std::move(segment)),
          offset_(segment_->size() - frame.size()),
          size_(frame.size()),
          checksum_(tag ? 0 : XXH3_64bits(frame.data(), frame.size())),
          tag_(tag) {
        shared_.live_bytes += size_;
        if (is_plain()) ++shared_.plain_chunks;
    }
    ~StoredChunk() override {
        shared_.live_bytes -= size_;
        if (is_plain()) --shared_.plain_chunks;
    }
    StoredChunk(const StoredChunk&) = delete;
    StoredChunk& operator=(const StoredChunk&) = delete;

    [[nodiscard]] bool is_plain() const { return !tag_; }

    [[nodiscard]] Result<std::string> read_compressed() const override {
        std::string frame(size_, '\0');
        const Result<std::size_t> count = segment_->read(offset_, frame.data(), size_);
        if (count && decode(frame)) return frame;
        return Error{fmt::format(
            "cannot read the site's journal from its scratch file: {}. Restart that server to reload it from the AOF",
            count ? "wrong checksum" : io_reason(count.error()))};
    }

  private:
    [[nodiscard]] bool decode(std::string& frame) const {
        return tag_ ? shared_.cipher.decrypt(frame, {offset_}, *tag_) : XXH3_64bits(frame.data(), size_) == checksum_;
    }

    Shared& shared_;  // the segment's deleter keeps it alive
    const std::shared_ptr<const TempFile> segment_;
    const std::uint64_t offset_;
    const std::size_t size_;
    const std::uint64_t checksum_;  // snapshots and links copy a frame without decompressing it
    const std::optional<ScratchCipher::Tag> tag_;
};

SpillFiles::SpillFiles(Closer closer, std::uint64_t min_segment_bytes)
    : shared_(std::make_shared<Shared>()), min_segment_bytes_(min_segment_bytes) {
    shared_->closer = std::move(closer);
}

SpillFiles::~SpillFiles() { shared_->closer = nullptr; }

std::uint64_t SpillFiles::disk_bytes() const { return shared_->disk_bytes; }

bool SpillFiles::has_plain_chunks() const { return shared_->plain_chunks != 0; }

bool SpillFiles::is_plain(const SpilledChunk& chunk) { return static_cast<const StoredChunk&>(chunk).is_plain(); }

Result<std::shared_ptr<const SpilledChunk>> SpillFiles::write(const std::string& directory, Bytes records) {
    return write_frame(directory, compress(records));
}

Result<std::shared_ptr<const SpilledChunk>> SpillFiles::copy(const std::string& directory, const SpilledChunk& chunk) {
    KEEL_TRY(std::string frame, chunk.read_compressed());
    return write_frame(directory, std::move(frame));
}

Result<std::shared_ptr<const SpilledChunk>> SpillFiles::write_frame(const std::string& directory, std::string frame) {
    KEEL_TRY(std::shared_ptr<TempFile> segment, open_segment(directory));
    std::optional<ScratchCipher::Tag> tag;
    if (is_last_segment_encrypted_) tag = shared_->cipher.encrypt(frame, {segment->size()});
    KEEL_TRY(segment->append(frame));
    shared_->disk_bytes += frame.size();
    return std::shared_ptr<const SpilledChunk>{std::make_shared<StoredChunk>(*shared_, std::move(segment), frame, tag)};
}

Result<std::shared_ptr<TempFile>> SpillFiles::open_segment(const std::string& directory) {
    const bool encrypts = ScratchPolicy::is_encrypted();
    if (std::exchange(is_last_segment_encrypted_, encrypts) != encrypts) last_segment_.reset();
    std::shared_ptr<TempFile> segment = last_segment_.lock();
    if (segment && segment->size() < std::max(min_segment_bytes_, shared_->live_bytes / 2)) return segment;
    KEEL_TRY(TempFile created, TempFile::create(directory));
    if (!encrypts) created.mark_plain();
    segment.reset(new TempFile{std::move(created)}, [shared = shared_](TempFile* unused) {
        std::unique_ptr<TempFile> file{unused};
        shared->disk_bytes -= file->size();
        if (std::this_thread::get_id() == shared->loop && shared->closer) shared->closer(std::move(file));
    });
    last_segment_ = segment;
    return segment;
}

}  // namespace keel::sites
