// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/codec.h"

#include <fmt/core.h>

#include <catch2/catch.hpp>

#include "persistence/tier/adaptive_compressor.h"
#include "persistence/tier/log_file.h"

namespace keel::tier {
namespace {

std::string login_document(int id) {
    return fmt::format(R"({{"user":{},"locale":"en-GB","roles":["reader","editor"],"last_seen":{}}})", id, id * 7919);
}

std::string link_fragment(int id) {
    return fmt::format("<li class=PRODUCT><a href=/SHOP/ITEM/{} title=DETAILS>VIEW THIS OFFER</a></li>", id * 31);
}

TEST_CASE("tier codec: each kind of value gets a dictionary, although it is too short to shrink without one") {
    Dictionaries dictionaries;
    AdaptiveCompressor compressor{dictionaries};
    Decompressor decompressor{dictionaries};
    for (int i = 0; i < 8; ++i) compressor.add_spare_codec(dictionaries.reserve({}).value());
    for (const auto make : {login_document, link_fragment}) {
        std::string envelope;
        CHECK_FALSE(compressor.compress(make(0), envelope));
        for (int i = 0; i < 6000; ++i, envelope.clear()) compressor.compress(make(i), envelope);
    }
    for (const std::string& image : {login_document(54321), link_fragment(54321)}) {
        std::string envelope;
        REQUIRE(compressor.compress(image, envelope));
        CHECK(decompressor.image_of(envelope).value_or("") == image);
        CHECK_FALSE(decompressor.image_of(envelope.substr(0, envelope.size() - 1)));
    }
}

TEST_CASE("tier extent: a buffer has whole pages of 64 KB to itself") {
    constexpr std::size_t kPageBytes = 65536;
    const Extent first{{4096, 100}, kPageBytes};
    const Extent second{{4096, 100}, kPageBytes};
    CHECK(first.size() == kBlockBytes);
    CHECK(first.memory_bytes() == kPageBytes);
    for (const Extent* const extent : {&first, &second})
        CHECK(reinterpret_cast<std::uintptr_t>(extent->data()) % kPageBytes == 0);
}

TEST_CASE("tier codec: a dictionary is kept while a blob, a segment or a compressor uses it") {
    Dictionaries dictionaries;
    std::vector<Codec> codecs;
    while (const auto codec = dictionaries.reserve({})) codecs.push_back(*codec);
    REQUIRE(codecs.size() == 62);
    const std::uint8_t id = codecs.back().id;
    codecs.pop_back();
    CHECK_FALSE(dictionaries.reserve(CodecSet{}.set(id)));
    cold::Ref blob = cold::Ref::in_memory(std::string(1, static_cast<char>(id)), 0);
    CHECK_FALSE(dictionaries.reserve({}));
    blob = {};
    CHECK(dictionaries.reserve({}).value().id == id);
}

}  // namespace
}  // namespace keel::tier
