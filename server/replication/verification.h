// SPDX-License-Identifier: BSD-3-Clause
//
// VERIFY as part of the server: connects the state machines of replication/verify to the data, the replication stream
// and the link to the primary, and starts a check every `verify-interval`.
//
// Scans run in slices of the event loop. They do not use the SnapshotSource, so they neither wait for a snapshot nor
// delay one.
#pragma once

#include <cstdint>
#include <memory>

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

namespace keel {

struct ReplicationDependencies;
namespace repl::verify {
class Coordinator;
}

class Verification {
  public:
    explicit Verification(const ReplicationDependencies& deps);
    ~Verification();
    Verification(const Verification&) = delete;
    Verification& operator=(const Verification&) = delete;

    // ---- As primary

    [[nodiscard]] Status start(bool repairs);
    void cancel();
    void on_demoted();
    // REPLCONF keel-verify
    void on_answer(std::uint64_t session, Bytes text);
    [[nodiscard]] const repl::verify::Coordinator& coordinator() const;

    // ---- As replica

    // The stream has been applied exactly up to this record.
    void on_query(Bytes text);

    // ---- Scheduling

    [[nodiscard]] bool has_work() const { return has_work_; }
    // Runs one slice. Returns true if it may have written to the stream.
    bool work();
    // While has_work().
    [[nodiscard]] std::int64_t next_work_us() const;
    void cron();

  private:
    struct Parts;
    void update_has_work();

    const ReplicationDependencies& deps_;
    std::unique_ptr<Parts> parts_;
    std::int64_t interval_start_us_;
    bool has_work_ = false;
};

}  // namespace keel
