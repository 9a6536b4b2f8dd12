// SPDX-License-Identifier: BSD-3-Clause
//
// Messages of the cluster bus: what Redis 7.0.15 and Valkey 9.1.2 sent, as recorded on the loopback interface, and damage to it.
#include <catch2/catch.hpp>
#include <cstdlib>
#include <string>

#include "cluster/message.h"
#include "protocol/base/random.h"

namespace {

using namespace keel;
using namespace keel::cluster;

// In hexadecimal digits; " xx*n " stands for n bytes of the value xx.
// Redis 7.0.15, with a host name and what it knows of another node.
constexpr Bytes kPing{
    "52436d620000095000016f5500000001 00*7 03 00*7 02 00*8 39353763663866613430363430346563636662303935363066363262"
    "363635356332613335313361 00*625 fe ff*624 01 00*884 01 00*32 6f87001100040000336137633564623865363939393734633"
    "464653631613537356464363334343366376236636364626b284c3c6b284c3b3132372e302e302e31 00*37 6f566f880001 00*7 1800"
    "0000006f6e652e6578616d706c652e6f726700"};
// Valkey 9.1.2, with the id of its shard.
constexpr Bytes kPong{
    "52436d6200000968000170bc00010001 00*7 05 00*7 05 00*7 33396635643630333031353234383136666461613633303036373265"
    "31363065396338613665646664 ff*625 01 00*1509 01 00*32 70ee3c11010400006330333162643635303039373936323331663237"
    "6435616464656532383837313364623764663332000000006b284c673132372e302e302e31 00*37 70bd70ef1c09 00*7 30000300006"
    "1373165623933363835396466663633316461366530626539366236313362333165616334353162"};
// Valkey.
constexpr Bytes kFail{
    "52436d62000008f8000170bc0003 00*9 04 00*7 04 00*7 333966356436303330313532343831366664616136333030363732653136"
    "3065396338613665646664 ff*625 01 00*1422 356366623632 37*5 666433386138333132616438303263363030353933333333356"
    "6363964 00*80 70ee1c120100000064636461633737646335333262326263633433376435346132616338643630343363353433633234"};
// Redis.
constexpr Bytes kUpdate{
    "52436d620000110000016f560007 00*9 05 00*7 03 00*8 336137633564623865363939393734633464653631613537356464363334"
    "34336637623663636462 00*1250 fe ff*797  00*120 6f880011 00*11 056561616561613765313964336438613430613830306162"
    "3565343932373166353264626161336164 ff*625 01 00*1422"};
// Redis.
constexpr Bytes kPublish{
    "52436d62000008e100016f540004 00*9 03 00*7 01 00*8 656161656161376531396433643861343061383030616235653439323731"
    "66353264626161336164 ff*625 01 00*1542 6f860111 00*7 04000000056e65777368656c6c6f"};
// Redis: a replica wants to take over.
constexpr Bytes kHold{
    "52436d62000008d000016f570008 00*9 03 00*7 01 00*8 613832366435616535633736643063373934343536616630613531626336"
    "32343338313736613535 ff*625 01 00*1422 65616165616137653139643364386134306138303061623565343932373166353264626"
    "161336164 00*80 6f89001200000000"};

std::string packet_of(Bytes digits) {
    std::string out;
    const auto byte_at = [&](std::size_t at) {
        return static_cast<char>(std::strtoul(std::string{digits.substr(at, 2)}.c_str(), nullptr, 16));
    };
    for (std::size_t i = 0; i < digits.size();) {
        if (digits[i] == ' ') {
            ++i;
            continue;
        }
        if (i + 2 >= digits.size() || digits[i + 2] != '*') {
            out.push_back(byte_at(i));
            i += 2;
            continue;
        }
        const std::string count{digits.substr(i + 3, digits.find(' ', i) - i - 3)};
        out.append(std::strtoul(count.c_str(), nullptr, 10), byte_at(i));
        i += 3 + count.size();
    }
    return out;
}

Message message_of(const std::string& packet) {
    Result<Message> message = parse_message(packet);
    REQUIRE(message);
    return std::move(*message);
}

}  // namespace

TEST_CASE("cluster message: a ping of Redis 7.0") {
    const std::string packet = packet_of(kPing);
    const Message ping = message_of(packet);
    CHECK(ping.kind == Kind::ping);
    CHECK(ping.port == 28501);
    CHECK(ping.bus_port == 28551);
    CHECK(ping.current_epoch == 3);
    CHECK(ping.epoch == 2);
    CHECK(ping.slots.count() == 5000);
    CHECK(ping.slots.test(5001));
    CHECK(ping.primary.empty());
    CHECK(ping.ip.empty());
    CHECK(ping.flags == (wire::kPrimary | wire::kSelf));
    CHECK(ping.reads_extensions);
    CHECK(ping.extensions.host_name == "one.example.org");
    CHECK_FALSE(ping.is_keel);
    CHECK_FALSE(ping.is_down);
    REQUIRE(ping.gossip.size() == 1);
    CHECK(ping.gossip[0].ip == "127.0.0.1");
    CHECK(ping.gossip[0].port == 28502);
    CHECK(ping.gossip[0].bus_port == 28552);
}

TEST_CASE("cluster message: a pong of Valkey 9") {
    const Message pong = message_of(packet_of(kPong));
    CHECK(pong.kind == Kind::pong);
    CHECK(pong.slots.count() == 5001);
    CHECK(is_node_id(pong.extensions.shard));
    CHECK(pong.extensions.host_name.empty());
    REQUIRE(pong.gossip.size() == 1);
    CHECK(pong.gossip[0].bus_port == 28861 + 50);
}

TEST_CASE("cluster message: the other kinds") {
    const Message fail = message_of(packet_of(kFail));
    CHECK(fail.kind == Kind::fail);
    CHECK(is_node_id(fail.subject));

    const Message update = message_of(packet_of(kUpdate));
    CHECK(update.kind == Kind::update);
    CHECK(update.subject_epoch == 5);
    CHECK(update.subject_slots.count() == 5001);

    const std::string packet = packet_of(kPublish);
    const Message publish = message_of(packet);
    CHECK(publish.kind == Kind::publish);
    CHECK(publish.channel == "news");
    CHECK(publish.text == "hello");

    const Message hold = message_of(packet_of(kHold));
    CHECK(hold.kind == Kind::manual_failover_start);
    CHECK(is_node_id(hold.primary));
    CHECK((hold.flags & wire::kReplica) != 0);
}

TEST_CASE("cluster message: what was read is written in as many bytes, and reads the same") {
    for (const Bytes digits : {kPing, kPong, kFail, kUpdate, kPublish, kHold}) {
        const std::string packet = packet_of(digits);
        Message message = message_of(packet);
        message.sends_extensions = true;
        const std::string written = write_message(message);
        CHECK(written.size() == packet.size());
        const Message again = message_of(written);
        CHECK(again.sender == message.sender);
        CHECK(again.epoch == message.epoch);
        CHECK(again.slots == message.slots);
        CHECK(again.gossip.size() == message.gossip.size());
        CHECK(again.extensions.shard == message.extensions.shard);
        CHECK(again.subject == message.subject);
        CHECK(again.text == message.text);
        // Only the marks of keel and of extensions differ.
        constexpr std::size_t kExtensionsAt = 2210;
        CHECK(written.substr(0, kExtensionsAt) == packet.substr(0, kExtensionsAt));
        CHECK(written.substr(kHeaderBytes) == packet.substr(kHeaderBytes));
    }
}

TEST_CASE("cluster message: a packet that is cut off, or has another length, is refused") {
    for (const Bytes digits : {kPing, kPong, kFail, kUpdate, kPublish, kHold}) {
        const std::string packet = packet_of(digits);
        CHECK(*packet_length(packet) == packet.size());
        for (std::size_t length = 0; length < packet.size(); ++length) {
            std::string cut = packet.substr(0, length);
            if (parse_message(cut)) FAIL("cut to " << length);
            if (length < 8) continue;
            cut[4] = cut[5] = 0;  // with a length that fits
            cut[6] = static_cast<char>(length >> 8);
            cut[7] = static_cast<char>(length);
            if (parse_message(cut)) FAIL("shortened to " << length);
        }
        std::string longer = packet + std::string(8, '\0');
        CHECK_FALSE(parse_message(longer));
        longer[6] = static_cast<char>(longer.size() >> 8);
        longer[7] = static_cast<char>(longer.size());
        CHECK_FALSE(parse_message(longer));
    }
}

TEST_CASE("cluster message: damaged bytes are refused or read, never more") {
    Random random{7};
    constexpr int kRounds = 20'000;
    for (int i = 0; i < kRounds; ++i) {
        std::string packet = packet_of(i % 2 == 0 ? kPing : kPong);
        constexpr std::size_t kSlotsAt = 80;
        const std::size_t tail = packet.size() - kSlotsAt - SlotSet::kBytes;
        for (int n = 0; n < 3; ++n) {
            const std::size_t at = random.below(kSlotsAt + tail);
            packet[at < kSlotsAt ? at : at + SlotSet::kBytes] = static_cast<char>(random.below(256));
        }
        if (const auto message = parse_message(packet)) {
            CHECK(is_node_id(message->sender));
            CHECK(is_plain_word(message->ip));
            CHECK(is_plain_word(message->extensions.host_name));
        }
    }
}

TEST_CASE("cluster message: other protocols are recognized by their first bytes") {
    CHECK_FALSE(packet_length("GET / HTTP/1.1"));
    CHECK_FALSE(packet_length("*1"));
    CHECK(*packet_length("RC") == 0);
    CHECK(*packet_length("RCmb\0\0") == 0);
}

TEST_CASE("cluster message: the compact encoding has the same content") {
    for (const Bytes digits : {kPing, kPong, kFail, kUpdate, kPublish, kHold}) {
        const std::string original = packet_of(digits);
        Message message = *parse_message(original);
        message.is_keel = message.reads_compact = true;
        message.id_digest = 0x0102030405060708;
        message.voter_group = 7;
        const std::string packet = write_message(message, Encoding::compact);
        CHECK(packet.size() == write_message(message).size() - SlotSet::kBytes + 6);
        const auto again = parse_message(packet);
        REQUIRE(again);
        CHECK(again->reads_compact);
        CHECK(again->id_digest == message.id_digest);
        CHECK(again->voter_group == 7);
        CHECK(write_message(*again) == write_message(message));
        for (std::size_t length = 8; length < packet.size(); ++length) {
            std::string cut = packet.substr(0, length);
            if (!packet_length(cut)) FAIL("the first " << length << " bytes are refused");
            cut[6] = static_cast<char>(length >> 8);
            cut[7] = static_cast<char>(length);
            if (parse_message(cut)) FAIL("shortened to " << length);
        }
    }
}

TEST_CASE("cluster message: fragmented slots are sent as a bitmap") {
    Message message;
    message.sender = std::string(kIdChars, 'a');
    for (unsigned slot = 0; slot < 1100; slot += 2) {
        message.slots.set(slot);
        const std::string packet = write_message(message, Encoding::compact);
        REQUIRE(packet.size() <= kHeaderBytes);
        REQUIRE(parse_message(packet)->slots == message.slots);
    }
    CHECK(write_message(message, Encoding::compact) == write_message(message));
}

TEST_CASE("cluster message: invalid slot ranges are refused") {
    Message message;
    message.sender = std::string(kIdChars, 'a');
    message.slots.set_range(1, 2);
    message.slots.set_range(5, 6);
    const auto parses_with = [&](Bytes digits) {
        constexpr std::size_t kRangesAt = 80;
        return parse_message(write_message(message, Encoding::compact).replace(kRangesAt, 10, packet_of(digits)))
            .has_value();
    };
    CHECK(parses_with("0002 0000 0002 0005 3fff"));
    CHECK_FALSE(parses_with("0002 0001 0002 0005 4000"));
    CHECK_FALSE(parses_with("0002 0002 0001 0005 0006"));
    CHECK_FALSE(parses_with("0002 0001 0005 0005 0006"));
    CHECK_FALSE(parses_with("0003 0001 0002 0005 0006"));
    CHECK_FALSE(parses_with("ffff 0001 0002 0005 0006"));
}
