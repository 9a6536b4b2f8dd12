// SPDX-License-Identifier: BSD-3-Clause
//
// One MIGRATE: which commands go to the target, and what its replies mean for the keys. It knows no socket and no
// clock; server/storage/migrations.h has those.
//
//     greeting -AUTH, SELECT answered-> sending -every key settled-> done
//
//     a key:   waiting -dump-> sent -OK-> stored -WAIT answered, if the target has voters-> moved: removed here
//                                `-error-> stays here; the first error is the reply
//
// Invariants:
//   1. A key is removed here only after the target has acknowledged it. If both servers have voters, a majority of the
//      target's voters must have it.
//   2. No key is sent before AUTH and SELECT have succeeded, so none lands in another database.
//   3. Values are dumped one at a time, as far as there is room to send them: a migration of many keys holds about
//      kRoomBytes and one value.
//
// The caller keeps clients from modifying the keys meanwhile. With COPY no key is removed.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"
#include "protocol/resp/reply_reader.h"

namespace keel {

struct MigrateRequest {
    std::string host;
    std::string port;  // as it was given
    int from_db = 0;   // here
    std::int64_t db = 0;
    std::int64_t timeout_ms = 1000;  // longest silence
    bool copy = false;
    bool replace = false;
    bool login = false;
    bool asks = false;  // in a cluster: the target does not own the slot yet
    bool has_voters = false;  // this server has: the target is asked whether it has, too
    std::string user;  // empty: AUTH with a password alone
    std::string password;
    std::vector<std::string> keys;  // each once
};

// The keyspace that keys leave, as one migration sees it.
class MigrationSource {
  public:
    struct Dumped {
        std::string payload;
        std::int64_t ttl_ms;  // 0: none
        // ttl_ms is the deadline itself: one so far away that what is left of it might overflow where clocks differ.
        bool absolute = false;
        std::deque<std::string> parts{};  // of a large payload, instead of it
    };
    virtual ~MigrationSource() = default;
    // Does a slice of the work of dump(). Returns true once little of it is left.
    virtual bool prepare(std::size_t /*key*/) { return true; }
    // The value and its remaining TTL; nothing if the key has expired or was evicted.
    virtual Result<std::optional<Dumped>> dump(std::size_t key) = 0;
    // Removes the key if it still exists, with all effects of DEL.
    virtual void remove(std::size_t key) = 0;
};

class Migration {
  public:
    static constexpr std::size_t kRoomBytes = 256 * 1024;

    explicit Migration(MigrateRequest request);

    [[nodiscard]] const MigrateRequest& request() const { return request_; }
    // What to send first. Again after a connection was lost before anything was heard on it (restart()).
    [[nodiscard]] std::string greeting();
    void restart();
    // Appends what can be sent now, as long as fewer than kRoomBytes wait to be sent, of which `unsent` are there.
    void pump(MigrationSource& source, std::size_t unsent, std::string& out);
    // Whether pump() has more to do without a reply.
    [[nodiscard]] bool has_more(std::size_t unsent) const {
        return greeted_ && unsent < kRoomBytes && (!parts_.empty() || next_key_ < request_.keys.size());
    }
    // The target's next reply. An error: it is one that nobody asked for.
    Status on_reply(MigrationSource& source, const ReplyValue& reply);

    [[nodiscard]] bool done() const {
        return expected_.empty() && (failed_ || (greeted_ && next_key_ == request_.keys.size()));
    }
    // The client's reply, when done: nothing means OK.
    [[nodiscard]] const std::optional<std::string>& error() const { return error_; }

  private:
    struct Expected {
        enum class Kind : std::uint8_t { auth, info, select, restore, wait } kind;
        std::size_t key = 0;
    };
    void note_error(std::string text);
    // Records an error unless the reply is a status.
    bool expect_ok(const ReplyValue& reply);
    void on_info(const ReplyValue& reply);
    void on_wait(MigrationSource& source, const ReplyValue& reply);
    void send_key(MigrationSource& source, std::size_t key, std::string& out);
    void queue_parts(std::span<const Bytes> words, std::size_t payload_at, std::deque<std::string> parts);

    MigrateRequest request_;
    std::size_t next_key_ = 0;         // the first that was not sent
    std::deque<std::string> parts_;    // of the last requests, which were not passed on yet
    std::deque<Expected> expected_;    // replies, in this order
    bool restores_strongly_ = false;   // the target replies to RESTORE once a majority of its voters has fsynced it
    std::int64_t required_acks_ = 0;   // replicas of the target that form a majority with it
    std::vector<std::size_t> stored_;  // keys that wait for these replicas
    bool greeted_ = false;
    bool failed_ = false;  // the greeting was refused
    std::optional<std::string> error_;
};

}  // namespace keel
