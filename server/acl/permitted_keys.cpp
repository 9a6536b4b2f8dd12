// SPDX-License-Identifier: BSD-3-Clause
#include "server/acl/permitted_keys.h"

#include <algorithm>

#include "server/acl/user.h"

namespace keel::acl {

PermittedKeys::PermittedKeys(const User& user, Request& request) {
    for (const Selector& selector : user.selectors()) {
        if (selector.check(request).what == Denied::no) selectors_.push_back(&selector);
    }
}

PermittedKeys::PermittedKeys(const User& user, const Command& command) {
    for (const Selector& selector : user.selectors()) {
        if (selector.allowed_commands().test(command.id())) selectors_.push_back(&selector);
    }
}

bool PermittedKeys::has_key(int db, Bytes key, Use use) const {
    return std::ranges::any_of(
        selectors_, [&](const Selector* one) { return one->may_use_database(db) && one->may_use_key(key, use); });
}

bool PermittedKeys::has_prefix(int db, Bytes prefix, Use use) const {
    return std::ranges::any_of(
        selectors_, [&](const Selector* one) { return one->may_use_database(db) && one->may_use_prefix(prefix, use); });
}

bool PermittedKeys::has_database(int db) const {
    return std::ranges::any_of(selectors_, [db](const Selector* one) { return one->may_use_database(db); });
}

bool PermittedKeys::has_all_keys(Use use) const {
    return std::ranges::any_of(
        selectors_, [use](const Selector* one) { return one->all_databases() && one->may_use_prefix("", use); });
}

void PermittedKeys::detach() {
    std::vector<Selector> copies;
    copies.reserve(selectors_.size());
    for (const Selector*& selector : selectors_) selector = &copies.emplace_back(*selector);
    copies_ = std::move(copies);
}

}  // namespace keel::acl
