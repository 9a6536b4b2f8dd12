// SPDX-License-Identifier: BSD-3-Clause
//
// A message of the cluster bus, in the form of Redis and Valkey. All numbers are big-endian.
//
//     | "RCmb" | length u32 | version u16 | port u16 | kind u16 | entries u16 | epochs 2 x u64 | offset u64 | sender 40 |
//     | slots 2048 | primary 40 | ip 46 | extensions u16 | reserved 30 | other port u16 | bus port u16 | flags u16 |
//     | state u8 | marks 3 | = 2256 bytes, then what the kind says:
//
//     ping, pong, meet          `entries` x About (104 bytes), then `extensions` x | length u32 | type u16 | 0 u16 | ... |
//     fail                      id 40
//     publish, publish_shard    | channel length u32 | message length u32 | channel | message |
//     update                    | epoch u64 | id 40 | slots 2048 |
//     vote_request, vote, hold  nothing
//
// Invariants:
//   1. parse_message() believes nothing: lengths, ids and texts are checked, and what fails is refused as a whole.
//   2. Extensions go only to nodes that have shown that they read them; others drop the message.
//   3. Extension numbers above 3 mean different things to Redis 8 and Valkey: a client address is taken only if it is one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/slot_set.h"
#include "protocol/base/result.h"

namespace keel::cluster {

inline constexpr std::size_t kIdChars = 40;
inline constexpr std::size_t kHeaderBytes = 2256;

enum class Kind : std::uint16_t {
    ping,
    pong,
    meet,
    fail,
    publish,
    vote_request,
    vote,
    update,
    hold,  // a replica asks its primary to hold writes back
    module,
    publish_shard,
};
inline constexpr std::size_t kKinds = 11;
// As CLUSTER INFO names it.
[[nodiscard]] const char* name_of(Kind kind);

// Of a node, on the wire.
namespace wire {
enum : std::uint16_t {
    kPrimary = 1U << 0,
    kReplica = 1U << 1,
    kSuspect = 1U << 2,
    kFailed = 1U << 3,
    kSelf = 1U << 4,
    kHandshake = 1U << 5,
    kNoAddress = 1U << 6,
    kHadReplicas = 1U << 8,
    kNoFailover = 1U << 9,
    kReadsExtensions = 1U << 10,
    kReadsShortHeaders = 1U << 11,  // Valkey
};
}  // namespace wire

// Of another node, in a ping.
struct About {
    std::string id;
    std::uint32_t asked_s = 0;  // Unix time
    std::uint32_t answered_s = 0;
    std::string ip;
    std::uint16_t port = 0;
    std::uint16_t other_port = 0;
    std::uint16_t bus_port = 0;
    std::uint16_t flags = 0;
};

struct Forgotten {
    std::string id;
    std::uint64_t for_s = 0;
};

struct Extensions {
    std::string host_name;
    std::string label;
    std::string shard;
    std::string client_ipv4;
    std::string client_ipv6;
    std::uint16_t client_port = 0;
    std::uint16_t client_tls_port = 0;
    std::vector<Forgotten> forgotten;
};

struct Message {
    Kind kind = Kind::ping;
    std::string sender;
    std::string primary;  // that it follows; empty: it is one
    std::string ip;       // that it announces; empty: the one it comes from
    // With `tls-cluster` the TLS port, else the plain one, and the other of the two.
    std::uint16_t port = 0;
    std::uint16_t other_port = 0;
    std::uint16_t bus_port = 0;
    std::uint16_t flags = 0;
    std::uint64_t current_epoch = 0;
    std::uint64_t epoch = 0;  // of the primary of the sender's shard, like the slots
    std::uint64_t offset = 0;
    SlotSet slots;
    bool is_down = false;           // the sender thinks that the cluster is
    bool is_holding = false;        // its writes stand still at `offset`
    bool forces_vote = false;       // though the primary is up: an operator asked for it
    bool reads_extensions = false;  // or carries some
    bool is_keel = false;

    std::vector<About> about;
    Extensions extensions;
    bool sends_extensions = false;

    std::string subject;  // of fail and update
    std::uint64_t subject_epoch = 0;
    SlotSet subject_slots;

    Bytes channel;  // into the packet
    Bytes text;
};

// How long the packet is that begins here; 0: too little is here to tell. An error: this is no packet of the bus.
[[nodiscard]] Result<std::size_t> packet_length(Bytes received);
[[nodiscard]] Result<Message> parse_message(Bytes packet);
[[nodiscard]] std::string write_message(const Message& message);

[[nodiscard]] bool is_node_id(Bytes text);
// Whether a text may stand in nodes.conf and in replies, where blanks, commas and control characters would be read as
// something else.
[[nodiscard]] bool is_plain_word(Bytes text);
// Printable ASCII without spaces.
[[nodiscard]] bool is_visible_ascii(Bytes text);

}  // namespace keel::cluster
