// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/prefix_check.h"

#include "datatypes/keyspace/keyspace.h"
#include "server/sites/shareable.h"

namespace keel::sites {

Result<bool> PrefixCheck::run_until(std::int64_t end_us) {
    if (cursor_ == 0) {
        KEEL_TRY(check_shareable(deps_, SharedKeys{{prefix_}}));
    }
    bool has_key = false;
    do {
        cursor_ = deps_.keyspace.db(0).scan(KeyScope::stored, cursor_, [&](const Entry& entry) {
            has_key = has_key || (entry.key().starts_with(prefix_) && !deps_.keyspace.shared.has_prefix(entry.key()));
        });
        if (has_key) return Error{"local keys have this prefix. Delete or rename them first"};
    } while (cursor_ != 0 && deps_.clock.steady_us() < end_us);
    return cursor_ == 0;
}

}  // namespace keel::sites
