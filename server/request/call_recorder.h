// SPDX-License-Identifier: BSD-3-Clause
//
// Records notable commands: SLOWLOG and COMMANDLOG, the latency monitor, HOTKEYS and per-slot statistics. The dispatcher
// compares each command with three thresholds, so an ordinary command costs no call.
#pragma once

#include <cstdint>
#include <optional>

#include "datatypes/command/registry.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel {

struct Server;

class CallRecorder {
  public:
    explicit CallRecorder(Server& server) : server_(server) {}

    // Call after a setting has changed, when HOTKEYS starts or stops, and when the audit log is opened.
    void update_thresholds();
    [[nodiscard]] bool wants(const Call& call, std::uint64_t took_ns, std::uint64_t reply_bytes) const {
        return took_ns >= slow_threshold_ns_ || call.request_bytes >= large_request_bytes_ ||
               reply_bytes >= large_reply_bytes_;
    }
    // A command that ran in slices is no event for the latency monitor, since it stalled nobody.
    void record(const Session& session, const Call& call, std::uint64_t took_ns, std::uint64_t reply_bytes,
                bool was_sliced = false);

  private:
    [[nodiscard]] std::optional<unsigned> slot_of_call(const Call& call);

    Server& server_;
    KeyList keys_;
    std::uint64_t slow_threshold_ns_ = 0;
    std::uint64_t large_request_bytes_ = 0;
    std::uint64_t large_reply_bytes_ = 0;
};

}  // namespace keel
