// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_signature.h"

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <cctype>

namespace keel::backup::s3 {
namespace {

using Digest = std::array<unsigned char, 32>;

std::string to_hex(const Digest& digest) {
    std::string text;
    for (const unsigned char byte : digest) text += fmt::format("{:02x}", byte);
    return text;
}

Digest sha256(Bytes data) {
    Digest digest{};
    KEEL_CHECK(EVP_Digest(data.data(), data.size(), digest.data(), nullptr, EVP_sha256(), nullptr) == 1);
    return digest;
}

// None: the algorithm is not available.
Result<std::optional<Digest>> digest_file(const TempFile& file, const EVP_MD* algorithm) {
    const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context{EVP_MD_CTX_new(), EVP_MD_CTX_free};
    KEEL_CHECK(context != nullptr);
    if (EVP_DigestInit_ex(context.get(), algorithm, nullptr) != 1) return std::optional<Digest>{};
    const auto update = [&](Bytes bytes) {
        EVP_DigestUpdate(context.get(), bytes.data(), bytes.size());
        return Status{};
    };
    KEEL_TRY(file.read_from(0, update));
    Digest digest{};
    KEEL_CHECK(EVP_DigestFinal_ex(context.get(), digest.data(), nullptr) == 1);
    return std::optional{digest};
}

template <typename Key>
Digest hmac_sha256(const Key& key, Bytes data) {
    Digest digest{};
    const auto* const input = reinterpret_cast<const unsigned char*>(data.data());
    const int key_size = static_cast<int>(key.size());
    KEEL_CHECK(HMAC(EVP_sha256(), key.data(), key_size, input, data.size(), digest.data(), nullptr) != nullptr);
    return digest;
}

std::string format_timestamp(std::time_t time) {
    std::tm parts{};
    ::gmtime_r(&time, &parts);
    std::array<char, 32> text{};
    return {text.data(), std::strftime(text.data(), text.size(), "%Y%m%dT%H%M%SZ", &parts)};
}

}  // namespace

std::string uri_encode(Bytes text, Bytes kept) {
    std::string encoded;
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if (std::isalnum(byte) != 0 || Bytes{"-._~"}.find(c) != Bytes::npos || kept.find(c) != Bytes::npos) {
            encoded += c;
        } else {
            encoded += fmt::format("%{:02X}", byte);
        }
    }
    return encoded;
}

Result<std::string> hash_body(const HttpRequest& request) {
    if (request.body == nullptr) return to_hex(sha256(""));
    KEEL_TRY(const std::optional<Digest> digest, digest_file(*request.body, EVP_sha256()));
    KEEL_CHECK(digest.has_value());
    return to_hex(*digest);
}

Result<std::string> content_md5(const TempFile& body) {
    constexpr int kMd5Bytes = 16;
    KEEL_TRY(const std::optional<Digest> digest, digest_file(body, EVP_md5()));
    std::array<unsigned char, 32> base64{};
    const int size = digest ? EVP_EncodeBlock(base64.data(), digest->data(), kMd5Bytes) : 0;
    return std::string{base64.begin(), base64.begin() + size};
}

void sign_request(HttpRequest& request, Bytes body_hash, const Credentials& credentials, Bytes region,
                  std::time_t now) {
    const std::string timestamp = format_timestamp(now);
    const std::string date = timestamp.substr(0, 8);
    request.headers["host"] = request.host;
    request.headers["x-amz-content-sha256"] = body_hash;
    request.headers["x-amz-date"] = timestamp;
    if (!credentials.session_token.empty()) request.headers["x-amz-security-token"] = credentials.session_token;

    std::string lines;
    std::string names;
    for (const auto& [name, value] : request.headers) {
        lines += fmt::format("{}:{}\n", name, value);
        names.append(names.empty() ? "" : ";").append(name);
    }
    const std::string canonical =
        fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, request.path, request.query, lines, names, body_hash);
    const std::string scope = fmt::format("{}/{}/s3/aws4_request", date, region);
    const std::string to_sign =
        fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", timestamp, scope, to_hex(sha256(canonical)));

    Digest key = hmac_sha256("AWS4" + credentials.secret_key, date);
    for (const Bytes part : {region, Bytes{"s3"}, Bytes{"aws4_request"}}) key = hmac_sha256(key, part);
    request.headers["authorization"] =
        fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}", credentials.access_key, scope,
                    names, to_hex(hmac_sha256(key, to_sign)));
}

}  // namespace keel::backup::s3
