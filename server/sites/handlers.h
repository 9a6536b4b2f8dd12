// SPDX-License-Identifier: BSD-3-Clause
//
// The handlers of SITE and SITELINK. Their definitions are in site_commands.cpp.
#pragma once

#include "protocol/base/result.h"

namespace keel {
struct Context;
class SiteService;
}  // namespace keel

namespace keel::sites {

inline constexpr ErrorText kNotInGroup{"ERR the server is in no group of sites. See SITE CREATE and SITE JOIN"};

// The errors of this directory and of replication/sites have no code. `code` ends with a space.
template <typename T>
Result<T> with_code(Bytes code, Result<T> result) {
    if (result) return result;
    return Error{std::string{code}.append(result.error().text())};
}

// group_commands.cpp
Status site_create(SiteService& service, Context& cx);
Status site_forget(SiteService& service, Context& cx);
Status site_leave(SiteService& service, Context& cx);

// join_command.cpp
Status site_join(SiteService& service, Context& cx);

// share_command.cpp
Status site_share(SiteService& service, Context& cx);
Status sitelink_release(SiteService& service, Context& cx);

// sponsor_commands.cpp
Status sitelink_group(SiteService& service, Context& cx);
Status sitelink_size(SiteService& service, Context& cx);
Status sitelink_admit(SiteService& service, Context& cx);
Status sitelink_copy(SiteService& service, Context& cx);

// verify_command.cpp
Status site_verify(SiteService& service, Context& cx);

// digest_commands.cpp
Status site_digest(SiteService& service, Context& cx);
Status sitelink_keys(SiteService& service, Context& cx);
Status sitelink_digests(SiteService& service, Context& cx);

// record_commands.cpp
Status site_wait(SiteService& service, Context& cx);
Status site_conflicts(SiteService& service, Context& cx);
Status site_unsent(SiteService& service, Context& cx);
Status site_apply(SiteService& service, Context& cx);
Status sitelink_follow(SiteService& service, Context& cx);

}  // namespace keel::sites
