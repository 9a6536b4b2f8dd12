// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/peer.h"

#include <fmt/core.h>

#include "tools/cluster_tool/waiting.h"

namespace keel::cluster_tool {

Status Peer::connect() {
    if (connection_) return {};
    KEEL_TRY(connection_, connector_.connect(address_));
    return {};
}

Result<ReplyValue> Peer::send(const client::Command& command) {
    const double start = now_s();
    if (start < retry_at_s_) return Error{last_error_};
    const Status connected = connect();
    Result<ReplyValue> reply = connected ? connection_->send(command) : Result<ReplyValue>{connected.error()};
    if (reply) return reply;
    connection_.reset();
    last_error_ = fmt::format("node {} is unreachable: {}", name(), reply.error().text());
    const double duration = now_s() - start;
    if (duration >= 0.5) retry_at_s_ = now_s() + 3 * duration;
    return Error{last_error_};
}

Result<ReplyValue> Peer::call(const client::Command& command) {
    KEEL_TRY(ReplyValue reply, send(command));
    if (!reply.is_error()) return reply;
    const std::string title = command[0] == "CLUSTER" ? "CLUSTER " + command[1] : command[0];
    const Bytes hint = reply.text.starts_with("NOAUTH") ? " Use --pass, --askpass or REDISCLI_AUTH" : "";
    return Error{fmt::format("node {} refused {}: {}{}", name(), title, reply.text, hint)};
}

Result<client::InfoFields> Peer::info(Bytes section) {
    KEEL_TRY(const ReplyValue reply, call({"INFO", std::string{section}}));
    return client::InfoFields{reply.text};
}

Result<client::InfoFields> Peer::cluster_info() {
    KEEL_TRY(const ReplyValue reply, call({"CLUSTER", "INFO"}));
    return client::InfoFields{reply.text};
}

Result<client::View> Peer::view() {
    const bool was_connected = connection_ != nullptr;
    Result<ReplyValue> reply = call({"CLUSTER", "NODES"});
    if (!reply && was_connected) reply = call({"CLUSTER", "NODES"});  // the node may have closed an idle connection
    if (!reply) return reply.error();
    Result<client::View> view = client::parse_view(reply->text);
    if (!view) return Error{fmt::format("node {} sent invalid CLUSTER NODES: {}", name(), view.error().text())};
    std::string& host = view->nodes[view->self_index].address.host;
    if (host.empty()) host = connection_->ip();
    return view;
}

double count_keys(const client::InfoFields& info) {
    double keys = 0;
    for (const auto& [name, value] : info.values) {
        if (name.starts_with("db") && value.starts_with("keys="))
            keys += client::InfoFields{value, ",", '='}.number("keys");
    }
    return keys;
}

bool is_unknown_command(const ReplyValue& reply) {
    return reply.is_error() && lower(reply.text).starts_with("err unknown ") &&
           reply.text.find("command") != std::string::npos;
}

}  // namespace keel::cluster_tool
