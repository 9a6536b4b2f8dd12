// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/encodings/lzf_encoder.h"

#include <liblzf/lzf.h>

#include <array>
#include <catch2/catch.hpp>
#include <cstring>
#include <string>
#include <vector>

#include "datatypes/encodings/lzf.h"
#include "protocol/base/random.h"

using namespace keel;

namespace {

// Has no spare capacity, so that ASan detects an access beyond it.
std::vector<char> compressible_text(Random& random, std::size_t size) {
    const std::uint64_t letters = 1 + random.next() % 40;
    std::string text;
    while (text.size() < size) {
        if (random.next() % 8 == 0 && !text.empty())
            text += text.substr(random.next() % text.size(), random.next() % 300);
        else
            text += static_cast<char>(200 + random.next() % letters);
    }
    return {text.begin(), text.begin() + static_cast<std::ptrdiff_t>(size)};
}

// liblzf keeps its hash table on the stack without initializing it, so its output can depend on earlier calls.
[[gnu::noinline, gnu::no_sanitize_address]] void clear_lzf_stack() {
    std::array<char, std::size_t{600} * 1024> stack;  // NOLINT(cppcoreguidelines-pro-type-member-init): cleared below
    explicit_bzero(stack.data(), stack.size());
}

}  // namespace

TEST_CASE("lzf encoder: the output and the decision to give up are those of liblzf") {
    Random random{5};
    int compressed = 0;
    int refused = 0;
    for (std::size_t i = 0; i < 6000; ++i) {
        const std::size_t size = 1 + random.next() % (i % 10 == 0 ? kLzfMaxShortBytes : 80);
        const std::vector<char> text = compressible_text(random, size);
        const std::size_t room = 1 + random.next() % (size + 10);
        std::string expected(room, '\0');
        clear_lzf_stack();
        const unsigned bytes =
            lzf_compress(text.data(), static_cast<unsigned>(size), expected.data(), static_cast<unsigned>(room));
        std::vector<char> output(room);
        REQUIRE(lzf_encode({text.data(), size}, output.data(), room) == bytes);
        REQUIRE(Bytes{output.data(), bytes} == Bytes{expected.data(), bytes});
        ++(bytes == 0 ? refused : compressed);
    }
    CHECK(compressed > 1000);
    CHECK(refused > 1000);
}

TEST_CASE("lzf encoder: nothing is written without room") {
    char output = 'x';
    CHECK(lzf_encode("aaaaaaaaaaaaaaaaaaaaaaaa", &output, 0) == 0);
    CHECK(output == 'x');
}

TEST_CASE("lzf encoder: texts on both sides of the limit for short ones decode") {
    Random random{6};
    for (const std::size_t size : {kLzfMaxShortBytes - 1, kLzfMaxShortBytes, kLzfMaxShortBytes + 1}) {
        const std::vector<char> text = compressible_text(random, size);
        std::vector<char> output(size);
        const std::size_t bytes = lzf_encode({text.data(), size}, output.data(), size);
        std::vector<char> decoded(size);
        REQUIRE(lzf_unfold({output.data(), bytes}, decoded.data(), size, size));
        CHECK(decoded == text);
    }
}

TEST_CASE("lzf encoder: a long text is compressed even if much of it is random") {
    Random random{7};
    const auto noise = [&random](std::size_t size) {
        std::string text(size, '\0');
        for (char& byte : text) byte = static_cast<char>(random.next());
        return text;
    };
    const auto repeated = [](int times, const auto& part) {
        std::string text;
        while (times-- > 0) text += part();
        return text;
    };
    const auto is_compressed = [](const std::string& text) {
        std::string output(text.size() - 4, '\0');
        return lzf_encode(text, output.data(), output.size()) != 0;
    };
    const std::string period = noise(5000);
    CHECK_FALSE(is_compressed(noise(100'000)));
    CHECK(is_compressed(repeated(20, [&period] { return std::string{period}; })));
    CHECK(is_compressed(repeated(1000, [&noise] { return "a constant header" + noise(80); })));
    std::string header;
    while (header.size() < 200) header += static_cast<char>('!' + random.below(90));
    CHECK(is_compressed(repeated(100, [&] { return header + noise(800); })));
    CHECK(is_compressed(noise(80'000) + std::string(20'000, 'x')));
    CHECK(is_compressed(noise(10'000) + std::string(6000, '\0') + noise(80'000)));
}
