// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_wire.h"

#include <catch2/catch.hpp>
#include <utility>

namespace keel::repl::wire {

namespace {

const std::string kOne(40, '1');
const std::string kTwo(40, '2');
const std::string kGroup(40, 'f');

// Expands the abbreviations of the ids and of the list.
std::string on_wire(std::string text) {
    const std::pair<Bytes, std::string> names[] = {
        {"LIST", "1e,2,GROUP,1;ONE,6379,10.0.0.1;TWO,6380,fe80::1"}, {"ONE", kOne}, {"TWO", kTwo}, {"GROUP", kGroup}};
    for (const auto& [name, value] : names) {
        for (auto at = text.find(name); at != Bytes::npos; at = text.find(name)) text.replace(at, name.size(), value);
    }
    return text;
}

VoterList two_voters() { return {{0x1e, 2}, kGroup, true, {{kOne, {"10.0.0.1", 6379}}, {kTwo, {"fe80::1", 6380}}}}; }

SyncedOffsets two_offsets() {
    SyncedOffsets offsets;
    offsets.raise(kOne, {0x1e, 0xff});
    offsets.raise(kTwo, {0x1d, 0x10});
    return offsets;
}

void check_read(const std::string& line, const VoterAnswer& answer) {
    INFO(line);
    CHECK((parse_answer(on_wire(line)) == answer));
}

void check_both_ways(const std::string& line, const VoterAnswer& answer) {
    check_read(line, answer);
    CHECK(format_reply({answer}) == on_wire(line));
}

}  // namespace

TEST_CASE("voter wire: each request has its verb") {
    using Kind = VoterRequest::Kind;
    const std::pair<std::string, Kind> verbs[] = {
        {"ask", Kind::vote},      {"try", Kind::pre_vote},       {"alone", Kind::rejoin},
        {"leads", Kind::elected}, {"ahead", Kind::higher_epoch}, {"ready", Kind::transfer_probe},
        {"lead", Kind::transfer}, {"health", Kind::health},      {"left", Kind::departure},
        {"yield", Kind::yield},   {"resign", Kind::resign}};
    for (const auto& [verb, kind] : verbs) {
        const VoterRequest request{kind, 0x1f, kOne, {kTwo, {"fe80::1", 6380}}, two_voters()};
        const std::string text = on_wire(verb + " 1f ONE TWO,6380,fe80::1 LIST");
        CHECK(format_request(request) == text);
        CHECK((parse_request(text) == request));
        CHECK(precedes_failover(text) == (verb == "ask" || verb == "try" || verb == "ready"));
    }
}

TEST_CASE("voter wire: a request may lack the sender's host, but nothing else") {
    const VoterRequest request{VoterRequest::Kind::vote, 1, kOne, {kTwo, {"", 7}}, {}};
    CHECK((parse_request(on_wire("ask 1 ONE TWO,7, 0,0,,0")) == request));
    for (const char* const text :
         {"", "ask", "ASK 1 ONE TWO,7,h LIST", "later 1 ONE TWO,7,h LIST", "ask x ONE TWO,7,h LIST",
          "ask 1000000000000 ONE TWO,7,h LIST", "ask 1 ONE 22,7,h LIST", "ask 1 ONE TWO,0,h LIST",
          "ask 1 ONE TWO,65536,h LIST", "ask 1 ONE TWO,7,h", "ask 1 ONE TWO,7,h LIST more"}) {
        INFO(text);
        CHECK(!parse_request(on_wire(text)).has_value());
    }
}

TEST_CASE("voter wire: each answer has its line") {
    check_both_ways("+OK", AnswerCode::ok);
    check_both_ways("+READY", AnswerCode::ready);
    check_both_ways("-NO", AnswerCode::pre_vote_refused);
    check_both_ways("-INELIGIBLE", AnswerCode::ineligible);
    check_both_ways("-LOADING this voter is loading a snapshot", AnswerCode::loading);
    check_both_ways("-ERR this server is not a voter: it has `consistency-voters 0`", AnswerCode::not_a_voter);
    check_both_ways("-ERR malformed voter request", AnswerCode::malformed_request);
    check_both_ways("-ERR this server is not the voter that had this address", AnswerCode::wrong_voter);
    check_both_ways("-ERR this server belongs to another group of voters", AnswerCode::wrong_group);
    check_both_ways("+SYNCED ONE,1e,ff;TWO,1d,10", two_offsets());
    check_both_ways("+PROMISE 1f 1e a0 0 LIST", VoteGranted{0x1f, {{0x1e, 0xa0}, false, false}, two_voters()});
    check_both_ways("+PROMISE 1f 1e a0 1 LIST", VoteGranted{0x1f, {{0x1e, 0xa0}, true, false}, two_voters()});
    check_both_ways("+PROMISE 1f 1e a0 2 LIST", VoteGranted{0x1f, {{0x1e, 0xa0}, false, true}, two_voters()});
    check_both_ways("+PROMISE 1f 1e a0 3 LIST", VoteGranted{0x1f, {{0x1e, 0xa0}, true, true}, two_voters()});
    check_both_ways("-PROMISED 2a", VoteRejected{0x2a});
    check_both_ways("+WOULD LIST", PreVoteGranted{two_voters()});
    check_both_ways("-LEADS ONE 1e 6379,h LIST", KnownPrimary{kOne, 0x1e, Address{"h", 6379}, two_voters()});
    check_both_ways("-LEADS ONE 1e 6379, LIST", KnownPrimary{kOne, 0x1e, Address{"", 6379}, two_voters()});
    check_both_ways("+VOTERS b", ConfiguredVoters{11});
    check_both_ways("+FILE ok", VoterFileState{false});
    check_both_ways("+FILE failed", VoterFileState{true});
    check_both_ways("+HEALTH ok", VoterHealth::ok);
    check_both_ways("+HEALTH disk-error", VoterHealth::disk_error);
    check_both_ways("+HEALTH data-differs", VoterHealth::modified);
    check_both_ways("+HEALTH settings-differ", VoterHealth::mismatch);
    check_both_ways("+HEALTH priority-0", VoterHealth::priority_zero);
    const std::string data_files = "-MISCONF the replica cannot write to its disk";
    check_both_ways(data_files, DiskFailure{DiskFailure::Cause::data_files, data_files});
    const std::string voter_file = "-MISCONF the replica cannot write its voter file";
    check_both_ways(voter_file, DiskFailure{DiskFailure::Cause::voter_file, voter_file});
    CHECK(format_reply({ConfiguredVoters{3}, VoterFileState{}, VoterHealth::ok}) ==
          "+VOTERS 3\r\n+FILE ok\r\n+HEALTH ok");
}

TEST_CASE("voter wire: the errors of other releases and of the server are recognized") {
    check_read("-ERR what a voter is asked has another form", AnswerCode::malformed_request);
    check_read("-NOAUTH Authentication required.", AnswerCode::access_denied);
    check_read("-NOPERM User u has no permissions to run the 'replconf' command", AnswerCode::access_denied);
    for (const Bytes line :
         {"-ERR this server is no voter: it has `consistency-voters 0`", "-ERR malformed voter request",
          "-ERR this server is not the voter that was here", "-ERR Unrecognized REPLCONF option: keel-voter",
          "-ERR this server is not a voter: it has `consistency-voters 0`"})
        CHECK(is_error(parse_answer(line)));
    for (const Bytes line :
         {"-LOADING this voter is loading a snapshot", "-LOADING the data of this voter is being replaced",
          "-NOAUTH Authentication required.", "-NO"})
        CHECK(!is_error(parse_answer(line)));
}

TEST_CASE("voter wire: a malformed vote or rejection is unknown") {
    for (const char* const line :
         {"", "+LATER 1", "+READY now", "+PROMISE", "+PROMISE x 1e a0 0 LIST", "+PROMISE 1f 1000000000000 a0 0 LIST",
          "+PROMISE 1f 1e -1 0 LIST", "+PROMISE 1f 1e a0 0", "+PROMISE 1f 1e a0 LIST", "-PROMISED", "-PROMISED 1 2",
          "-LEADS ONE x 6379,h LIST"})
        check_read(line, AnswerCode::unknown);
}

TEST_CASE("voter wire: the valid fields of other malformed answers are used") {
    check_read("+PROMISE 1f 1e a0 7 LIST", VoteGranted{0x1f, {{0x1e, 0xa0}, true, false}, two_voters()});
    check_read("+WOULD x", PreVoteGranted{});
    check_read("-LEADS x 1e 0,h LIST", KnownPrimary{"", 0x1e, std::nullopt, two_voters()});
    check_read("-LEADS ONE 1e 6379,[::1] x", KnownPrimary{kOne, 0x1e, Address{"::1", 6379}, {}});
    check_read("+SYNCED keel-search", SyncedOffsets{});
    check_read("-INELIGIBLE for a reason", AnswerCode::ineligible);
    check_read("+VOTERS 3x", ConfiguredVoters{0});
    check_read("+FILE", VoterFileState{true});
    check_read("+HEALTH later-problem", VoterHealth::ok);
}

TEST_CASE("voter wire: a line has its role whatever its fields") {
    for (const Bytes line : {"+SYNCED x", "+VOTERS 3", "+FILE ok"}) CHECK(role_of(line) == LineRole::continued);
    CHECK(role_of("+PROMISE x") == LineRole::vote);
    for (const Bytes line : {"-NOAUTH x", "-NOPERM x"}) CHECK(role_of(line) == LineRole::access_denied);
    for (const Bytes line : {"-ERR x", "-DENIED x"}) CHECK(role_of(line) == LineRole::wrong_server);
    for (const Bytes line : {"+HEALTH ok", "-PROMISED 1", "-NO", ""}) CHECK(role_of(line) == LineRole::other);
}

TEST_CASE("voter wire: the handshake reply of a voter that has a primary") {
    const VoterGreeting greeting{kTwo, kOne, true, true, 0x1f, {0x1e, 0xa0}, two_voters(), kGroup};
    const std::string text =
        on_wire("leader:ONE voter-absent status:1 voter:TWO epoch:1f end:1e,a0 voters:LIST levels:GROUP ");
    CHECK(format_greeting(greeting) == text);
    CHECK((parse_greeting("+OK +OK began-empty:0 " + text + "other ") == greeting));
}

TEST_CASE("voter wire: a handshake reply may lack any word") {
    const VoterGreeting outsider{.is_ready = false, .data_group = ""};
    CHECK(format_greeting(outsider) == "status:0 levels: ");
    CHECK((parse_greeting("+OK status:0 levels: ") == outsider));
    CHECK((parse_greeting("+OK ") == VoterGreeting{}));
    const VoterGreeting older{.voter = kOne, .epoch = 0x1e, .end = {0x1e, 0xa0}, .voters = two_voters()};
    CHECK((parse_greeting(on_wire("+OK voter:ONE epoch:1e end:1e,a0 voters:LIST ")) == older));
    CHECK((parse_greeting("epoch:1x end:1e voters:x levels:x") == VoterGreeting{.data_group = ""}));
}

TEST_CASE("voter wire: control records") {
    CHECK(format_record(two_voters()) == on_wire("voters LIST"));
    CHECK((parse_list_record(on_wire("LIST")) == two_voters()));
    CHECK(!parse_list_record("x").has_value());
    const std::pair<std::string, GroupStatus> records[] = {
        {"0 ; ", {GroupState::degraded, {}, false, ""}},
        {"1 ONE,1e,ff;TWO,1d,10;voter-absent GROUP", {GroupState::ready, two_offsets(), true, kGroup}},
        {"2 ONE,1e,ff;TWO,1d,10; GROUP", {GroupState::no_majority, two_offsets(), false, kGroup}},
        {"3 ; GROUP", {GroupState::resigning, {}, false, kGroup}}};
    for (const auto& [text, status] : records) {
        CHECK(format_record(status) == on_wire("status " + text));
        CHECK((parse_status_record(on_wire(text)) == status));
    }
    for (const Bytes text : {"", "4 x; y", "11"}) CHECK((parse_status_record(text) == GroupStatus{}));
}

}  // namespace keel::repl::wire
