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
