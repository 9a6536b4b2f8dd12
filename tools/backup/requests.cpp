// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/requests.h"

#include <fmt/core.h>

#include "tools/backup/interrupt.h"

namespace keel::backup {

Result<ReplyValue> request(client::Connection& connection, const client::Command& command) {
    KEEL_TRY(ReplyValue reply, connection.send(command));
    if (reply.is_error()) return Error{fmt::format("{} failed: {}", command.front(), reply.text)};
    return reply;
}

Result<client::InfoFields> read_info(client::Connection& connection, const std::string& section) {
    KEEL_TRY(const ReplyValue reply, request(connection, {"INFO", section}));
    return client::InfoFields{reply.text};
}

Result<client::View> read_cluster_view(client::Connection& connection, const client::Address& address) {
    KEEL_TRY(const ReplyValue reply, request(connection, {"CLUSTER", "NODES"}));
    KEEL_TRY(client::View view, client::parse_view(reply.text));
    if (view.self().address.host.empty()) view.nodes[view.self_index].address = address;
    return view;
}

Status await_input(client::Connection& connection, const std::atomic<bool>& cancelled, int timeout_s) {
    for (int attempt = 0; attempt < timeout_s * 10; ++attempt) {
        if (cancelled) return kInterrupted;
        if (connection.wait_readable(100)) return connection.read_more();
    }
    return Error{fmt::format("the server has sent nothing for {} s", timeout_s)};
}

Result<std::string> await_line(client::Connection& connection, const std::atomic<bool>& cancelled) {
    constexpr std::size_t kMaxLineBytes = 64 * 1024;
    while (true) {
        const Bytes input = connection.input();
        const std::size_t end = input.find('\n');
        if (end == Bytes::npos) {
            if (input.size() > kMaxLineBytes) return Error{"invalid reply: the line is too long"};
            KEEL_TRY(await_input(connection, cancelled));
            continue;
        }
        connection.consume(end + 1);
        if (end > 1) return std::string{input.substr(0, end - 1)};
    }
}

}  // namespace keel::backup
