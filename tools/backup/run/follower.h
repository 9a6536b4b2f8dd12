// SPDX-License-Identifier: BSD-3-Clause
//
// Archives the primary at one address, on its own thread, and reconnects until it is stopped. It has one connection for
// the stream and one for samples.
//
// It acknowledges offset 0, so that Redis and Valkey never count it for WAIT, and it disconnects when the spool is full,
// so that no server has to buffer for it.
#pragma once

#include <thread>

#include "tools/backup/run/recorder.h"

namespace keel::backup {

class Follower {
  public:
    Follower(RunContext& context, client::Address address);
    ~Follower() { stop(); }

    // Returns at once. The destructor waits until the received writes have been spooled.
    void stop() { stopped_ = true; }
    [[nodiscard]] const client::Address& address() const { return address_; }

  private:
    void run();
    void await_spool_space();
    [[nodiscard]] Status run_session();
    [[nodiscard]] Result<Sample> sample_server();
    [[nodiscard]] Timelines::Lease begin_timeline(const StreamPosition& position, const Sample& sample,
                                                  const OpenTimeline* previous);
    // The outer error is the recorder's, after which it must be discarded. The inner one is why the stream has ended.
    [[nodiscard]] Result<Status> read_stream(SyncLink& link, Recorder& recorder);
    [[nodiscard]] Status check_continuity(const Sample& sample, const OpenTimeline& timeline) const;
    [[nodiscard]] Status drain(SyncLink& link, Recorder& recorder);
    [[nodiscard]] Status pass_input(client::Connection& connection, Recorder& recorder);
    void acknowledge(client::Connection& connection, const Recorder& recorder) const;
    void check_backlog(const Sample& sample);
    [[nodiscard]] UnixMs server_time() const { return steady_ms() + clock_difference_ms_; }

    RunContext& context_;
    client::Address address_;
    std::unique_ptr<client::Connection> control_;
    std::int64_t clock_difference_ms_ = 0;
    bool supports_backups_ = false;
    Sample rate_sample_;            // from which the write rate is measured
    int unfinished_snapshots_ = 0;  // requested since the last complete one
    bool has_warned_of_backlog_ = false;
    RepeatedWarning warning_;
    std::atomic<bool> stopped_{false};
    std::jthread thread_;  // last
};

}  // namespace keel::backup
