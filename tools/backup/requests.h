// SPDX-License-Identifier: BSD-3-Clause
//
// Requests that several commands of keel-backup send to a server.
#pragma once

#include <atomic>

#include "tools/client/connection.h"
#include "tools/client/fields.h"
#include "tools/client/view.h"

namespace keel::backup {

// Turns an error reply into an Error.
[[nodiscard]] Result<ReplyValue> request(client::Connection& connection, const client::Command& command);
[[nodiscard]] Result<client::InfoFields> read_info(client::Connection& connection, const std::string& section);
// `address`: how the node was reached, which it may not know itself.
[[nodiscard]] Result<client::View> read_cluster_view(client::Connection& connection, const client::Address& address);

// These wait for up to a minute, the default of repl-timeout, because the server may be forking or saving a large key.
[[nodiscard]] Status await_input(client::Connection& connection, const std::atomic<bool>& cancelled,
                                 int timeout_s = 60);
// Skips empty lines, which a primary sends while it prepares a snapshot.
[[nodiscard]] Result<std::string> await_line(client::Connection& connection, const std::atomic<bool>& cancelled);

}  // namespace keel::backup
