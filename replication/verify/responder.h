// SPDX-License-Identifier: BSD-3-Clause
//
// The replica's side of VERIFY: scans its data at the offset of a query, and sends the summary to the primary.
//
//     idle ─on_query─> scanning ─on_scanned─> idle
//                         `─ the next query, or a lost link ─> idle
//
// Invariant: it acts only on a query that names this process, and only while it is connected to the process that wrote
// the query. Any other server might reply to an answer with an error, in the middle of the replication stream.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "replication/verify/summary.h"

namespace keel::repl::verify {

class Responder {
  public:
    class Host {
      public:
        // The run id of the primary; empty while the link is down.
        [[nodiscard]] virtual Bytes connected_primary() const = 0;
        virtual void send_answer(Bytes text) = 0;
        virtual void resynchronize() = 0;

      protected:
        ~Host() = default;
    };

    Responder(Host& host, Scanner& scanner, std::string run_id)
        : host_(host), scanner_(scanner), run_id_(std::move(run_id)) {}

    // The data must be that of the record's offset.
    void on_query(Bytes text);
    void on_scanned();
    // Several times a second, and not while the stream is being applied.
    void tick();

  private:
    void stop();

    Host& host_;
    Scanner& scanner_;
    const std::string run_id_;
    std::string primary_;
    std::uint64_t round_ = 0;
    std::optional<Summary> summary_;  // while scanning
    bool must_resync_ = false;
};

}  // namespace keel::repl::verify
