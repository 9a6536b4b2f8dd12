// SPDX-License-Identifier: BSD-3-Clause
//
// A record is one command or transaction of a site, or an event of the group. It has the same bytes in the journal, on
// links, in the AOF and in snapshots.
//
//     record      | time u64 | site u32 | hash of the site's previous record u32 | kind u8 | body text |
//     heartbeat   | frontier u64 |
//     join        | site u32 | name text |
//     forget      | site u32 |
//     restart     | wall clock in ms u64 |
//     proposal    | prefix text |
//     answer      | stamp of the proposal | objection text, or an empty one |
//     decision    | stamp of the proposal |
//     changes     | change | change | ... |
//     change      | flags u8 | [key text] | [expiry varint] | replaced varint | [cell text] | value, delta or place |
//
// A cell is a string, a field or a member.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/result.h"
#include "replication/sites/wire.h"

namespace keel::sites {

enum class RecordKind : std::uint8_t { changes, heartbeat, join, forget, restart, proposal, answer, decision };
enum class CellType : std::uint8_t { string, hash, set, zset };
enum class Op : std::uint8_t {
    put,
    remove,  // a field or member
    add,     // to a string or field, modulo 2^64
    clear,
    expire,  // a clear at an earlier place in the order
    ttl,
};

inline constexpr UnixMs kNoExpiry = -1;

struct Change {
    Op op = Op::put;
    CellType type = CellType::string;
    Bytes key{};
    Bytes cell{};
    Bytes value{};  // of a put; for a sorted set, the score as text
    std::int64_t delta = 0;
    // Of put, add and ttl: the key's expiry time at the writer afterwards, and whether this change has set it. A put of
    // a string does, and so does each change that creates its key.
    UnixMs expiry_ms = kNoExpiry;
    bool sets_expiry = false;
    Stamp place{};      // of expire
    Time replaced = 0;  // the newest change that it overwrote at the writer. Only for the conflict log

    [[nodiscard]] bool has_cell() const { return op <= Op::add; }
};

// A view.
struct Record {
    Stamp stamp{};
    std::uint32_t previous_hash = 0;
    RecordKind kind = RecordKind::changes;
    Bytes body{};
    Bytes bytes{};  // all of it

    // Removes a record from the front of `input`. Does not look at the body.
    [[nodiscard]] static Result<Record> take(Bytes& input);
    // Also points `bytes` into `out`.
    void append_to(std::string& out);
    [[nodiscard]] std::uint32_t hash() const;
    // `frontier` is the last one that its site had announced, if that is known.
    [[nodiscard]] bool has_valid_changes(Time frontier = 0) const;
};

inline constexpr ErrorText kInvalidRecord{"a record is corrupt"};

// Builds the body of a record.
class ChangeWriter {
  public:
    void add(const Change& change, Time record_time);
    [[nodiscard]] Bytes body() const { return body_; }
    void clear();

  private:
    std::string body_;
    std::size_t key_at_ = 0;  // of the last change
    std::size_t key_size_ = 0;
};

class ChangeReader {
  public:
    explicit ChangeReader(const Record& record)
        : in_(record.kind == RecordKind::changes ? record.body : Bytes{}), stamp_(record.stamp) {}

    // Null at the end, and at an invalid change. Valid until the next call.
    [[nodiscard]] const Change* next();
    [[nodiscard]] bool is_complete() const { return in_.is_complete(); }

  private:
    WireReader in_;
    Stamp stamp_;
    Change change_;
};

// Empties a buffer, and frees it if it has grown large.
void clear_buffer(std::string& buffer);

}  // namespace keel::sites
