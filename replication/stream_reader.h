// SPDX-License-Identifier: BSD-3-Clause
//
// Reads the stream that a primary sends. Finds whole commands, has them applied, and passes their bytes on: to the AOF,
// to the backlog, and so to this server's own replicas.
//
//     SELECT 0 | SET a 1 | PING | MULTI | INCR b | INCR c | EXEC | SET d
//     `---- data ------´  `ctl´  `--------- data ---------------´  `- incomplete: stays in the input
//
// Invariants:
//   1. What is passed on is exactly the bytes that came, in order, and only after the target has applied or
//      queued them.
//   2. A transaction is passed on as a whole. If the link is lost in the middle of one, nothing of it was applied.
//
// Not here: receiving (replica_link.h), and what a command does (StreamTarget, implemented by the server).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "datatypes/command/applier.h"
#include "protocol/base/spliced_bytes.h"

namespace keel::repl {

// The data that the stream changes.
class StreamTarget : public Applier {
  public:
    // After reset(): the stream goes on in this database.
    virtual void select(int db) = 0;
    // Whether must_wait() can be true at all now.
    [[nodiscard]] virtual bool may_wait() const { return false; }
    // Such a command gets a batch of its own, outside transactions, and must_wait() is asked in any case.
    [[nodiscard]] virtual bool may_take_long(std::span<const Bytes> /*words*/, int /*db*/) { return false; }
    // The command, and all behind it, should be applied later. `is_long`: may_take_long(), and nothing precedes it.
    [[nodiscard]] virtual bool must_wait(std::span<const Bytes> /*words*/, int /*db*/, bool /*is_long*/) {
        return false;
    }
    // After must_wait(): one of the commands behind that one, whose values can be loaded meanwhile. False: no more.
    [[nodiscard]] virtual bool look_ahead(std::span<const Bytes> /*words*/, int /*db*/) { return false; }
    // How far the data is behind what was passed on, if the target queues commands.
    [[nodiscard]] virtual std::uint64_t queued_bytes() const { return 0; }
};

// Whole commands that were applied.
struct AppliedPart {
    Bytes bytes;
    bool data;      // false: only replicas need them (PING, PUBLISH, CLUSTER SETSLOT), the AOF does not
    int db_before;  // the database that is selected in front of them,
    int db_after;   //   and behind them
    const SplicedBytes* spliced = nullptr;  // the same bytes, if some are large arguments with blocks to share
};

class StreamListener {
  public:
    virtual ~StreamListener() = default;
    virtual void on_applied(const AppliedPart& part) = 0;
    // The primary wants to know now how far this replica is (REPLCONF GETACK), or to have it fsynced and be told then.
    virtual void on_ack_wanted(bool now, bool fsync) = 0;
    // A control record of a keel primary: PING "keel1 ...".
    virtual void on_record(Bytes text) = 0;
};

class StreamReader {
  public:
    static constexpr Bytes kRecord = "keel1 ";
    // The listener receives this record before any later command is applied.
    static constexpr Bytes kVerifyRecord = "keel1 verify ";
    // Redis, Valkey and older releases ignore the argument of GETACK.
    static constexpr Bytes kAckRequest = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n";
    static constexpr Bytes kFsyncRequest = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$5\r\nfsync\r\n";

    StreamReader(StreamTarget& target, StreamListener& listener) : target_(target), listener_(listener) {}
    [[nodiscard]] static RequestLimits no_limits();

    // The stream begins, or goes on after a lost link, where this database is selected.
    void begin(int db);
    // The database that is selected behind all that was passed on.
    [[nodiscard]] int database() const { return passed_db_; }
    [[nodiscard]] std::uint64_t queued_bytes() const { return target_.queued_bytes(); }
    // Of a transaction whose end has not arrived.
    [[nodiscard]] std::uint64_t open_transaction_bytes() const { return unit_.size(); }

    struct Taken {
        std::size_t bytes = 0;   // of the front of the input
        Status status{};         // an error: what was sent can't be applied, so the data is not the primary's any more
        bool must_wait = false;  // the next command is complete, but see StreamTarget::must_wait
    };
    // Goes on with the input: the first byte that was not taken yet, and what is behind it. Stops after about `most`
    // bytes.
    [[nodiscard]] Taken take(Bytes input, std::size_t most);

  private:
    // Consecutive commands of one kind.
    struct Run {
        std::size_t end;
        bool data;
        int db_after;
    };

    // A large argument of the batch, and its copy.
    struct LargeArgument {
        Bytes in_input;
        Block* block;
    };

    std::size_t take_batch(Bytes input, Taken& taken);
    void look_ahead(Bytes input);
    void add(const Request& request, std::size_t end);
    bool add_control(const Request& request, Bytes name);
    [[nodiscard]] bool is_transient(const Request& request, Bytes name) const;
    void move_large_arguments(const Request& request);
    void pass_on(Bytes input, std::size_t parsed);
    [[nodiscard]] SplicedBytes with_blocks(Bytes bytes) const;

    StreamTarget& target_;
    StreamListener& listener_;
    RequestParser parser_{no_limits()};
    ArgumentList words_;
    std::vector<Request> requests_;  // of the batch, those to be applied
    std::vector<Run> runs_;
    std::vector<LargeArgument> large_arguments_;
    std::vector<std::string> records_;
    std::string unit_;        // the begin of a transaction whose end has not come yet
    std::size_t closed_ = 0;  // in the batch: the last place where no transaction is open,
    int closed_db_ = 0;       //   and the database that is selected there
    bool in_unit_ = false;
    bool ends_batch_ = false;
    bool ack_wanted_ = false;
    bool fsync_wanted_ = false;
    int db_ = 0;         // selected behind what was parsed
    int passed_db_ = 0;  // ... behind what was passed on
};

}  // namespace keel::repl
