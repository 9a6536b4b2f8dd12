// SPDX-License-Identifier: BSD-3-Clause
//
// How much of the journal this site cannot lose: what a majority of its voters has on disk, or else its synced AOF. Only
// that is sent to other sites. New records request the fsync, under any `appendfsync`; clients do not wait for it.
#pragma once

#include <deque>

#include "replication/sites/link.h"
#include "replication/watermark.h"
#include "server/sites/dependencies.h"

namespace keel::sites {

class DurableJournal {
  public:
    explicit DurableJournal(const Dependencies& deps) : deps_(deps) {}

    // Between commands, on a primary. Returns true if it has made a request, which the end of the iteration sends.
    bool update(const Site& site, std::int64_t now_us);
    [[nodiscard]] std::int64_t next_work_us(const Site& site) const;
    [[nodiscard]] const JournalMark& mark() const { return durable_; }
    // Why the mark cannot advance; empty if it can.
    [[nodiscard]] Bytes obstacle() const { return obstacle_; }

  private:
    struct Request {
        JournalMark mark;
        repl::Watermark needed;  // without voters: epoch 0, and an offset of the AOF
    };

    [[nodiscard]] repl::Watermark reached();
    bool request(const Site& site);

    const Dependencies& deps_;
    JournalMark durable_;
    std::deque<Request> requests_;
    std::int64_t next_request_us_ = 0;
    Bytes obstacle_;
};

}  // namespace keel::sites
