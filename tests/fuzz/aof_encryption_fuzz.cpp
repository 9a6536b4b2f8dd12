// SPDX-License-Identifier: BSD-3-Clause
//
// The seeds are variants of tests/persistence/encryption/version_1.bin. Whatever becomes of that file, a reader gets
// only its plaintext, at the right offsets, and the file can be truncated within what was read, and continued.
#include "tests/support/encrypted_disk.h"

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace keel;
    constexpr Bytes kPlaintext = "*1\r\n$4\r\nPING\r\n*2\r\n$4\r\nINCR\r\n$1\r\na\r\n";
    EncryptedDisk store;
    store.disk.put("f", {reinterpret_cast<const char*>(data), size});
    const auto key = store.files.key_of("f");
    if (!key || key->kind == encryption::FileKey::Kind::plain) return 0;

    const Decrypted read = decrypt_file(store.files, "f", 0, size % 20 + 1);
    KEEL_CHECK(kPlaintext.starts_with(read.bytes));
    KEEL_CHECK(!read.status || *store.files.size("f") == read.bytes.size());
    const std::size_t offset = size % kPlaintext.size();
    KEEL_CHECK(kPlaintext.substr(offset).starts_with(decrypt_file(store.files, "f", offset).bytes));

    const auto file = store.files.open_append("f");
    if (!file) return 0;
    const std::string kept = read.bytes.substr(0, offset);
    KEEL_CHECK((*file)->truncate(kept.size()) && append_all(**file, "next"));
    const Decrypted repaired = decrypt_file(store.files, "f");
    KEEL_CHECK(repaired.status && repaired.torn_bytes == 0 && repaired.bytes == kept + "next");
    return 0;
}
