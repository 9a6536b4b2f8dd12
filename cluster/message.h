// SPDX-License-Identifier: BSD-3-Clause
//
// A message of the cluster bus, in the format of Redis and Valkey. All numbers are big-endian.
//
//     | "RCmb" | length u32 | version u16 | port u16 | kind u16 | entries u16 | epochs 2 x u64 | offset u64 | sender 40 |
//     | slots 2048 | primary 40 | ip 46 | extensions u16 | reserved 30 | other port u16 | bus port u16 | flags u16 |
//     | state u8 | mflags 3 | = 2256 bytes, then by kind:
//
//     ping, pong, meet          `entries` x GossipEntry (104 bytes), then `extensions` x | length u32 | type u16 | 0 u16 | ... |
//     fail                      id 40
//     publish, publish_shard    | channel length u32 | message length u32 | channel | message |
//     update                    | epoch u64 | id 40 | slots 2048 |
//     others                    nothing
//
// keel's reserved bytes are | voter group u64 | profile digest u64 | digest of the node ids u64 | flags u8 | "keel1" |.
// Redis and Valkey leave them zero and ignore them.
//
// The compact encoding, version 0x4B01, replaces the header's bitmap of slots with | n u16 | n x (first u16, last u16) |.
//
// Invariants:
//   1. parse_message() validates lengths, ids and texts, and rejects an invalid message as a whole.
//   2. Extensions go only to nodes that have shown that they read them; others drop the message.
//   3. Compact messages go only over links whose other end has shown that it reads them.
//   4. Extension numbers above 3 mean different things to Redis 8 and Valkey: a client address is taken only if it is one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/node.h"
#include "cluster/slot_set.h"
#include "protocol/base/result.h"

namespace keel::cluster {

inline constexpr std::size_t kIdChars = 40;
inline constexpr std::size_t kHeaderBytes = 2256;
inline constexpr std::size_t kMaxZoneBytes = 255;

enum class Kind : std::uint16_t {
    ping,
    pong,
    meet,
    fail,
    publish,
    vote_request,
    vote,
    update,
    manual_failover_start,  // MFSTART
    module,
    publish_shard,
};
inline constexpr std::size_t kKinds = 11;
[[nodiscard]] inline bool is_pubsub(Kind kind) { return kind == Kind::publish || kind == Kind::publish_shard; }
// As CLUSTER INFO names it.
[[nodiscard]] const char* name_of(Kind kind);

// Node flags on the wire.
namespace wire {
enum : std::uint16_t {
    kPrimary = 1U << 0,
    kReplica = 1U << 1,
    kPfail = 1U << 2,
    kFail = 1U << 3,
    kSelf = 1U << 4,
    kHandshake = 1U << 5,
    kNoAddress = 1U << 6,
    kHadReplicas = 1U << 8,
    kNoFailover = 1U << 9,
    kReadsExtensions = 1U << 10,
    kReadsShortHeaders = 1U << 11,  // Valkey
};
}  // namespace wire

struct GossipEntry {
    std::string id;
    std::uint32_t ping_sent_s = 0;  // Unix time
    std::uint32_t pong_received_s = 0;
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

// keel only. The target of a migration asks whether the source has keys of a slot outside database 0.
struct SlotQuery {
    std::uint64_t id = 0;
    unsigned slot = 0;
    bool has_keys = false;  // in the report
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
    std::vector<SlotQuery> slot_queries{};
    std::vector<SlotQuery> slot_reports{};
    std::string zone{};
    std::string profile{};  // keel only: profile_gossip.h
    // keel only: voter_group_gossip.h
    std::uint64_t own_group_version = 0;
    AnnouncedGroup primary_group{};
};

struct Message {
    Kind kind = Kind::ping;
    std::string sender;
    std::string primary;  // empty: the sender is a primary
    std::string ip;       // announced; empty: the source address of the link
    // With `tls-cluster` the TLS port, else the plain one, and the other of the two.
    std::uint16_t port = 0;
    std::uint16_t other_port = 0;
    std::uint16_t bus_port = 0;
    std::uint16_t flags = 0;
    std::uint64_t current_epoch = 0;
    std::uint64_t epoch = 0;  // config epoch of the sender's primary, or its own; likewise `slots`
    std::uint64_t offset = 0;
    SlotSet slots;
    bool is_down = false;           // the sender's cluster state is `fail`
    bool is_paused = false;         // writes are paused at `offset` for a manual failover
    bool forces_vote = false;       // manual failover: vote although the primary is up
    bool reads_extensions = false;  // or carries some
    bool is_keel = false;
    bool is_elected = false;             // keel only: the sender has won an election and is being promoted
    bool has_several_databases = false;  // keel only: so it answers slot queries
    bool reads_compact = false;          // keel only
    bool is_nominated = false;           // keel only: a vote request that replicas answer too (election.h)
    bool lacks_receiver = false;         // keel only: not in the sender's nodes.conf, and not removed on purpose
    std::uint64_t id_digest = 0;         // keel only: Nodes::id_digest() of the sender; 0: unknown
    std::uint64_t voter_group = 0;       // keel only: DataState::voter_group
    std::uint64_t echoed_digest = 0;     // keel only: profile_gossip.h

    std::vector<GossipEntry> gossip;
    Extensions extensions;
    bool sends_extensions = false;

    std::string subject;  // of fail and update
    std::uint64_t subject_epoch = 0;
    SlotSet subject_slots;

    Bytes channel;  // into the packet
    Bytes text;
};

// The length of the packet that begins here; 0: more bytes are needed. An error: the bytes are not a bus packet.
[[nodiscard]] Result<std::size_t> packet_length(Bytes received);
[[nodiscard]] Result<Message> parse_message(Bytes packet);
enum class Encoding : std::uint8_t { standard, compact };
// Uses the standard encoding if the compact one would be no shorter.
[[nodiscard]] std::string write_message(const Message& message, Encoding encoding = Encoding::standard);

[[nodiscard]] bool is_node_id(Bytes text);
// Whether a text is safe in nodes.conf and in replies, where spaces, commas and control characters are separators.
[[nodiscard]] bool is_plain_word(Bytes text);
// Printable ASCII without spaces.
[[nodiscard]] bool is_visible_ascii(Bytes text);

}  // namespace keel::cluster
