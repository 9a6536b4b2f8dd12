// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/codec.h"

#include <fmt/core.h>
#include <zstd.h>

namespace keel::tier {

namespace {
constexpr int kZstdLevel = 3;
constexpr std::uint8_t kFirstDictionary = 2;
}  // namespace

std::optional<Codec> Dictionaries::add(Bytes content, CodecSet on_disk) {
    std::uint8_t unused = 0;
    for (std::uint8_t id = kFirstDictionary; id < cold::kCodecCount; ++id) {
        if (on_disk[id] || cold::usage.blobs_by_codec[id] != 0 || !slots_[id].for_writing.expired()) continue;
        slots_[id] = {};
        unused = id;
    }
    if (unused == 0) return std::nullopt;
    Codec codec{unused, {ZSTD_createCDict(content.data(), content.size(), kZstdLevel), ZSTD_freeCDict}};
    slots_[unused] = {{ZSTD_createDDict(content.data(), content.size()), ZSTD_freeDDict}, codec.dictionary};
    if (!codec.dictionary || !slots_[unused].for_reading) return std::nullopt;
    return codec;
}

Compressor::Compressor() : context_(ZSTD_createCCtx(), ZSTD_freeCCtx) {
    if (!context_) throw std::bad_alloc{};
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, kZstdLevel);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_dictIDFlag, 0);
}

bool Compressor::compress(Bytes image, const Codec& codec, std::string& out) {
    ZSTD_CCtx_reset(context_.get(), ZSTD_reset_session_only);
    if (ZSTD_isError(ZSTD_CCtx_refCDict(context_.get(), codec.dictionary.get())) != 0) return false;
    const std::size_t start = out.size();
    const std::size_t room = ZSTD_compressBound(image.size());
    out.resize(start + 1 + room);
    out[start] = static_cast<char>(codec.id);
    const std::size_t bytes = ZSTD_compress2(context_.get(), &out[start + 1], room, image.data(), image.size());
    const bool has_shrunk = ZSTD_isError(bytes) == 0 && bytes <= image.size() - image.size() / 8;
    out.resize(has_shrunk ? start + 1 + bytes : start);
    return has_shrunk;
}

Decompressor::Decompressor(const Dictionaries& dictionaries)
    : dictionaries_(dictionaries), context_(ZSTD_createDCtx(), ZSTD_freeDCtx) {
    if (!context_) throw std::bad_alloc{};
}

Result<Bytes> Decompressor::image_of(Bytes envelope) {
    const auto codec = static_cast<std::uint8_t>(envelope.front());
    const Bytes data = envelope.substr(1);
    if (codec == cold::kUncompressedCodec) return data;
    const std::uint64_t size = ZSTD_getFrameContentSize(data.data(), data.size());
    if (size > cold::kSegmentBytes) return Error{"the compressed value is corrupt"};
    if (buffer_.size() < size) buffer_ = std::string(size, '\0');
    const std::size_t bytes = ZSTD_decompress_usingDDict(context_.get(), buffer_.data(), buffer_.size(), data.data(),
                                                         data.size(), dictionaries_.find(codec));
    if (ZSTD_isError(bytes) != 0) return Error{fmt::format("decompression failed ({})", ZSTD_getErrorName(bytes))};
    return Bytes{buffer_.data(), bytes};
}

}  // namespace keel::tier
