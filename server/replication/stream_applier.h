// SPDX-License-Identifier: BSD-3-Clause
//
// Runs the commands of a primary's stream on this server's data. Clients that wait for keys, watch or cache them hear of
// it as of any other command.
#pragma once

#include <optional>

#include "server/storage/log_applier.h"

namespace keel {

struct ReplicationDependencies;

class StreamApplier final : public CommandApplier {
  public:
    explicit StreamApplier(const ReplicationDependencies& deps);
    [[nodiscard]] Outcome apply(ArgumentList& words, std::span<const Request> batch) override;
    // A write waits for a snapshot or a sliced command, as that of a client does (server/request/write_gate.h).
    // It also waits for its cold values, and for the tier to make room.
    [[nodiscard]] bool may_wait() const override;
    [[nodiscard]] bool must_wait(std::span<const Bytes> words, int db) override;
    [[nodiscard]] bool look_ahead(std::span<const Bytes> words, int db) override;

    // Whether the last command had to wait, and nothing has been released since.
    [[nodiscard]] bool is_waiting() const;
    // While off, nothing waits: what was received has to be applied now.
    void allow_waiting(bool allowed) { allows_waiting_ = allowed; }

  private:
    Status run(Call& call) override;

    const ReplicationDependencies& deps_;
    bool allows_waiting_ = true;
    bool waits_for_tier_ = false;
    std::optional<std::uint64_t> waits_since_;  // ReadViewState::releases
};

}  // namespace keel
