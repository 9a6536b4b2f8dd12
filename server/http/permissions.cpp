// SPDX-License-Identifier: BSD-3-Clause
#include "server/http/permissions.h"

#include <algorithm>
#include <vector>

#include "server/server.h"

namespace keel {

bool may_run(const Server& server, const acl::User& user, Bytes command, int db) {
    const std::size_t bar = command.find('|');
    std::vector<Bytes> arguments{command.substr(0, bar)};
    if (bar != Bytes::npos) arguments.push_back(command.substr(bar + 1));
    const Command* found = nullptr;
    server.registry.each_called([&](const Command& candidate, Bytes /*called*/) {
        if (candidate.name() != arguments.front()) return;
        if (bar == Bytes::npos) found = &candidate;
        for (const auto& subcommand : candidate.subcommands()) {
            if (subcommand->name() == command) found = subcommand.get();
        }
    });
    if (found == nullptr) return false;
    KeyList keys;
    acl::Request request{*found, arguments, keys, db};
    return user.check(request).what == acl::Denied::no;
}

bool may_see_key(const acl::User& user, int db, Bytes key, bool is_truncated) {
    return std::any_of(user.selectors().begin(), user.selectors().end(), [&](const acl::Selector& selector) {
        return selector.may_read_key(key, db) && (!is_truncated || selector.reads_all_keys());
    });
}

bool may_see_all_keys(const acl::User& user) {
    return std::any_of(user.selectors().begin(), user.selectors().end(), [](const acl::Selector& selector) {
        return selector.reads_all_keys() && selector.all_databases();
    });
}

}  // namespace keel
