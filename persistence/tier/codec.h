// SPDX-License-Identifier: BSD-3-Clause
//
// Compresses the images of cold values with zstd.
//
//     envelope   | codec u8 | data |       codec 0: the image itself; 1: a zstd frame; 2 to 15: one with that dictionary
//
// Invariant: a dictionary is replaced only when no envelope has its codec, so other threads read it without a lock.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "datatypes/cold/cold_value.h"

struct ZSTD_CCtx_s;
struct ZSTD_CDict_s;
struct ZSTD_DCtx_s;
struct ZSTD_DDict_s;

namespace keel::tier {

using CodecSet = std::bitset<cold::kCodecCount>;

// What a Compressor needs of a dictionary.
struct Codec {
    std::uint8_t id = 1;
    std::shared_ptr<ZSTD_CDict_s> dictionary{};
};

class Dictionaries {
  public:
    // None if all codecs are still in use: by blobs, by a Codec object, or by the log (`on_disk`).
    [[nodiscard]] std::optional<Codec> add(Bytes content, CodecSet on_disk);
    [[nodiscard]] const ZSTD_DDict_s* find(std::uint8_t codec) const { return slots_.at(codec).for_reading.get(); }

  private:
    struct Slot {
        std::shared_ptr<ZSTD_DDict_s> for_reading;
        std::weak_ptr<ZSTD_CDict_s> for_writing;
    };
    std::array<Slot, cold::kCodecCount> slots_;
};

// For one thread.
class Compressor {
  public:
    Compressor();
    // Appends an envelope. Returns false and appends nothing if the image would shrink by less than an eighth.
    bool compress(Bytes image, const Codec& codec, std::string& out);

  private:
    std::shared_ptr<ZSTD_CCtx_s> context_;
};

// For one thread.
class Decompressor {
  public:
    explicit Decompressor(const Dictionaries& dictionaries);
    // Valid until the next call, and while the envelope lives.
    Result<Bytes> image_of(Bytes envelope);

  private:
    const Dictionaries& dictionaries_;
    std::shared_ptr<ZSTD_DCtx_s> context_;
    std::string buffer_;
};

}  // namespace keel::tier
