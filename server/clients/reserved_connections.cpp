// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/reserved_connections.h"

#include <fmt/core.h>
#include <sys/socket.h>

#include <algorithm>
#include <tuple>

#include "protocol/base/host.h"
#include "protocol/resp/errors.h"
#include "server/metrics/stats.h"
#include "server/process/process.h"
#include "server/session/session.h"
#include "server/session/sessions.h"

namespace keel {

void ReservedConnections::add(Session& session, std::uint32_t max_clients) {
    if (session.closing) return;
    // If voting was enabled at run time, the limit on open files may leave only the server's own descriptors.
    constexpr std::uint32_t kMinCapacity = 8;
    const std::size_t capacity = std::max(reserve_files(max_clients, kVoterConnections), kMinCapacity);
    while (entries_.size() >= capacity) refuse(choose_displaced());
    session.reservation = Reservation::pending;
    entries_.push_back({&session, clock_.steady_us(), is_voter_host_(host_part(session.peer_address))});
}

void ReservedConnections::on_close(const Session& session) {
    if (session.reservation == Reservation::none) return;
    const std::size_t erased = std::erase_if(entries_, [&](const Entry& entry) { return entry.session == &session; });
    if (session.reservation == Reservation::pending) stats_.connections_rejected += erased;
}

void ReservedConnections::cron() {
    constexpr std::int64_t kMaxPendingUs = 2'000'000;
    for (std::size_t i = entries_.size(); i-- > 0;) {
        Session& session = *entries_[i].session;
        if (session.reservation == Reservation::pending && clock_.steady_us() - entries_[i].accepted_us > kMaxPendingUs)
            refuse(session);
    }
}

// The oldest pending connection. But a partition can leave dead connections of voters behind: if there are many, it is
// the one that has been idle for longest.
Session& ReservedConnections::choose_displaced() const {
    const auto is_voter = [](const Entry& entry) { return entry.session->reservation == Reservation::voter; };
    const bool displaces_voter = 2 * std::ranges::count_if(entries_, is_voter) > std::ssize(entries_);
    const auto rank = [&](const Entry& entry) {
        return displaces_voter ? std::tuple{!is_voter(entry), false, entry.session->last_used_ms}
                               : std::tuple{is_voter(entry), entry.is_from_voter_host, entry.accepted_us};
    };
    return *std::ranges::min_element(entries_, {}, rank)->session;
}

// Closing must not wait for the client, so the error bypasses the output buffer. A TLS client gets none.
void ReservedConnections::refuse(Session& session) {
    if (session.reservation == Reservation::pending && !session.tls) {
        const std::string line = fmt::format("-{}\r\n", errors::kTooManyClients.text);
        static_cast<void>(::send(session.fd, line.data(), line.size(), MSG_NOSIGNAL));
    }
    on_close(session);
    sessions_.close(session);
}

}  // namespace keel
