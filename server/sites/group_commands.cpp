// SPDX-License-Identifier: BSD-3-Clause
//
// SITE CREATE, FORGET and LEAVE.
#include "conf/key_prefix.h"
#include "protocol/base/log.h"
#include "server/core/own_writes.h"
#include "server/sites/handlers.h"
#include "server/sites/shareable.h"
#include "server/sites/site_service.h"
#include "server/sites/site_tasks.h"

namespace keel::sites {

// SITE CREATE prefix [prefix ...]
Status site_create(SiteService& service, Context& cx) {
    LocalSite& site = service.site();
    KEEL_TRY(service.deps().own_writes.check(OwnWrite::site_group));
    KEEL_TRY(with_code("ERR ", site.check_settings()));
    if (service.is_active()) return Error{"ERR the server is already in a group of sites. See SITE LEAVE"};
    const std::span<const Bytes> arguments = cx.args.rest();
    if (arguments.size() > kMaxPrefixes) return Error{fmt::format("ERR a group has at most {} prefixes", kMaxPrefixes)};
    SharedKeys shared;
    for (const Bytes argument : arguments) {
        Result<std::string> prefix = parse_key_prefix(argument);
        if (!prefix) return with_code("ERR ", Status{std::move(prefix).error()});
        shared.prefixes.push_back(*std::move(prefix));
    }
    KEEL_TRY(with_code("ERR ", check_shareable(service.deps(), shared)));
    KEEL_TRY(with_code("ERR ", check_existing_keys(cx.keyspace, shared)));
    KEEL_TRY(with_code("ERR ", check_cold_keys(service.deps(), shared)));
    KEEL_TRY(with_code("ERR ", check_replicas(service.deps())));

    const SiteId id = random_site_id(cx.random);
    std::string part = make_part(PartKind::group);
    Group{id, cx.settings.sites.name, shared.prefixes, time_of(cx.now())}.encode(part, id);
    KEEL_TRY(with_code("ERR ", site.apply(part)));
    log_notice("Created a group of sites as site '{}'", cx.settings.sites.name);
    cx.reply().ok();
    return {};
}

// SITE FORGET name
Status site_forget(SiteService& service, Context& cx) {
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(service.deps().own_writes.check(OwnWrite::site_group));
    if (service.site().get() == nullptr) return kNotInGroup;
    KEEL_TRY(with_code("ERR ", service.site().check_links()));
    KEEL_TRY(with_code("ERR ", service.site()->forget(name, service.site().now_ms())));
    service.site().propagate_records();
    log_notice("Removing site '{}' from the group", name);
    cx.reply().ok();
    return {};
}

// SITE LEAVE
Status site_leave(SiteService& service, Context& cx) {
    KEEL_TRY(service.deps().own_writes.check(OwnWrite::site_group));
    const bool has_join = service.tasks().has_join();
    service.tasks().cancel_all("cancelled by SITE LEAVE");
    if (service.site().get() == nullptr) return has_join ? (cx.reply().ok(), Status{}) : Status{kNotInGroup};
    const std::string name = service.site()->group().self().name;
    KEEL_TRY(with_code("ERR ", service.site().apply(make_part(PartKind::leave))));
    service.status().note_leave();
    log_notice("Left the group of sites; the shared keys are now local. Run SITE FORGET {} at another site", name);
    cx.reply().ok();
    return {};
}

}  // namespace keel::sites
