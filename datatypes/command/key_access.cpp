// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/command/key_access.h"

#include <string>

namespace keel {

Status KeyAccess::require(Bytes key, Use use, const ErrorText& denial) const {
    if (allows(key, use)) return {};
    permissions_->report_key(key);
    return denial;
}

Status KeyAccess::require_prefix(Bytes prefix, Use use, const ErrorText& denial) const {
    if (!permissions_ || permissions_->allows_prefix(prefix, use)) return {};
    permissions_->report_key(std::string{prefix} + '*');
    return denial;
}

Status KeyAccess::require_database() const {
    if (!permissions_ || permissions_->allows_database()) return {};
    permissions_->report_database();
    return errors::kNoPermDatabase;
}

}  // namespace keel
