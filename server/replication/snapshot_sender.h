// SPDX-License-Identifier: BSD-3-Clause
//
// A snapshot for replicas: a task of the SnapshotSource writes it to a pipe, and the loop passes it on as fast as replicas
// read.
//
//     task ── pipe ──> pump(): blocks that all replicas' outputs share ──> sockets
//        `── its last word, on another pipe: the number of bytes, if all went well
//
// With `repl-diskless-sync no` the task writes to a file without a name, and ends long before slow replicas have read it.
// With encryption that file consists of blocks of one size, except the last, each followed by its ScratchCipher::Tag.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "persistence/scratch_policy.h"
#include "protocol/base/result.h"

namespace keel {

class ScratchCipher;
struct ReplicationDependencies;
namespace repl {
class Replicas;
struct SnapshotRequest;
}  // namespace repl

class SnapshotSender {
  public:
    explicit SnapshotSender(const ReplicationDependencies& deps) : deps_(deps) {}
    ~SnapshotSender() { stop(); }
    SnapshotSender(const SnapshotSender&) = delete;
    SnapshotSender& operator=(const SnapshotSender&) = delete;

    // The snapshot is of the data as it is now.
    Status start(const repl::SnapshotRequest& wish);
    void stop();
    // Passes on what the child has written, a turn's share. True: there is more at once.
    bool pump(repl::Replicas& replicas);
    // Several times a second.
    void cron(repl::Replicas& replicas);
    // The task is there.
    [[nodiscard]] bool running() const;

  private:
    void close_pipes();
    void pace_output(const repl::Replicas& replicas) const;
    [[nodiscard]] bool read_final_status();
    [[nodiscard]] std::ptrdiff_t read_encrypted_block(char* to) const;
    void end(repl::Replicas& replicas, bool whole);

    const ReplicationDependencies& deps_;
    int id_ = 0;  // of the last task
    int pipe_ = -1;
    int final_status_ = -1;
    bool by_file_ = false;  // pipe_ is a file, which can be read once it is whole
    bool is_written_ = false;
    std::uint64_t bytes_ = 0;  // read so far
    std::uint64_t written_ = 0;
    std::shared_ptr<ScratchCipher> cipher_;  // if pipe_ is an encrypted file
    ScratchPolicy::PlainMark plain_mark_;
};

}  // namespace keel
