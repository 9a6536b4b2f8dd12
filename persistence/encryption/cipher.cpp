// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/encryption/cipher.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <sys/random.h>

#include <algorithm>
#include <cerrno>
#include <climits>

#include "protocol/base/check.h"

namespace keel::encryption {
namespace {

const unsigned char* octets(Bytes bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); }
Bytes view_of(std::span<const unsigned char> data) { return {reinterpret_cast<const char*>(data.data()), data.size()}; }

// For calls whose success does not depend on the input.
void check_openssl(int result) { KEEL_CHECK(result > 0); }

// Looking an algorithm up takes locks, so it happens once. Never freed: other threads may outlive main().
struct Algorithms {
    Algorithms() {
        KEEL_CHECK(gcm != nullptr && hmac != nullptr);
        hmac_sha256 = EVP_MAC_CTX_new(hmac);
        KEEL_CHECK(hmac_sha256 != nullptr);
        char digest[] = "SHA256";
        const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                         OSSL_PARAM_END};
        const Key unused{};  // a context without a key cannot be copied
        check_openssl(EVP_MAC_init(hmac_sha256, unused.data(), unused.size(), parameters));
    }

    EVP_CIPHER* gcm = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
    EVP_MAC* hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    EVP_MAC_CTX* hmac_sha256 = nullptr;
};

const Algorithms& algorithms() {
    static const Algorithms fetched;
    return fetched;
}

Key hmac_sha256(Bytes key, std::initializer_list<Bytes> message) {
    const std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> context{EVP_MAC_CTX_dup(algorithms().hmac_sha256),
                                                                            EVP_MAC_CTX_free};
    KEEL_CHECK(context != nullptr);
    check_openssl(EVP_MAC_init(context.get(), octets(key), key.size(), nullptr));
    for (const Bytes piece : message) check_openssl(EVP_MAC_update(context.get(), octets(piece), piece.size()));
    Key result{};
    std::size_t size = 0;
    check_openssl(EVP_MAC_final(context.get(), result.data(), &size, result.size()));
    return result;
}

EVP_CIPHER_CTX* as_gcm(void* context) { return static_cast<EVP_CIPHER_CTX*>(context); }

// Without `out`, the input is associated data.
void update_gcm(EVP_CIPHER_CTX* gcm, Bytes in, char* out) {
    constexpr std::size_t kMaxStepBytes = 1 << 30;  // OpenSSL counts in int
    for (std::size_t done = 0; done < in.size(); done += kMaxStepBytes) {
        const Bytes step = in.substr(done, kMaxStepBytes);
        auto* const to = out != nullptr ? reinterpret_cast<unsigned char*>(out + done) : nullptr;
        int size = 0;
        check_openssl(EVP_CipherUpdate(gcm, to, &size, octets(step), static_cast<int>(step.size())));
    }
}

bool finish_gcm(EVP_CIPHER_CTX* gcm) {
    unsigned char no_output = 0;
    int size = 0;
    return EVP_CipherFinal_ex(gcm, &no_output, &size) > 0;
}

}  // namespace

void fill_random(std::span<unsigned char> out) {
    while (!out.empty()) {
        const ssize_t count = ::getrandom(out.data(), out.size(), 0);
        if (count < 0 && errno == EINTR) continue;
        KEEL_CHECK(count > 0);
        out = out.subspan(static_cast<std::size_t>(count));
    }
}

// OpenSSL's own HKDF looks HMAC up in every call, which could deadlock in a forked child.
void derive_bytes(const Key& master, Bytes salt, Bytes info, std::span<unsigned char> out) {
    KEEL_CHECK(!salt.empty() && out.size() <= UCHAR_MAX * sizeof(Key));
    const Key extracted = hmac_sha256(salt, {view_of(master)});
    Key block{};
    for (unsigned char number = 1; !out.empty(); ++number) {
        block = hmac_sha256(view_of(extracted), {number == 1 ? "" : view_of(block), info, view_of({&number, 1})});
        const std::size_t count = std::min(out.size(), block.size());
        std::copy_n(block.begin(), count, out.begin());
        out = out.subspan(count);
    }
}

Cipher::Cipher(const Key& key)
    : context_(EVP_CIPHER_CTX_new(), [](void* context) { EVP_CIPHER_CTX_free(as_gcm(context)); }) {
    KEEL_CHECK(context_ != nullptr);
    check_openssl(EVP_EncryptInit_ex2(as_gcm(context_.get()), algorithms().gcm, key.data(), nullptr, nullptr));
}

void Cipher::encrypt(const Nonce& nonce, Bytes associated, Bytes plaintext, char* out, char* tag) {
    begin_message(nonce, associated);
    encrypt_piece(plaintext, out);
    end_message(tag);
}

void Cipher::begin_message(const Nonce& nonce, Bytes associated) {
    EVP_CIPHER_CTX* const gcm = as_gcm(context_.get());
    check_openssl(EVP_EncryptInit_ex2(gcm, nullptr, nullptr, nonce.data(), nullptr));
    update_gcm(gcm, associated, nullptr);
}

void Cipher::encrypt_piece(Bytes plaintext, char* out) { update_gcm(as_gcm(context_.get()), plaintext, out); }

void Cipher::end_message(char* tag) {
    EVP_CIPHER_CTX* const gcm = as_gcm(context_.get());
    check_openssl(finish_gcm(gcm));
    check_openssl(EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag));
}

bool Cipher::decrypt(const Nonce& nonce, Bytes associated, Bytes ciphertext, char* out, const char* tag) {
    EVP_CIPHER_CTX* const gcm = as_gcm(context_.get());
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, const_cast<char*>(tag), kTagBytes), OSSL_PARAM_END};
    check_openssl(EVP_DecryptInit_ex2(gcm, nullptr, nullptr, nonce.data(), parameters));
    update_gcm(gcm, associated, nullptr);
    update_gcm(gcm, ciphertext, out);
    return finish_gcm(gcm);
}

}  // namespace keel::encryption
