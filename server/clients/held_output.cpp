// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/held_output.h"

#include "server/clients/write_queue.h"
#include "server/net/tls_channel.h"

namespace keel {

std::size_t HeldOutput::sendable_bytes(Connection& connection) const {
    const std::size_t unsent = connection.output.bytes();
    if (connection.reply_marks.empty()) [[likely]]
        return unsent;
    return connection.reply_marks.may_go(durable_offset_, connection.bytes_out, unsent);
}

void HeldOutput::hold(Connection& connection) {
    if (std::exchange(connection.held, true)) return;
    held_.push_back(&connection);
}

void HeldOutput::remove_closed() {
    std::erase_if(held_, [](const Connection* connection) { return connection->buried; });
}

void HeldOutput::set_durable(std::uint64_t offset) {
    durable_offset_ = offset;
    std::erase_if(held_, [&](Connection* connection) {
        if (sendable_bytes(*connection) == 0 && !connection->output.empty()) return false;
        connection->held = false;
        deps_.write_queue.add(*connection);
        return true;
    });
}

void HeldOutput::release_held() {
    for (const auto& [id, connection] : deps_.connections) connection->reply_marks.clear();
    for (Connection* connection : std::exchange(held_, {})) {
        connection->held = false;
        deps_.write_queue.add(*connection);
    }
}

void HeldOutput::refuse_held(const Error& refusal) {
    deps_.finish_io_jobs();
    for (Connection* connection : std::exchange(held_, {})) {
        connection->held = false;
        refuse(*connection, refusal);
    }
    // Replies of this iteration. A connection that is closed here stays in the queue.
    for (std::size_t i = 0; i < deps_.write_queue.size(); ++i) {
        static_cast<void>(sendable_bytes(deps_.write_queue[i]));
        if (!deps_.write_queue[i].reply_marks.empty()) refuse(deps_.write_queue[i], refusal);
    }
}

void HeldOutput::refuse(Connection& connection, const Error& refusal) {
    if (connection.buried) return;
    if (sendable_bytes(connection) > 0) deps_.write_now(connection);
    if (connection.buried) return;
    const bool in_part = sendable_bytes(connection) > 0;  // the socket has not accepted the earlier output yet
    const bool wrote = connection.reply_marks.has_answers();
    connection.reply_marks.clear();
    if (in_part || connection.writes || (connection.tls != nullptr && connection.tls->unsent()))
        return deps_.sessions.close(connection);
    connection.output.clear();
    // A client that only receives pushes has no request to answer with an error. It must still reconnect: it has
    // missed a message about data in memory, without which its cache would be stale.
    if (wrote) connection.reply.error(refusal);
    connection.close_after_reply = true;
    deps_.write_queue.add(connection);
}

}  // namespace keel
