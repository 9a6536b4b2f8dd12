// SPDX-License-Identifier: BSD-3-Clause
//
// Keeps two runs of the tool from writing at once, and lets a later run resume.
//
// The claim is a hash on the target of the scan method. It names the source and the current run, and is deleted by the
// switch. It is stored with the data, so it is lost or restored together with it. It is written with HMSET, in a
// transaction with XGROUP HELP. No application sends that, so its statistics tell how many HMSETs were the tool's.
//
// Invariant: once a run has written its claim and called disconnect_other_runs(), no earlier run can write. A run names
// its connections before it reads the claim, so it either sees the new claim or is disconnected.
#pragma once

#include "tools/migrate/deployment.h"

namespace keel::migrate {

// The name of XGROUP HELP in INFO commandstats.
inline constexpr const char* kClaimWriteMarker = "xgroup|help";

// What target_guard.h compares the servers with.
struct Baseline {
    std::string source_ids{};     // Deployment::process_ids() and node_ids()
    std::string client_writes{};  // "TERM=COUNT " for each primary of the target
};

struct Claim {
    std::string source;     // Endpoint::name()
    std::string switch_id;  // of the latest switch, or empty
    bool is_own = false;
    bool has_unfenced_switch = false;        // the latest run was a switch with --writers-stopped
    bool has_enabled_notifications = false;  // on the source, which had none
    Baseline baseline;
};

[[nodiscard]] Result<std::optional<Claim>> read_claim(Deployment& target);
[[nodiscard]] Status write_claim(Deployment& target, const Endpoint& source, const Baseline& baseline);
// Sets the target apart from all other copies of the source, also from its own earlier clones.
[[nodiscard]] Status record_new_switch(Deployment& target, bool has_fence);
[[nodiscard]] Status record_baseline(Deployment& target, const Baseline& baseline);
[[nodiscard]] Status record_notifications(Deployment& target, bool are_enabled);
[[nodiscard]] Status delete_claim(Deployment& target);

// Marks a connection as one through which this run changes the server.
[[nodiscard]] Status name_connection(Node& node);
[[nodiscard]] Result<bool> has_other_runs(Node& node);
// Closes the marked connections of other runs, and with them the requests that they have queued.
[[nodiscard]] Status disconnect_other_runs(Node& node);
[[nodiscard]] Status disconnect_other_runs(Deployment& deployment);

}  // namespace keel::migrate
