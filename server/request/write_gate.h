// SPDX-License-Identifier: BSD-3-Clause
//
// Delays a write while it would cause a long pause, or exceed the memory limit of a forkless snapshot:
//
//     its key has a large value that a snapshot or a sliced command is reading
//     the snapshot's buffer is full, and its key is not saved yet (or it is a script, or would evict keys)
//
// The change feed of a key counts like the key.
//
// The request has not started, and passes all checks again when it is resumed. A write that gets past this gate, such as that
// of a script to an undeclared key, is still correct: see datatypes/keyspace/read_views.h.
#pragma once

#include <cstdint>
#include <map>

#include "server/core/footprint.h"

namespace keel {

struct Server;

class WriteGate {
  public:
    explicit WriteGate(Server& server) : server_(server) {}

    [[nodiscard]] bool must_wait(Footprint& footprint);
    // Only the first of the two reasons, and the unsaved keys. False: the request must wait.
    [[nodiscard]] bool prepare_keys(Footprint& footprint);
    // Suspends a client that must wait.
    void defer(Session& session);
    // A reason to wait has ended since the last resume_writers().
    [[nodiscard]] bool has_release() const;
    // Resumes all waiting clients if so, and returns true.
    bool resume_writers();
    // Whether the session's current request has waited here.
    [[nodiscard]] bool has_deferred(const Session& session) const;
    void note_refusal(std::uint64_t session_id) { deferred_.erase(session_id); }
    // Whether a writer that was resumed still waits for the event loop.
    [[nodiscard]] bool has_queued_writer();

  private:
    void forget_finished_requests();

    Server& server_;
    std::map<std::uint64_t, std::uint64_t> deferred_;  // Session::commands at that moment, by session id
    std::uint64_t seen_releases_ = 0;
};

}  // namespace keel
