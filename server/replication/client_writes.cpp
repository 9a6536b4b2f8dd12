// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/client_writes.h"

#include <algorithm>
#include <utility>

#include "replication/session_token.h"
#include "server/session/sessions.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {
constexpr ErrorText kWriteLost{"ERR A failover may have discarded earlier writes of this connection."};
}  // namespace

std::uint64_t ClientWrites::current_offset(const Session& session, const repl::History& history) const {
    if (session.written_to == 0) return 0;
    const std::uint64_t end = history.offset() + stream_.waiting_bytes();
    return end - std::min(end, stream_.position() - session.written_to);
}

void ClientWrites::on_demoted(const repl::History& history) {
    demoted_with_ = history;
    auto before = std::exchange(earlier_, {});
    clients_.each([&](Session& session) {
        if (session.written_to == 0) return;
        Earlier write = before[session.id];
        if (write.written_to != session.written_to) {
            write.offset = current_offset(session, history);
            write.epoch = history.epoch();
        }
        write.written_to = session.written_to;
        earlier_.emplace(session.id, write);
    });
}

void ClientWrites::on_promoted(const repl::History& history) {
    if (!demoted_with_) return;
    const std::uint64_t kept = history.common_offset(*demoted_with_);
    demoted_with_.reset();
    for (auto& [id, write] : earlier_) write.is_lost = write.is_lost || write.offset > kept;
}

bool ClientWrites::take_loss(const Session& session, const repl::History& history) {
    const auto found = earlier_.find(session.id);
    if (found == earlier_.end() || found->second.epoch == 0) return false;
    Earlier& write = found->second;
    if (repl::locate(history, {write.epoch, write.offset}) != repl::Reach::lost) return false;
    write.epoch = 0;
    return true;
}

Result<std::uint64_t> ClientWrites::last_offset(const Session& session, const repl::History& history) {
    const auto found = earlier_.find(session.id);
    if (found == earlier_.end()) return current_offset(session, history);
    const Earlier write = found->second;
    const bool has_written_since = write.written_to != session.written_to;
    if (has_written_since) earlier_.erase(found);
    if (write.is_lost) return Error{kWriteLost};
    return has_written_since ? current_offset(session, history) : write.offset;
}

}  // namespace keel
