// SPDX-License-Identifier: BSD-3-Clause
//
// Stops the writes of a deployment for good. CLIENT PAUSE lets clients wait instead of failing, but it expires, and
// covers neither a restart nor a failover. So all nodes also get a min-replicas-to-write that cannot be met. Its value
// records the stage of the switch, and the operator's own value N:
//
//     open -raise()-> raised -commit()-> committed
//       N             1000000 + N        T * 1000000 + N, and saved with CONFIG REWRITE
//
// T, from 2 to 2001, is derived from Migration::target_id(). Another target, such as that of a rehearsal, still looks as if it
// had not been released.
//
// Invariants:
//   1. The target is released only after commit(). While the stage is `raised`, lift() is therefore always safe.
//   2. commit() fails unless the fence has been in place on every primary since raise().
//   3. Only the latest run can change the fence: connect() disconnects the others, and a Fence never reconnects.
#pragma once

#include "tools/migrate/deployment.h"

namespace keel::migrate {

enum class FenceStage { open, raised, committed };

// The highest stage of any primary. Nothing if one of them refuses CONFIG GET.
[[nodiscard]] Result<std::optional<FenceStage>> read_fence_stage(Deployment& deployment);
// Whether a primary has the committed fence of a switch to another target.
[[nodiscard]] Result<bool> is_committed_to_other(Deployment& deployment, Bytes target_id);
// The operator's own value within a value of min-replicas-to-write.
[[nodiscard]] std::string without_fence(Bytes value);

class Fence {
  public:
    // An unreachable replica causes a warning.
    [[nodiscard]] static Result<Fence> connect(Deployment& deployment);

    // Changes nothing. The error names a command that is refused.
    [[nodiscard]] Status check_permissions();
    // Writes wait during a pause. Once the fence is raised, new ones fail at once.
    [[nodiscard]] Status pause(std::int64_t duration_ms);
    [[nodiscard]] Status raise();
    [[nodiscard]] Status commit(Bytes target_id);
    // Ends the pause. The waiting writes then fail, and the clients are disconnected so that they look for the new primary.
    [[nodiscard]] Status dismiss_clients();
    // Restores the operator's value on all nodes that can be reached, and ends the pause.
    [[nodiscard]] Status lift();

  private:
    struct Member {
        Node node;
        bool is_primary;
        std::string raised_value{};
    };

    [[nodiscard]] Status add_member(Deployment& deployment, const client::Address& address, bool is_primary);

    bool has_sentinels_ = false;
    std::vector<Member> members_;  // replicas first, so that a failover cannot escape the fence
};

}  // namespace keel::migrate
