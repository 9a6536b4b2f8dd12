// SPDX-License-Identifier: BSD-3-Clause
//
// Runs commands that were run once before: those of an AOF (LogApplier), or of a primary's stream (StreamApplier in
// server/replication). A session of its own speaks them, which no client sees.
//
//     AOF, stream ─> batch ─> looked up, keys fetched ahead ─> run() ─> keyspace
//                                `─ MULTI ... EXEC: kept until EXEC, then run
//
// Always true:
//   1. Nobody is asked whether a command may run: no gates, and the session may do everything. A due key is there
//      (DueKeys::show).
//   2. A transaction whose EXEC does not come runs nothing.
//   3. Commands are found by the names they were made with, whatever rename-command says now, and else by the new ones.
//   4. An error reply is never ignored: LogApplier reports it in Outcome::failures, and StreamApplier stops.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

#include "replication/stream_reader.h"
#include "server/session/session.h"

namespace keel {

class LoadRoom;
struct ReplayDependencies;

class CommandApplier : public repl::StreamTarget {
  public:
    explicit CommandApplier(const ReplayDependencies& deps);
    CommandApplier(const CommandApplier&) = delete;
    CommandApplier& operator=(const CommandApplier&) = delete;

    void reset() override;
    void set_author(Author author) override;
    void select(int db) override { session_.db_index = db; }
    // The database that is selected behind the last command; -1: there was none.
    [[nodiscard]] int database() const { return database_; }
    [[nodiscard]] Outcome apply(ArgumentList& words, std::span<const Request> batch) override;
    // What apply() says of such a command before it runs it: whether it is known, about data, and has so many words.
    [[nodiscard]] Status accepts(std::span<const Bytes> words) const;

  protected:
    virtual Status run(Call& call) = 0;
    // The command, its key and the error that it has just returned.
    [[nodiscard]] std::string describe_failure(const Call& call) const;
    // Whether that error is LoadRoom::reply().
    [[nodiscard]] bool has_lacked_memory() const;
    // If so, waits for lazy freeing. Returns true if there was any, and the command should run again.
    [[nodiscard]] bool free_memory_for_retry();
    void report_failure(const Call& call) { failures_.push_back({running_number_, describe_failure(call)}); }

    void resolve(Call& call) const;
    [[nodiscard]] bool is_in_transaction() const { return queueing_; }
    // The commands since MULTI.
    [[nodiscard]] CommandQueue& open_transaction() { return queue_; }

    const ReplayDependencies& replay_;
    Session session_;

  private:
    [[nodiscard]] static Status check(const Call& call);
    Status take(Call& call);
    Status execute(Call& call);
    Status run_translation(std::initializer_list<Bytes> words);
    Status run_search_command(const Call& call);
    Status run_queue();

    int database_ = -1;
    bool queueing_ = false;
    CommandQueue queue_;
    std::size_t next_number_ = 0;              // see Failure::number
    std::size_t running_number_ = 0;           // of the request that is running
    std::vector<std::size_t> queued_numbers_;  // of the requests in queue_
    std::vector<Failure> failures_;
    std::vector<Call> calls_;                            // of the batch
    std::unordered_map<std::string, Command*> renamed_;  // by the names they were made with, in small letters
};

// Nobody is told what its commands did: no statistics, no events, no stream.
class LogApplier final : public CommandApplier {
  public:
    // With `room`, the command that fills the memory limit ends the replay.
    explicit LogApplier(const ReplayDependencies& deps, LoadRoom* room = nullptr);
    ~LogApplier() override;

    void set_author(Author author) override;

    // Defragments, as the server that wrote the AOF has done. Returns true if that has freed a useful amount of memory.
    bool close_holes();

  private:
    Status run(Call& call) override;

    void make_room_for(const Call& call);
    Status require_room();

    std::int64_t bytes_until_look_ = 0;  // for holes
    bool is_retry_ = false;
    LoadRoom* room_;
    bool limits_peer_rules_to_geo_ = false;
};

}  // namespace keel
