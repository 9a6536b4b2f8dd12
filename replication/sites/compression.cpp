// SPDX-License-Identifier: BSD-3-Clause
#include "replication/sites/compression.h"

#include <zstd.h>

#include <algorithm>
#include <memory>

namespace keel::sites {

namespace {
constexpr ErrorText kCorruptFrame{"compressed data is corrupt"};
}

std::string compress(Bytes bytes) {
    constexpr int kLevel = 1;
    thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context{ZSTD_createCCtx(), ZSTD_freeCCtx};
    ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, kLevel);
    ZSTD_CCtx_setParameter(context.get(), ZSTD_c_checksumFlag, 1);
    std::string out(ZSTD_compressBound(bytes.size()), '\0');
    const std::size_t size = ZSTD_compress2(context.get(), out.data(), out.size(), bytes.data(), bytes.size());
    KEEL_CHECK(ZSTD_isError(size) == 0);
    out.resize(size);
    return out;
}

Result<std::string> decompress(Bytes compressed) {
    constexpr std::size_t kFirstBytes = std::size_t{1} << 20;
    thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context{ZSTD_createDCtx(), ZSTD_freeDCtx};
    ZSTD_DCtx_reset(context.get(), ZSTD_reset_session_only);
    std::string bytes;
    do {
        const std::size_t declared = ZSTD_getFrameContentSize(compressed.data(), compressed.size());
        if (declared >= ZSTD_CONTENTSIZE_ERROR) return kCorruptFrame;
        const std::size_t begin = bytes.size();
        ZSTD_inBuffer in{compressed.data(), compressed.size(), 0};
        for (std::size_t filled = 0;;) {
            bytes.resize(begin + std::min(declared, std::max(kFirstBytes, 2 * filled)));
            ZSTD_outBuffer out{bytes.data() + begin, bytes.size() - begin, filled};
            const std::size_t left = ZSTD_decompressStream(context.get(), &out, &in);
            if (left == 0 && out.pos == declared) break;
            if (left == 0 || ZSTD_isError(left) != 0 || out.pos == filled) return kCorruptFrame;
            filled = out.pos;
        }
        compressed.remove_prefix(in.pos);
    } while (!compressed.empty());
    return bytes;
}

Result<std::uint64_t> declared_bytes(Bytes compressed) {
    std::uint64_t total = 0;
    while (!compressed.empty()) {
        const std::uint64_t declared = ZSTD_getFrameContentSize(compressed.data(), compressed.size());
        const std::size_t size = ZSTD_findFrameCompressedSize(compressed.data(), compressed.size());
        if (declared >= ZSTD_CONTENTSIZE_ERROR - total || ZSTD_isError(size) != 0) return kCorruptFrame;
        total += declared;
        compressed.remove_prefix(size);
    }
    return total;
}

}  // namespace keel::sites
