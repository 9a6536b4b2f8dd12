// SPDX-License-Identifier: BSD-3-Clause
#include "replication/consistency.h"

#include <utility>

namespace keel::repl {

const std::string& Consistency::group() {
    if (!node_.leads()) return group_;
    const VoterList& list = voters_.record().voters;
    // A server that is starting. A spare gets the list before its first snapshot, so its data may be another group's.
    if (list.formed && !voters_.is_voter() && voters_.acks().epoch() == 0) return group_;
    is_unsupported_ = false;
    group_ = list.formed ? Bytes{list.group} : Bytes{};
    return group_;
}

Reach Consistency::locate(const LogEnd& position) {
    const LogEnd end = node_.log_end();
    if (end == LogEnd{} || node_.is_loading() || node_.link_status().has_diverged) return Reach::behind;
    if (!rules_.checks_token_history) return position <= end ? Reach::reached : Reach::behind;
    return repl::locate(history_, position);
}

void Consistency::on_greeting(const VoterGreeting& greeting) {
    has_heartbeats_ = greeting.data_group.has_value();
    offered_ = greeting.data_group.value_or("");
}

// A candidate fetches from a voter that may not know its group after a restart.
void Consistency::on_synchronized() {
    adopt_group(offered_);
    is_unsupported_ = !has_heartbeats_ || !voters_.has_list();
}

void Consistency::on_list(const VoterList& list) {
    if (has_heartbeats_) adopt_group(list.formed ? list.group : std::string{});
}

void Consistency::on_status(const GroupStatus& status) {
    if (!status.group.empty() && has_heartbeats_) adopt_group(status.group);
}

// A replica of this one has the previous group from its handshake. If its snapshot has yet to begin, it would never see the
// record that changed it. A primary repeats that record for each replica that comes online, but a replica cannot.
void Consistency::adopt_group(std::string group) {
    offered_ = std::move(group);
    if (std::exchange(group_, offered_) == offered_) return;
    for (const auto& replica : replicas_.all()) {
        const bool has_stream = replica->state >= Replica::State::receiving;
        if (!replica->knows_levels || replica->fetches || has_stream) continue;
        replica->state = Replica::State::greeting;
        replica->output->close();
    }
}

}  // namespace keel::repl
