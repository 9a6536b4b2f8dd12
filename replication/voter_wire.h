// SPDX-License-Identifier: BSD-3-Clause
//
// Parses and formats the messages of voters (voter_messages.h), for the server and the simulator. Epochs, offsets and
// counts are hexadecimal. <list> and <offsets> are the words of VoterList and SyncedOffsets (voters.h).
//
//     request      <verb> <epoch> <addressee's id> <sender's id>,<port>,<host> <list>     after REPLCONF keel-voter
//     vote         [+SYNCED <offsets>] +PROMISE <epoch> <epoch of its data> <offset> <flags> <list>
//                  -PROMISED <epoch>
//     pre-vote     +WOULD <list>
//                  -LEADS <id> <epoch> <port>,<host> <list>
//     health       +VOTERS <count>   +FILE ok|failed   +HEALTH <name>
//     handshake    leader:<id> voter-absent status:0|1 voter:<id> epoch:<epoch> end:<epoch>,<offset> voters:<list>
//                  levels:<group> copies:<run id>,...
//     stream       voters <list>
//                  status <state> <offsets>;[voter-absent] <group>
//
// Each answer is one line. The flags of a vote are 1 for recovering and 2 for modified.
//
// Invariants:
//   1. The texts are frozen, because the releases in a group differ during an upgrade.
//   2. Any input may be parsed. What is malformed becomes an absent value or AnswerCode::unknown.
//
// Not here: the line that announces a voter's release (server/replication/older_voters.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/base/bytes.h"
#include "replication/voter_messages.h"

namespace keel::repl::wire {

[[nodiscard]] std::string format_request(const VoterRequest& request);
// Nothing if it is malformed, or has the verb of a later release.
[[nodiscard]] std::optional<VoterRequest> parse_request(Bytes text);
// Whether a request is a pre-vote, a vote, or the probe before a FAILOVER.
[[nodiscard]] bool precedes_failover(Bytes request);

// Lines that are separated by CRLF. Requires answers that a voter sends.
[[nodiscard]] std::string format_reply(const VoterReply& reply);
// Takes one line, without CRLF.
[[nodiscard]] VoterAnswer parse_answer(Bytes line);

// What a line of a reply means for its connection, even if the line's fields are malformed.
enum class LineRole : std::uint8_t {
    continued,  // all others end the reply
    vote,
    access_denied,
    wrong_server,  // another server may have the voter's address
    other,
};
[[nodiscard]] LineRole role_of(Bytes line);

// Each word ends with a space.
[[nodiscard]] std::string format_greeting(const VoterGreeting& greeting);
// Takes the whole handshake reply, and ignores the words of other features.
[[nodiscard]] VoterGreeting parse_greeting(Bytes text);

// Control records. The first word names the kind, and the parsers take the text after it.
inline constexpr Bytes kListRecord = "voters";
inline constexpr Bytes kStatusRecord = "status";
[[nodiscard]] std::string format_record(const VoterList& list);
[[nodiscard]] std::string format_record(const GroupStatus& status);
[[nodiscard]] std::optional<VoterList> parse_list_record(Bytes text);
[[nodiscard]] GroupStatus parse_status_record(Bytes text);

}  // namespace keel::repl::wire
