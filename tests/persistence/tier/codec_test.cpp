// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/tier/codec.h"

#include <fmt/core.h>

#include <catch2/catch.hpp>
#include <thread>

#include "persistence/tier/dictionary_trainer.h"

namespace keel::tier {
namespace {

std::string login_document(int id) {
    return fmt::format(R"({{"user":{},"locale":"en-GB","roles":["reader","editor"],"last_seen":{}}})", id, id * 7919);
}

std::string train_on_logins(DictionaryTrainer& trainer, std::int64_t now_us) {
    for (int i = 0; i < 2000; ++i) trainer.offer_sample(login_document(i));
    REQUIRE(trainer.buffer_bytes() != 0);
    std::optional<std::string> dictionary;
    for (; trainer.buffer_bytes() != 0; std::this_thread::sleep_for(std::chrono::milliseconds{1}))
        dictionary = trainer.take_dictionary(now_us);
    return dictionary.value();
}

TEST_CASE("tier codec: a trained dictionary compresses a value that is too short without one") {
    DictionaryTrainer trainer;
    Dictionaries dictionaries;
    const Codec codec = dictionaries.add(train_on_logins(trainer, 0), {}).value();
    const std::string image = login_document(54321);
    std::string envelope;
    Compressor compressor;
    CHECK_FALSE(compressor.compress(image, {}, envelope));
    CHECK(envelope.empty());
    REQUIRE(compressor.compress(image, codec, envelope));
    Decompressor decompressor{dictionaries};
    CHECK(decompressor.image_of(envelope).value_or("") == image);
    CHECK_FALSE(decompressor.image_of(envelope.substr(0, envelope.size() - 1)));
}

TEST_CASE("tier codec: training is repeated when the ratio has fallen by a fifth") {
    constexpr std::int64_t kLaterUs = 60'000'000;
    DictionaryTrainer trainer;
    train_on_logins(trainer, 0);
    trainer.note_compressed(5000, 3000, 1000, kLaterUs);
    trainer.note_compressed(5000, 2500, 1000, kLaterUs);
    trainer.offer_sample("ignored");
    CHECK(trainer.buffer_bytes() == 0);
    trainer.note_compressed(5000, 2300, 1000, kLaterUs);
    train_on_logins(trainer, kLaterUs);
    CHECK(trainer.trained_count() == 2);
}

TEST_CASE("tier codec: a dictionary is kept while a blob, a segment or a compressor uses it") {
    Dictionaries dictionaries;
    const std::string content = login_document(1);
    std::vector<Codec> codecs;
    while (const auto codec = dictionaries.add(content, {})) codecs.push_back(*codec);
    REQUIRE(codecs.size() == 14);
    const std::uint8_t id = codecs.back().id;
    codecs.pop_back();
    CHECK_FALSE(dictionaries.add(content, CodecSet{}.set(id)));
    cold::Ref blob = cold::Ref::in_memory(std::string(1, static_cast<char>(id)), 0);
    CHECK_FALSE(dictionaries.add(content, {}));
    blob = {};
    CHECK(dictionaries.add(content, {}).value().id == id);
}

}  // namespace
}  // namespace keel::tier
