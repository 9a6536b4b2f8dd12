// SPDX-License-Identifier: BSD-3-Clause
//
// When a primary requests the records of another, page by page.
//
//     idle ─ next_request ─> waiting ─┬─ handle_page ─> between pages ─ next_request ─> waiting
//       ^─────────────────────────────┴─ an empty page, handle_failure or cancel
//
// Invariants:
//   1. At most one request is outstanding.
//   2. A pull begins only if the peer announces a digest, and another one than this node has.
//   3. Each such peer is asked in turn, also while others fail.
#pragma once

#include <map>
#include <optional>

#include "datatypes/search/versions/definition_record.h"

namespace keel::search {

class PullSchedule {
  public:
    using Digests = std::map<std::string, std::uint64_t>;  // by node id
    struct Request {
        std::string node;
        DefinitionKey first{};
    };

    void set_digests(std::uint64_t own, const Digests& announced);
    [[nodiscard]] std::optional<Request> next_request(std::int64_t now_us);
    // After it was merged, which has resulted in `own_digest`.
    void handle_page(const DefinitionRecords& page, std::uint64_t own_digest, std::int64_t now_us);
    // Returns whether the error is a new one for that peer.
    bool handle_failure(Bytes error, std::int64_t now_us);
    void cancel();

    [[nodiscard]] std::size_t differing_peers() const { return peers_.size(); }
    [[nodiscard]] std::size_t failing_peers() const;

  private:
    struct Peer {
        std::uint64_t digest = 0;
        std::int64_t next_pull_us = 0;
        std::pair<std::uint64_t, std::uint64_t> pulled{};  // its digest and this node's, after the last complete pull
        std::string error{};
    };

    Peer& end_pull(std::int64_t now_us);

    std::map<std::string, Peer> peers_;  // those that differ
    std::uint64_t own_digest_ = 0;
    std::optional<Request> current_;
    bool is_waiting_ = false;
};

}  // namespace keel::search
