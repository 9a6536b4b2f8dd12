// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/codec.h"

#include <fmt/core.h>
#include <zstd.h>

#include <algorithm>

namespace keel::tier {

namespace {
constexpr int kZstdLevel = 3;
constexpr std::uint8_t kFirstDictionary = 2;
constexpr std::size_t kMaxFrameBytes = std::size_t{128} << 10;  // of a large image; it keeps zstd's tables small

bool has_shrunk_enough(std::size_t from, std::size_t to) { return ZSTD_isError(to) == 0 && to <= from - from / 8; }

template <typename Visit>
void each_frame(std::span<const Bytes> pieces, Visit visit) {
    for (const Bytes piece : pieces) {
        for (std::size_t at = 0; at < piece.size(); at += kMaxFrameBytes) visit(piece.substr(at, kMaxFrameBytes));
    }
}
}  // namespace

bool WriteDictionary::load(Bytes content) {
    tables = {ZSTD_createCDict(content.data(), content.size(), kZstdLevel), ZSTD_freeCDict};
    memory = UncountedBytes{ZSTD_sizeof_CDict(tables.get())};
    return tables != nullptr;
}

std::optional<Codec> Dictionaries::reserve(CodecSet on_disk) {
    std::uint8_t unused = 0;
    unsigned used = cold::kCodecCount - kFirstDictionary;
    for (std::uint8_t id = kFirstDictionary; id < cold::kCodecCount; ++id) {
        if (!slots_[id].for_writing.expired() || on_disk[id] || cold::usage.blobs_by_codec[id] != 0) continue;
        slots_[id] = {};
        unused = id;
        --used;
    }
    used_ = used;
    if (unused == 0) return std::nullopt;
    Codec codec{unused, std::make_shared<WriteDictionary>()};
    slots_[unused].for_writing = codec.dictionary;
    return codec;
}

bool Dictionaries::install(const Codec& codec, Bytes content) {
    Slot& slot = slots_.at(codec.id);
    slot.for_reading = {ZSTD_createDDict(content.data(), content.size()), ZSTD_freeDDict};
    slot.memory = UncountedBytes{ZSTD_sizeof_DDict(slot.for_reading.get())};
    return slot.for_reading && codec.dictionary->load(content);
}

Compressor::Compressor() : context_(ZSTD_createCCtx(), ZSTD_freeCCtx) {
    if (!context_) throw std::bad_alloc{};
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, kZstdLevel);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_dictIDFlag, 0);
}

void Compressor::update_memory() {
    const std::size_t bytes = ZSTD_sizeof_CCtx(context_.get());
    if (allocation_bytes(bytes) != memory_.bytes()) memory_ = UncountedBytes{bytes};
}

bool Compressor::compress(Bytes image, const Codec& codec, std::string& out) {
    ZSTD_CCtx_reset(context_.get(), ZSTD_reset_session_only);
    const ZSTD_CDict* const tables = codec.dictionary ? codec.dictionary->tables.get() : nullptr;
    if (ZSTD_isError(ZSTD_CCtx_refCDict(context_.get(), tables)) != 0) return false;
    const std::size_t start = out.size();
    const std::size_t room = ZSTD_compressBound(image.size());
    out.resize(start + 1 + room);
    out[start] = static_cast<char>(codec.id);
    const std::size_t bytes = ZSTD_compress2(context_.get(), &out[start + 1], room, image.data(), image.size());
    update_memory();
    const bool has_shrunk = has_shrunk_enough(image.size(), bytes);
    out.resize(has_shrunk ? start + 1 + bytes : start);
    return has_shrunk;
}

cold::Ref Compressor::make_blob(std::span<const Bytes> pieces, unsigned traits) {
    std::size_t image_bytes = 0;
    for (const Bytes piece : pieces) image_bytes += piece.size();
    return cold::Ref::in_memory(1 + image_bytes, traits, [&](char* envelope) {
        char* const data = envelope + 1;
        std::size_t size = 0;
        bool fits = true;
        each_frame(pieces, [&](Bytes part) {
            if (!fits) return;
            const std::size_t bytes = ZSTD_compressCCtx(context_.get(), data + size, image_bytes - size, part.data(),
                                                        part.size(), kZstdLevel);
            update_memory();
            fits = ZSTD_isError(bytes) == 0;
            if (fits) size += bytes;
        });
        const bool has_shrunk = fits && has_shrunk_enough(image_bytes, size);
        *envelope = static_cast<char>(has_shrunk ? Codec{}.id : cold::kUncompressedCodec);
        if (has_shrunk) return 1 + size;
        char* to = data;
        for (const Bytes piece : pieces) to = std::copy(piece.begin(), piece.end(), to);
        return 1 + image_bytes;
    });
}

Decompressor::Decompressor(const Dictionaries& dictionaries)
    : dictionaries_(dictionaries), context_(ZSTD_createDCtx(), ZSTD_freeDCtx) {
    if (!context_) throw std::bad_alloc{};
}

Result<Bytes> Decompressor::image_of(Bytes envelope) {
    if (envelope.front() == cold::kUncompressedCodec) return envelope.substr(1);
    KEEL_TRY(const std::size_t size, image_size(envelope));
    if (buffer_.size() < size) {
        std::string{}.swap(buffer_);
        large_buffer_ = UncountedBytes{size > cold::kMaxSmallValueBytes ? size : 0};
        buffer_.resize(size);
    }
    KEEL_TRY(write_image(envelope, {buffer_.data(), size}));
    return Bytes{buffer_.data(), size};
}

Result<std::size_t> Decompressor::image_size(Bytes envelope) {
    Bytes data = envelope.substr(1);
    if (envelope.front() == cold::kUncompressedCodec) return data.size();
    std::size_t total = 0;
    while (!data.empty()) {
        const std::uint64_t size = ZSTD_getFrameContentSize(data.data(), data.size());
        const std::size_t frame_bytes = ZSTD_findFrameCompressedSize(data.data(), data.size());
        if (size >= ZSTD_CONTENTSIZE_ERROR || ZSTD_isError(frame_bytes) != 0)
            return Error{"the compressed value is corrupt"};
        total += size;
        data.remove_prefix(frame_bytes);
    }
    return total;
}

Status Decompressor::write_image(Bytes envelope, std::span<char> to) {
    const auto codec = static_cast<std::uint8_t>(envelope.front());
    const Bytes data = envelope.substr(1);
    if (codec == cold::kUncompressedCodec) {
        data.copy(to.data(), to.size());
        return {};
    }
    const std::size_t bytes = ZSTD_decompress_usingDDict(context_.get(), to.data(), to.size(), data.data(), data.size(),
                                                         dictionaries_.find(codec));
    if (ZSTD_isError(bytes) != 0) return Error{fmt::format("decompression failed ({})", ZSTD_getErrorName(bytes))};
    return {};
}

}  // namespace keel::tier
