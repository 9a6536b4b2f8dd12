// SPDX-License-Identifier: BSD-3-Clause
//
// The timelines that `run` can continue, and which of them are in use. Thread-safe.
//
// Choosing a timeline for a server is only a guess. The server decides with PSYNC whether it has that history.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "tools/backup/archive/catalog.h"
#include "tools/backup/run/sample.h"

namespace keel::backup {

// The end of a timeline, including objects that wait for their upload.
struct OpenTimeline {
    std::int64_t number = 0;
    std::int64_t last_log = 0;
    Header tail;
    std::optional<Base> base;           // the newest one that leads to the tail
    std::int64_t last_base_number = 0;  // also of an incomplete one

    struct Uploads {
        std::atomic<int> waiting{0};
        std::atomic<bool> has_base{false};
        std::atomic<bool> is_broken{false};  // an uploaded object has been lost
        std::atomic<bool> is_base_requested{false};
        std::atomic<UnixMs> end_ms{0};
    };
    std::shared_ptr<Uploads> uploads = std::make_shared<Uploads>();
};

class Timelines {
  public:
    // Exclusive use of a timeline, until it is destroyed.
    using Lease = std::unique_ptr<OpenTimeline, std::function<void(OpenTimeline*)>>;

    explicit Timelines(const Catalog& catalog);

    // Null if no unused timeline fits this server.
    [[nodiscard]] Lease acquire(const Sample& sample);
    [[nodiscard]] Lease create(Header start);
    // The newest state of this timeline has become unrestorable.
    void report_broken(std::int64_t number);
    void request_bases();
    [[nodiscard]] std::int64_t last_number();
    // For a timeline in the archive. Logs a warning if another writer has created it since this program started.
    void note_number(std::int64_t number);
    // The next logs of timelines that ended in the last minutes, and that this program has not extended. If one of them
    // appears, their writer is still running.
    [[nodiscard]] std::vector<ObjectName> unexpected_logs();
    // Before a timeline is deleted. False if it is in use, or has grown beyond `last_log`.
    [[nodiscard]] bool retire(std::int64_t number, std::int64_t last_log);

  private:
    struct Entry {
        OpenTimeline timeline;
        bool is_leased = false;
        std::int64_t loaded_log = -1;  // last_log at startup
    };

    [[nodiscard]] Lease lease(Entry& entry);

    std::mutex mutex_;
    std::map<std::int64_t, Entry, std::greater<>> entries_;
    std::int64_t last_number_ = 0;
};

}  // namespace keel::backup
