// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/envelope.h"

#include <xxhash.h>

#include <random>

#include "tests/support/seed.h"
#include "tests/tools/backup/store/scratch.h"
#include "tools/backup/store/record_cipher.h"

namespace keel::backup::testing {
namespace {

constexpr Bytes kName = "000001/log-0000000007";
constexpr std::size_t kChunkRecord = 64 * 1024 + 16;

std::string incompressible(std::size_t size) {
    std::mt19937 random{test_seed()};
    std::string bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random());
    return bytes;
}

std::string from_hex(const std::string& digits) {
    std::string bytes;
    for (std::size_t i = 0; i < digits.size(); i += 2)
        bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
    return bytes;
}

struct EnvelopeFixture : Scratch {
    // One key for each digit.
    void use_keys(Bytes digits) {
        std::string text;
        for (const char digit : digits) text += std::string(64, digit) + '\n';
        keys = digits.empty() ? KeyRing{} : value_of(KeyRing::load(write("keys", text)));
    }

    [[nodiscard]] std::string encode(Bytes header, Bytes payload) const {
        TempFile out = temp_file();
        REQUIRE(encode_object(keys, kName, header, temp_file(payload), out));
        return contents(out);
    }

    std::optional<Defect::Kind> decode(Bytes object, Bytes name = kName) {
        decoded.clear();
        const auto defect = value_of(decode_payload(keys, name, temp_file(object), [&](Bytes bytes) {
            decoded += bytes;
            return Status{};
        }));
        return defect ? std::optional{defect->kind} : std::nullopt;
    }

    KeyRing keys;
    std::string decoded;
};

}  // namespace

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: payloads of any size are decoded") {
    use_keys(GENERATE(Bytes{""}, Bytes{"a"}));
    const std::string noise = incompressible(600'000);
    std::vector<std::string> payloads{"", "x", noise, std::string(2 << 20, 'z')};
    for (std::size_t size = 65'520; size < 65'532; ++size) payloads.push_back(noise.substr(0, size));
    bool saw_empty_last_chunk = false;
    for (const std::string& payload : payloads) {
        CAPTURE(payload.size());
        const std::string object = encode("", payload);
        CHECK_FALSE(decode(object));
        CHECK((decoded == payload));
        CHECK(decode(object.substr(0, object.size() - 16)) == Defect::Kind::corrupt);
        saw_empty_last_chunk |= object.size() == header_extent(object) + kChunkRecord + 16;
    }
    CHECK(saw_empty_last_chunk);
    CHECK(encode("", payloads[3]).size() < 1000);
}

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: the header is decoded alone, and hidden by a key") {
    use_keys(GENERATE(Bytes{""}, Bytes{"a"}));
    const std::string header(kMaxHeaderBytes, 'h');
    const std::string object = encode(header, "payload");
    const std::string start = object.substr(0, header_extent(object.substr(0, 4096)));
    CHECK((std::get<std::string>(decode_header(keys, kName, start)) == header));
    for (const Bytes secret : {"hhhhhhhh", "payload"})
        CHECK((object.find(secret) != std::string::npos) == keys.empty());
    TempFile out = temp_file();
    CHECK_FALSE(encode_object(keys, kName, header + 'h', temp_file(), out));
}

TEST_CASE_METHOD(EnvelopeFixture,
                 "backup envelope: any flipped bit, truncation, appended byte or other name is corruption") {
    use_keys(GENERATE(Bytes{""}, Bytes{"a"}));
    const std::string object = encode("header", "payload");
    for (std::size_t position = 0; position < object.size(); ++position) {
        CAPTURE(position);
        CHECK(decode(object.substr(0, position)) == Defect::Kind::corrupt);
        for (int bit = 0; bit < 8; ++bit) {
            std::string altered = object;
            altered[position] = static_cast<char>(altered[position] ^ (1 << bit));
            CHECK(decode(altered) == Defect::Kind::corrupt);
            CHECK(decoded.empty());
            CHECK(header_extent(altered) < kMaxHeaderBytes + 100);
            CHECK(std::holds_alternative<Defect>(decode_header(keys, kName, altered)) ==
                  (position < header_extent(object)));
        }
    }
    CHECK(decode(object + '\0') == Defect::Kind::corrupt);
    CHECK(decode(object, "000001/log-0000000008") == Defect::Kind::corrupt);
}

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: chunks cannot be reordered, dropped or taken from another object") {
    use_keys(GENERATE(Bytes{""}, Bytes{"a"}));
    const std::string payload = incompressible(300'000);
    const std::string object = encode("header", payload);
    const std::string head = object.substr(0, header_extent(object));
    const auto with_chunks = [&](std::initializer_list<std::size_t> numbers) {
        std::string bytes = head;
        for (const std::size_t number : numbers)
            bytes += object.substr(head.size() + number * kChunkRecord, kChunkRecord);
        return bytes;
    };
    CHECK_FALSE(decode(with_chunks({0, 1, 2, 3, 4})));
    for (const std::string& altered :
         {with_chunks({0, 3, 2, 1, 4}), with_chunks({0, 1, 2, 4}), with_chunks({0, 1, 2, 3}),
          head + encode("header", payload).substr(head.size())}) {
        CHECK(decode(altered) == Defect::Kind::corrupt);
        CHECK(payload.starts_with(decoded));
    }
}

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: the first key encrypts and all keys decrypt") {
    const std::string plain = encode("header", "payload");
    use_keys("ab");
    const std::string encrypted = encode("header", "payload");
    CHECK(decode(plain) == Defect::Kind::wrong_key);
    use_keys("ca");
    CHECK_FALSE(decode(encrypted));
    use_keys("b");
    CHECK(decode(encrypted) == Defect::Kind::wrong_key);
    use_keys("");
    CHECK(decode(encrypted) == Defect::Kind::wrong_key);
}

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: a valid preamble checksum permits no other version or name") {
    use_keys(GENERATE(Bytes{""}, Bytes{"a"}));
    std::string object = encode("header", "payload");
    const auto decode_with_checksum = [&](Bytes name) {
        const std::string covered = object.substr(0, 56).append(name);
        store_le(&object[56], XXH3_64bits(covered.data(), covered.size()));
        return decode(object, name);
    };
    CHECK(decode_with_checksum("other") == Defect::Kind::corrupt);
    CHECK_FALSE(decode_with_checksum(kName));
    object[8] = 2;
    CHECK(decode_with_checksum(kName) == Defect::Kind::newer_format);
}

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: the payload must be one complete frame with a bounded window") {
    const auto decode_frame = [&](const std::string& digits) {
        const std::string preamble = encode("", "").substr(0, 64);
        RecordCipher cipher{std::nullopt, preamble + std::string{kName}};
        std::string header;
        std::string chunk = from_hex(digits);
        cipher.protect(header, false);
        cipher.protect(chunk, true);
        return decode(preamble + header + chunk);
    };
    CHECK_FALSE(decode_frame("28b52ffd006809000078"));                     // a window of 8 MiB
    CHECK(decode_frame("28b52ffd007009000078") == Defect::Kind::corrupt);  // 16 MiB
    CHECK(decode_frame("28b52ffd0068090000") == Defect::Kind::corrupt);
    CHECK(decode_frame("28b52ffd00680900007800") == Defect::Kind::corrupt);
}

TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: an error of the consumer is not a defect") {
    const auto fail = [](Bytes) { return Error{"disk full"}; };
    CHECK(error_of(decode_payload(keys, kName, temp_file(encode("", "payload")), fail)) == "disk full");
}

// These objects were built from docs/reference/backup-format.md by another program.
TEST_CASE_METHOD(EnvelopeFixture, "backup envelope: objects of format version 1 stay readable") {
    const std::string plain = from_hex(
        "4b45454c424b555001000000060000000000000000000000000102030405060708090a0b0c0d0e0f1011121314151617"
        "18191a1b1c1d1e1f1c0e7a600ead8c5a686561646572b728112eea713583c555410be7d6663828b52ffd045839000070"
        "61796c6f61645c2c2273ae83fe786d4bafdd4be7f1037e13c5f6");
    const std::string encrypted = from_hex(
        "4b45454c424b5550010001000600000065d953d40d29deff000102030405060708090a0b0c0d0e0f1011121314151617"
        "18191a1b1c1d1e1f47460898ef681e6e95f58f0420d16e78f14fb3f022435c431cfaeb52c67b0e65233f7bab173e8d3c"
        "274f6a4c3f89122f51606a92347523a923a63dc8569b82300b13");
    use_keys(GENERATE(Bytes{""}, Bytes{"a"}));
    const std::string& object = keys.empty() ? plain : encrypted;
    CHECK(std::get<std::string>(decode_header(keys, kName, object)) == "header");
    CHECK_FALSE(decode(object));
    CHECK(decoded == "payload");
}

TEST_CASE_METHOD(Scratch, "backup key file: accepts comments, CRLF and a BOM, and quotes no invalid line") {
    const std::string key(64, 'a');
    const KeyRing ring = value_of(
        KeyRing::load(write("keys", "\xEF\xBB\xBF" + key + "\r\n\r\n# old\n " + std::string(64, 'F') + " # 2025")));
    REQUIRE(ring.keys().size() == 2);
    CHECK(ring.keys()[0][31] == 0xAA);
    CHECK(ring.keys()[1][0] == 0xFF);
    for (const std::string& line : {key + 'a', key.substr(1), key.substr(1) + 'g', '-' + key.substr(1)}) {
        const std::string error = error_of(KeyRing::load(write("keys", '\n' + line)));
        CHECK(error.starts_with("line 2 of the key file"));
        CHECK(error.find("aaaaaaaa") == std::string::npos);
    }
    CHECK_FALSE(KeyRing::load(write("keys", "# no key\n")));
    CHECK_FALSE(KeyRing::load(path("missing")));
}

}  // namespace keel::backup::testing
