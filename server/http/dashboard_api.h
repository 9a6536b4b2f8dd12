// SPDX-License-Identifier: BSD-3-Clause
//
// The JSON that the dashboard polls. Its format is private to the files in dashboard/, which come from the same binary.
#pragma once

#include <string>

#include "protocol/base/bytes.h"

namespace keel {

struct Server;
namespace acl {
class User;
}

// "host:6379", or "[::1]:6379"
[[nodiscard]] std::string host_and_port(Bytes host, int port);

// /api/status: totals for the charts, the current problems, and replication.
[[nodiscard]] std::string dashboard_status(const Server& server, const acl::User& user);

// /api/tables: slow commands and requests, hot and big keys, prefixes and slots, as far as the user may see them. Keeps
// the hot-key sampler and the scan for big keys running.
[[nodiscard]] std::string dashboard_tables(Server& server, const acl::User& user);

}  // namespace keel
