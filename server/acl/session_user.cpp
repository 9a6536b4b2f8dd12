// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/session.h"

#include "server/acl/key_visibility.h"
#include "server/acl/user.h"

namespace keel {

Bytes Session::user_name() const {
    if (rights != nullptr) return rights->name();
    return client_class == ClientClass::primary ? "(superuser)" : "default";
}

bool Session::reads_all_keys(const Command& command, std::span<const Bytes> words) const {
    KeyList keys;
    acl::Request request{command, words, keys, db_index};
    return rights != nullptr && rights->reads_all_keys(request);
}

bool Session::may_read_key(Bytes key) const { return rights != nullptr && acl::may_see_key(*rights, db_index, key); }

}  // namespace keel
