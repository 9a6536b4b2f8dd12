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

// record_commands.cpp
Status site_wait(SiteService& service, Context& cx);
Status site_conflicts(SiteService& service, Context& cx);
Status site_apply(SiteService& service, Context& cx);
Status sitelink_follow(SiteService& service, Context& cx);

}  // namespace keel::sites
