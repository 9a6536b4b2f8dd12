// SPDX-License-Identifier: BSD-3-Clause
//
// Compresses the images of cold values with zstd.
//
//     envelope   | codec u8 | data |       codec 0: the image itself; 1: zstd frames; 2 to 63: one with that dictionary
//
// Invariant: a dictionary is replaced only when no envelope has its codec, so other threads read it without a lock.
#pragma once

#include <array>
#include <atomic>
#include <bitset>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "datatypes/cold/cold_value.h"
#include "persistence/tier/uncounted_bytes.h"

struct ZSTD_CCtx_s;
struct ZSTD_CDict_s;
struct ZSTD_DCtx_s;
struct ZSTD_DDict_s;

namespace keel::tier {

using CodecSet = std::bitset<cold::kCodecCount>;

// A dictionary in the form that compression needs.
struct WriteDictionary {
    // False if there is no memory.
    [[nodiscard]] bool load(Bytes content);

    std::shared_ptr<ZSTD_CDict_s> tables;
    UncountedBytes memory;
};

// Keeps its id from being reused.
struct Codec {
    std::uint8_t id = 1;
    std::shared_ptr<WriteDictionary> dictionary{};
};

class Dictionaries {
  public:
    // On the event loop. None if all codecs are still in use: by blobs, by a Codec object, or by the log (`on_disk`).
    [[nodiscard]] std::optional<Codec> reserve(CodecSet on_disk);
    // Gives a result of reserve() its dictionary, on any thread. False if there is no memory.
    [[nodiscard]] bool install(const Codec& codec, Bytes content);
    [[nodiscard]] const ZSTD_DDict_s* find(std::uint8_t codec) const { return slots_.at(codec).for_reading.get(); }
    // Of the codecs, as of the last reserve(). On any thread.
    [[nodiscard]] double used_share() const { return used_ / double{cold::kCodecCount}; }

  private:
    struct Slot {
        std::shared_ptr<ZSTD_DDict_s> for_reading;
        UncountedBytes memory;
        std::weak_ptr<WriteDictionary> for_writing;
    };
    std::array<Slot, cold::kCodecCount> slots_;
    std::atomic<unsigned> used_ = 0;
};

// For one thread.
class Compressor {
  public:
    Compressor();
    // Appends an envelope. Returns false and appends nothing if the image would shrink by less than an eighth.
    bool compress(Bytes image, const Codec& codec, std::string& out);
    // The blob of a large image, which is the concatenation of `pieces`. It is uncompressed by the same rule.
    [[nodiscard]] cold::Ref make_blob(std::span<const Bytes> pieces, unsigned traits);

  private:
    void update_memory();

    std::shared_ptr<ZSTD_CCtx_s> context_;
    UncountedBytes memory_;
};

// For one thread.
class Decompressor {
  public:
    explicit Decompressor(const Dictionaries& dictionaries);
    // Valid until the next call, and while the envelope lives.
    Result<Bytes> image_of(Bytes envelope);
    // The same in two steps, into the caller's buffer.
    static Result<std::size_t> image_size(Bytes envelope);
    Status write_image(Bytes envelope, std::span<char> to);

  private:
    const Dictionaries& dictionaries_;
    std::shared_ptr<ZSTD_DCtx_s> context_;
    UncountedBytes large_buffer_;
    std::string buffer_;
};

}  // namespace keel::tier
