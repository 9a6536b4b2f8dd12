// SPDX-License-Identifier: BSD-3-Clause
//
// The replication method: one single server is the replica of another. The servers then keep the copy current and resume
// it after a restart, also while the tool is not running.
#pragma once

#include <functional>

#include "tools/migrate/deployment.h"

namespace keel::migrate {

// Why `target` cannot be a replica of `source`. Empty if it can.
[[nodiscard]] Result<std::string> find_replication_obstacle(Deployment& source, Deployment& target);
// By their states when they were connected.
[[nodiscard]] bool is_replica_of(Deployment& replica, Deployment& primary);

// Passes on the credentials of the primary's URL, and saves the configuration.
[[nodiscard]] Status start_replication(Deployment& replica, Deployment& primary);
// Also removes the primary's credentials, unless they are the replica's own, undoes extend_keep_data_time(), and saves
// the configuration.
[[nodiscard]] Status promote(Deployment& replica, const Deployment& primary);
// Since it started. A server that hides its statistics has not.
[[nodiscard]] Result<bool> has_run_replicaof(Node& node);
// The rest of promote(), for a target that an operator may have promoted: its file can still name the source.
[[nodiscard]] Status complete_manual_promotion(Deployment& target, const Deployment& source);

struct LinkState {
    bool is_up = false;  // and it receives the source's stream
    std::int64_t lag_bytes = 0;
};

[[nodiscard]] Result<LinkState> read_link_state(Node& source, Node& target);
// Whether the replica reaches its new primary within a few seconds.
[[nodiscard]] Result<bool> await_contact(Node& primary, Node& replica);
// Shows the progress of the first sync, and fails if it does not begin, or begins again and again.
[[nodiscard]] Status await_link(Deployment& source, Deployment& target);
// Waits until the target has applied all that the source has written so far. An error of `keep_waiting` ends the wait.
[[nodiscard]] Status await_offset(Node& source, Node& target, const std::function<Status()>& keep_waiting);

[[nodiscard]] Result<bool> has_persistence(Node& node);
// For a target that is the source's replica. Fails if the source has restarted without its data, unless this or an
// earlier call has accepted that.
[[nodiscard]] Status check_source_not_emptied(Deployment& source, Deployment& target, bool is_accepted);
// Whether a restart of the source would empty the target as its replica. Only keel can keep its data then.
[[nodiscard]] Result<bool> would_restart_empty_target(Node& source, Node& target);
// Makes a keel replica keep its data for good if its primary restarts empty, also while the tool is not running.
[[nodiscard]] Status extend_keep_data_time(Node& target);
[[nodiscard]] Result<bool> is_marked_as_target(Node& node);
// Lets such a replica resynchronize with its emptied primary.
[[nodiscard]] Status give_up_kept_data(Node& node);

// Redis does not replicate a VADD that updates an element, and `verify` cannot see the difference.
[[nodiscard]] Result<bool> may_omit_vector_updates(Deployment& source);

}  // namespace keel::migrate
