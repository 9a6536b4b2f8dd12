// SPDX-License-Identifier: BSD-3-Clause
//
// What fan-out uses of the rest of the server. All references are borrowed.
#pragma once

#include <cstdint>
#include <functional>

#include "protocol/base/result.h"
#include "server/cluster/dependencies.h"

namespace keel {

class Session;
struct Call;
namespace acl {
class Users;
}

struct FanoutDependencies : ClusterDependencies {
    const acl::Users& users;
    std::function<Session&(int socket)> adopt_client;
    std::function<void(std::uint64_t session_id)> wake_command;  // see SlicedOutput::is_sleeping
    std::function<Status(Session&, const Call&)> check_permissions;
};

}  // namespace keel
