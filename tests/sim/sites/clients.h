// SPDX-License-Identifier: BSD-3-Clause
//
// Random commands and transactions, as the changes that the server's WriteRecorder makes of them. The seed selects the
// mix, so that some runs have long-lived counters and others constant deletions and changes of type.
#pragma once

#include "tests/sim/sites/node.h"

namespace keel::sites::sim {

class Clients {
  public:
    explicit Clients(Run& run);

    [[nodiscard]] Keys make_initial_keys();
    void send_request(Node& node);
    [[nodiscard]] bool is_journal_full(const Node& node) const {
        return node.site().journal().bytes() > journal_bytes_;
    }

  private:
    void run_command(Node& node);
    void change_cell(Node& node, Bytes key, CellType type);
    [[nodiscard]] Bytes draw_value(CellType type);
    [[nodiscard]] UnixMs draw_expiry(UnixMs now_ms);

    Run& run_;
    std::size_t key_count_;
    int deletion_period_;  // one in so many commands
    int ttl_period_;
    int other_type_period_;
    int max_ttl_ms_;
    std::uint64_t journal_bytes_;
    std::array<CellType, kKeyNames.size()> usual_types_{};
};

}  // namespace keel::sites::sim
