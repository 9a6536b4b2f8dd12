// SPDX-License-Identifier: BSD-3-Clause
//
// Whether a worker must make all keys of a store stale. Thread-safe.
#pragma once

#include <atomic>
#include <mutex>
#include <set>
#include <string>

#include "protocol/base/bytes.h"

namespace keel::connector {

class Staleness {
  public:
    // `cause` is a literal.
    void set(const char* cause) { cause_ = cause; }
    // The cause, or null.
    [[nodiscard]] const char* take() { return cause_.exchange(nullptr); }

    // A promoted standby or a restarted server may lack commits whose rows are cached. Each server counts once, since a
    // load balancer may alternate between several.
    void note_server(Bytes identity) {
        if (identity.empty()) return;
        const std::lock_guard lock{mutex_};
        if (servers_.contains(identity)) return;
        if (!servers_.empty()) set("the database has restarted or failed over");
        servers_.emplace(identity);
    }

  private:
    std::atomic<const char*> cause_ = nullptr;
    std::mutex mutex_;
    std::set<std::string, std::less<>> servers_;
};

}  // namespace keel::connector
