// SPDX-License-Identifier: BSD-3-Clause
#include "server/acl/key_visibility.h"

#include <algorithm>

#include "server/acl/user.h"

namespace keel::acl {

bool may_see_key(const User& user, int db, Bytes key, bool is_truncated) {
    return std::any_of(user.selectors().begin(), user.selectors().end(), [&](const Selector& selector) {
        return selector.may_read_key(key, db) && (!is_truncated || selector.reads_all_keys());
    });
}

bool may_see_all_keys(const User& user) {
    return std::any_of(user.selectors().begin(), user.selectors().end(),
                       [](const Selector& selector) { return selector.reads_all_keys() && selector.all_databases(); });
}

std::function<bool(Bytes key)> visible_key_filter(const User& user, int db) {
    if (may_see_all_keys(user)) return {};
    return [&user, db](Bytes key) { return may_see_key(user, db, key); };
}

}  // namespace keel::acl
