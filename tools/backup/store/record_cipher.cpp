// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/record_cipher.h"

#include <openssl/kdf.h>
#include <xxhash.h>

namespace keel::backup {
namespace {

const unsigned char* octets(Bytes bytes) { return reinterpret_cast<const unsigned char*>(bytes.data()); }
int octet_count(Bytes bytes) { return static_cast<int>(bytes.size()); }

// For calls whose success does not depend on the input.
void check_openssl(int result) { KEEL_CHECK(result > 0); }

}  // namespace

ObjectKey ObjectKey::derive(const KeyRing::Key& master, Bytes salt) {
    constexpr Bytes kInfo = "keel-backup 1";
    const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> hkdf{EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr),
                                                                           EVP_PKEY_CTX_free};
    check_openssl(EVP_PKEY_derive_init(hkdf.get()));
    check_openssl(EVP_PKEY_CTX_set_hkdf_md(hkdf.get(), EVP_sha256()));
    check_openssl(EVP_PKEY_CTX_set1_hkdf_key(hkdf.get(), master.data(), static_cast<int>(master.size())));
    check_openssl(EVP_PKEY_CTX_set1_hkdf_salt(hkdf.get(), octets(salt), octet_count(salt)));
    check_openssl(EVP_PKEY_CTX_add1_hkdf_info(hkdf.get(), octets(kInfo), octet_count(kInfo)));
    std::array<unsigned char, sizeof(key) + sizeof(check)> output{};
    std::size_t size = output.size();
    check_openssl(EVP_PKEY_derive(hkdf.get(), output.data(), &size));
    return {load<KeyRing::Key>(output.data()), load_le<std::uint64_t>(output.data() + sizeof(key))};
}

RecordCipher::RecordCipher(const std::optional<ObjectKey>& key, std::string context) : previous_(std::move(context)) {
    if (!key) return;
    gcm_.reset(EVP_CIPHER_CTX_new());
    KEEL_CHECK(gcm_ != nullptr);
    check_openssl(EVP_EncryptInit_ex(gcm_.get(), EVP_aes_256_gcm(), nullptr, key->key.data(), nullptr));
}

void RecordCipher::protect(std::string& data, bool last) {
    const Nonce nonce = next_nonce(last);
    previous_ = gcm_ ? encrypt(nonce, data) : checksum(nonce, data);
    data += previous_;
}

bool RecordCipher::unprotect(std::string& record, bool last) {
    if (record.size() < kTagBytes) return false;
    std::string tag = record.substr(record.size() - kTagBytes);
    record.resize(record.size() - kTagBytes);
    const Nonce nonce = next_nonce(last);
    const bool valid = gcm_ ? decrypt(nonce, record, tag) : checksum(nonce, record) == tag;
    previous_ = std::move(tag);
    return valid;
}

RecordCipher::Nonce RecordCipher::next_nonce(bool last) {
    Nonce nonce{};
    store_le(nonce.data(), number_++);
    nonce[sizeof(number_)] = last ? 1 : 0;
    return nonce;
}

std::string RecordCipher::checksum(const Nonce& nonce, Bytes data) const {
    const std::string context = previous_ + std::string{nonce.begin(), nonce.end()};
    const auto hash = XXH3_128bits_withSeed(data.data(), data.size(), XXH3_64bits(context.data(), context.size()));
    std::string tag(kTagBytes, '\0');
    store_le(tag.data(), hash.low64);
    store_le(tag.data() + sizeof(hash.low64), hash.high64);
    return tag;
}

std::string RecordCipher::encrypt(const Nonce& nonce, std::string& data) {
    check_openssl(EVP_EncryptInit_ex(gcm_.get(), nullptr, nullptr, nullptr, nonce.data()));
    transform(data);
    unsigned char no_output = 0;
    int size = 0;
    check_openssl(EVP_EncryptFinal_ex(gcm_.get(), &no_output, &size));
    std::string tag(kTagBytes, '\0');
    check_openssl(EVP_CIPHER_CTX_ctrl(gcm_.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data()));
    return tag;
}

bool RecordCipher::decrypt(const Nonce& nonce, std::string& data, std::string& tag) {
    check_openssl(EVP_DecryptInit_ex(gcm_.get(), nullptr, nullptr, nullptr, nonce.data()));
    transform(data);
    check_openssl(EVP_CIPHER_CTX_ctrl(gcm_.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()));
    unsigned char no_output = 0;
    int size = 0;
    return EVP_DecryptFinal_ex(gcm_.get(), &no_output, &size) > 0;
}

void RecordCipher::transform(std::string& data) {
    auto* const buffer = reinterpret_cast<unsigned char*>(data.data());
    int size = 0;
    check_openssl(EVP_CipherUpdate(gcm_.get(), nullptr, &size, octets(previous_), octet_count(previous_)));
    check_openssl(EVP_CipherUpdate(gcm_.get(), buffer, &size, buffer, octet_count(data)));
}

}  // namespace keel::backup
