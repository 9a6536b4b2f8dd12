// SPDX-License-Identifier: BSD-3-Clause
//
//     | preamble, 64 bytes | header record | chunk record | ... | last chunk record |
//
// The chunks form one zstd frame. Each has 64 KiB, except for the last, which is shorter and may be empty.
// The preamble has a checksum of its own, so that corruption is never reported as a wrong key or a newer version.
// docs/reference/backup-format.md specifies the format.
#include "tools/backup/store/envelope.h"

#include <fmt/format.h>
#include <openssl/rand.h>
#include <xxhash.h>
#include <zstd.h>

#include <algorithm>

#include "tools/backup/store/record_cipher.h"

namespace keel::backup {
namespace {

constexpr Bytes kMagic = "KEELBKUP";
constexpr std::uint16_t kFormatVersion = 1;
constexpr std::size_t kChunkBytes = 64 * 1024;
constexpr int kCompressionLevel = 1;
constexpr int kMaxWindowLog = 23;

// Positions in the preamble.
constexpr std::size_t kVersionAt = 8;
constexpr std::size_t kEncryptedAt = 10;
constexpr std::size_t kHeaderSizeAt = 12;
constexpr std::size_t kKeyCheckAt = 16;
constexpr std::size_t kSaltAt = 24;
constexpr std::size_t kChecksumAt = 56;
constexpr std::size_t kSaltBytes = kChecksumAt - kSaltAt;
constexpr std::size_t kPreambleBytes = 64;

Defect corruption(std::string text) { return {Defect::Kind::corrupt, std::move(text)}; }

std::uint64_t preamble_checksum(Bytes preamble, Bytes name) {
    const std::string covered = std::string{preamble.substr(0, kChecksumAt)}.append(name);
    return XXH3_64bits(covered.data(), covered.size());
}

// Returns the cipher for the chunks.
Result<RecordCipher> write_header(const KeyRing& keys, Bytes name, Bytes header, TempFile& out) {
    std::string preamble{kMagic};
    preamble.resize(kPreambleBytes);
    if (RAND_bytes(reinterpret_cast<unsigned char*>(&preamble[kSaltAt]), kSaltBytes) != 1) {
        return Error{"OpenSSL cannot generate random bytes"};
    }
    std::optional<ObjectKey> key;
    if (!keys.empty()) key = ObjectKey::derive(keys.keys().front(), preamble.substr(kSaltAt, kSaltBytes));
    store_le(&preamble[kVersionAt], kFormatVersion);
    store_le<std::uint16_t>(&preamble[kEncryptedAt], key ? 1 : 0);
    store_le(&preamble[kHeaderSizeAt], static_cast<std::uint32_t>(header.size()));
    store_le<std::uint64_t>(&preamble[kKeyCheckAt], key ? key->check : 0);
    store_le(&preamble[kChecksumAt], preamble_checksum(preamble, name));

    RecordCipher cipher{key, preamble + std::string{name}};
    std::string record{header};
    cipher.protect(record, false);
    KEEL_TRY(out.append(preamble + record));
    return cipher;
}

class ChunkWriter {
  public:
    ChunkWriter(RecordCipher& cipher, std::uint64_t payload_bytes, TempFile& out) : cipher_(cipher), out_(out) {
        KEEL_CHECK(zstd_ != nullptr);
        ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_compressionLevel, kCompressionLevel);
        ZSTD_CCtx_setPledgedSrcSize(zstd_.get(), payload_bytes);
    }

    Status write(Bytes bytes) { return compress(bytes, ZSTD_e_continue); }

    Status finish() {
        KEEL_TRY(compress("", ZSTD_e_end));
        return write_chunk();
    }

  private:
    Status compress(Bytes bytes, ZSTD_EndDirective directive) {
        ZSTD_inBuffer input{bytes.data(), bytes.size(), 0};
        while (true) {
            chunk_.resize(kChunkBytes);
            ZSTD_outBuffer output{chunk_.data(), kChunkBytes, used_};
            const std::size_t pending = ZSTD_compressStream2(zstd_.get(), &output, &input, directive);
            if (ZSTD_isError(pending)) return Error{fmt::format("cannot compress: {}", ZSTD_getErrorName(pending))};
            used_ = output.pos;
            if (used_ == kChunkBytes) {
                KEEL_TRY(write_chunk());
            }
            if (directive == ZSTD_e_end ? pending == 0 : input.pos == input.size) return {};
        }
    }

    Status write_chunk() {
        chunk_.resize(std::exchange(used_, 0));
        cipher_.protect(chunk_, chunk_.size() < kChunkBytes);
        return out_.append(chunk_);
    }

    std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd_{ZSTD_createCCtx(), ZSTD_freeCCtx};
    RecordCipher& cipher_;
    TempFile& out_;
    std::string chunk_;
    std::size_t used_ = 0;
};

class Decompressor {
  public:
    Decompressor() {
        KEEL_CHECK(zstd_ != nullptr);
        ZSTD_DCtx_setParameter(zstd_.get(), ZSTD_d_windowLogMax, kMaxWindowLog);
    }

    // False: the bytes are invalid, or continue after the end of the frame.
    Result<bool> feed(Bytes bytes, const ByteConsumer& consume) {
        ZSTD_inBuffer input{bytes.data(), bytes.size(), 0};
        while (!finished_) {
            ZSTD_outBuffer output{buffer_.data(), buffer_.size(), 0};
            const std::size_t expected = ZSTD_decompressStream(zstd_.get(), &output, &input);
            if (ZSTD_isError(expected)) return false;
            finished_ = expected == 0;
            if (output.pos > 0) {
                KEEL_TRY(consume(Bytes{buffer_.data(), output.pos}));
            }
            if (input.pos == input.size && output.pos < output.size) break;
        }
        return input.pos == input.size;
    }

    [[nodiscard]] bool finished() const { return finished_; }

  private:
    std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd_{ZSTD_createDCtx(), ZSTD_freeDCtx};
    std::string buffer_ = std::string(ZSTD_DStreamOutSize(), '\0');
    bool finished_ = false;
};

std::optional<Defect> check_preamble(Bytes name, Bytes start) {
    if (start.size() < kPreambleBytes) return corruption("is truncated");
    if (!start.starts_with(kMagic)) return corruption("is corrupt, or was not written by keel-backup");
    if (load_le<std::uint64_t>(&start[kChecksumAt]) != preamble_checksum(start, name)) {
        return corruption("is corrupt, or was written under another name");
    }
    const auto version = load_le<std::uint16_t>(&start[kVersionAt]);
    if (version > kFormatVersion) {
        return Defect{Defect::Kind::newer_format,
                      fmt::format("has format version {}, which needs a newer keel-backup", version)};
    }
    if (version == 0 || load_le<std::uint16_t>(&start[kEncryptedAt]) > 1 ||
        load_le<std::uint32_t>(&start[kHeaderSizeAt]) > kMaxHeaderBytes) {
        return corruption("is corrupt: its preamble is invalid");
    }
    if (start.size() < header_extent(start)) return corruption("is truncated");
    return std::nullopt;
}

Result<std::optional<ObjectKey>> select_key(const KeyRing& keys, Bytes preamble) {
    if (load_le<std::uint16_t>(&preamble[kEncryptedAt]) == 0) {
        // Accepting it would let anyone with write access to an encrypted archive forge objects.
        if (!keys.empty()) return Error{"is not encrypted, but --key-file is given"};
        return std::optional<ObjectKey>{};
    }
    if (keys.empty()) return Error{"is encrypted: give its key with --key-file"};
    for (const encryption::Key& master : keys.keys()) {
        const ObjectKey key = ObjectKey::derive(master, preamble.substr(kSaltAt, kSaltBytes));
        if (key.check == load_le<std::uint64_t>(&preamble[kKeyCheckAt])) return std::optional{key};
    }
    return Error{"is encrypted with a key that is not in the key file"};
}

struct OpenedHeader {
    std::string header;
    RecordCipher cipher;  // for the chunks
};

std::variant<OpenedHeader, Defect> open_header(const KeyRing& keys, Bytes name, Bytes start) {
    if (auto defect = check_preamble(name, start)) return std::move(*defect);
    const Bytes preamble = start.substr(0, kPreambleBytes);
    const auto key = select_key(keys, preamble);
    if (!key) return Defect{Defect::Kind::wrong_key, std::string{key.error().text()}};
    RecordCipher cipher{*key, std::string{preamble}.append(name)};
    std::string record{start.substr(kPreambleBytes, header_extent(start) - kPreambleBytes)};
    if (!cipher.unprotect(record, false)) return corruption("is corrupt in its header");
    return OpenedHeader{std::move(record), std::move(cipher)};
}

Status read_range(const TempFile& file, std::uint64_t position, std::size_t size, std::string& out) {
    out.resize(size);
    KEEL_TRY(const std::size_t count, file.read(position, out.data(), size));
    out.resize(count);
    return {};
}

Result<std::optional<Defect>> read_chunks(const TempFile& object, std::uint64_t position, RecordCipher& cipher,
                                          const ByteConsumer& consume) {
    constexpr std::size_t kRecordBytes = kChunkBytes + RecordCipher::kTagBytes;
    Decompressor decompressor;
    std::string record;
    for (bool last = false; !last; position += kRecordBytes) {
        KEEL_TRY(read_range(object, position, kRecordBytes, record));
        last = record.size() < kRecordBytes;
        if (!cipher.unprotect(record, last)) {
            const Bytes state = last ? "truncated or corrupt" : "corrupt";
            return std::optional{corruption(fmt::format("is {} after byte {}", state, position))};
        }
        KEEL_TRY(const bool valid, decompressor.feed(record, consume));
        if (!valid || (last && !decompressor.finished())) {
            return std::optional{corruption("is corrupt: it cannot be decompressed")};
        }
    }
    return std::optional<Defect>{};
}

}  // namespace

Status encode_object(const KeyRing& keys, Bytes name, Bytes header, const TempFile& payload, TempFile& out) {
    if (header.size() > kMaxHeaderBytes) {
        return Error{fmt::format("the header of {} has more than {} bytes", name, kMaxHeaderBytes)};
    }
    KEEL_TRY(RecordCipher cipher, write_header(keys, name, header, out));
    ChunkWriter writer{cipher, payload.size(), out};
    KEEL_TRY(payload.read_from(0, [&](Bytes bytes) { return writer.write(bytes); }));
    return writer.finish();
}

std::size_t header_extent(Bytes start) {
    if (start.size() < kPreambleBytes) return kPreambleBytes;
    const std::size_t header_bytes = load_le<std::uint32_t>(&start[kHeaderSizeAt]);
    return kPreambleBytes + std::min(header_bytes, kMaxHeaderBytes) + RecordCipher::kTagBytes;
}

std::variant<std::string, Defect> decode_header(const KeyRing& keys, Bytes name, Bytes start) {
    auto opened = open_header(keys, name, start);
    if (auto* defect = std::get_if<Defect>(&opened)) return std::move(*defect);
    return std::move(std::get<OpenedHeader>(opened).header);
}

Result<std::optional<Defect>> decode_payload(const KeyRing& keys, Bytes name, const TempFile& object,
                                             const ByteConsumer& consume) {
    std::string start;
    KEEL_TRY(read_range(object, 0, kPreambleBytes, start));
    KEEL_TRY(read_range(object, 0, header_extent(start), start));
    auto opened = open_header(keys, name, start);
    if (auto* defect = std::get_if<Defect>(&opened)) return std::optional{std::move(*defect)};
    return read_chunks(object, start.size(), std::get<OpenedHeader>(opened).cipher, consume);
}

}  // namespace keel::backup
