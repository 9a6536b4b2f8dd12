// SPDX-License-Identifier: BSD-3-Clause
#include "replication/stream_reader.h"

#include <fmt/core.h>
#include <catch2/catch.hpp>

#include "persistence/effect_stream.h"
#include "protocol/base/random.h"
#include "protocol/resp/request_writer.h"
#include "tests/sim/model_data.h"

namespace keel::repl {

namespace {

struct Heard final : StreamListener {
    void on_applied(const AppliedPart& part) override {
        all += part.bytes;
        if (part.data) data += part.bytes;
        db = part.db_after;
    }
    void on_ack_wanted(bool, bool) override { ++acks; }
    void on_record(Bytes text) override { records += text; }
    std::string all;
    std::string data;
    std::string records;
    int acks = 0;
    int db = 0;
};

std::string command(std::initializer_list<Bytes> words) {
    std::string out;
    append_request(out, words);
    return out;
}

}  // namespace

TEST_CASE("stream reader: however the stream is cut, the same data and the same bytes come out") {
    Random random{7};
    for (int round = 0; round < 200; ++round) {
        EffectStream stream;
        sim::ModelData primary;
        for (int i = 0; i < 60; ++i) {
            const int db = static_cast<int>(random.below(3));
            stream.begin();
            for (std::uint64_t n = 1 + random.below(3); n > 0; --n) {
                const std::string key = fmt::format("k{}", random.below(5));
                primary.select(db);
                const std::vector<Bytes> words{"INCR", key};
                primary.run(words);
                stream.command(db, words);
            }
            stream.end();
        }
        const std::string bytes{stream.bytes().text()};
        sim::ModelData replica;
        Heard heard;
        StreamReader reader{replica, heard};
        reader.begin(0);
        std::string input;
        for (std::size_t at = 0; at < bytes.size();) {
            const std::size_t some = std::min<std::size_t>(bytes.size() - at, 1 + random.below(200));
            input.append(bytes, at, some);
            at += some;
            const auto taken = reader.take(input, 1 + random.below(300));
            REQUIRE(taken.status);
            input.erase(0, taken.bytes);
        }
        const auto taken = reader.take(input, input.size() + 1);
        CHECK(taken.bytes == input.size());
        CHECK(heard.all == bytes);
        CHECK(heard.data == bytes);
        CHECK(replica.keys.text() == primary.keys.text());
        CHECK(reader.database() == stream.selected());
    }
}

TEST_CASE("stream reader: pings and messages are passed on as nothing that the AOF needs") {
    sim::ModelData data;
    Heard heard;
    StreamReader reader{data, heard};
    reader.begin(1);
    const std::string set = command({"SET", "a", "1"});
    const std::string stream =
        set + command({"PING"}) + command({"PING", "keel1 epoch 3 x"}) + command({"REPLCONF", "GETACK", "*"}) + set;
    CHECK(reader.take(stream, stream.size()).bytes == stream.size());
    CHECK(heard.all == stream);
    CHECK(heard.data == set + set);
    CHECK(heard.records == "epoch 3 x");
    CHECK(heard.acks == 1);
    sim::ModelKeys expected;
    expected.set(1, "a", 1);
    CHECK(data.keys.text() == expected.text());
}

TEST_CASE("stream reader: half a transaction is neither applied nor passed on") {
    sim::ModelData data;
    Heard heard;
    StreamReader reader{data, heard};
    reader.begin(0);
    const std::string begun = command({"MULTI"}) + command({"SELECT", "2"}) + command({"SET", "a", "1"});
    CHECK(reader.take(begun, begun.size()).bytes == begun.size());
    CHECK(heard.all.empty());
    CHECK(reader.database() == 0);
    reader.begin(reader.database());  // the link was lost
    const std::string again = begun + command({"EXEC"});
    CHECK(reader.take(again, again.size()).bytes == again.size());
    CHECK(heard.all == again);
    sim::ModelKeys expected;
    expected.set(2, "a", 1);
    CHECK(data.keys.text() == expected.text());
    CHECK(reader.database() == 2);
}

TEST_CASE("stream reader: what is no command ends it") {
    sim::ModelData data;
    Heard heard;
    StreamReader reader{data, heard};
    reader.begin(0);
    CHECK(!reader.take("HTTP/1.1 200 OK\r\n\r\n", 100).status);
}

}  // namespace keel::repl
