// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/session.h"

#include "server/acl/user.h"

namespace keel {

Bytes Session::user_name() const {
    if (rights != nullptr) return rights->name();
    return client_class == ClientClass::primary || is_slot_export ? "(superuser)" : "default";
}

}  // namespace keel
