// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/service_status.h"

#include <fmt/core.h>

#include "conf/settings/aof.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "replication/node.h"
#include "server/core/loading.h"
#include "server/core/own_writes.h"
#include "server/core/role.h"
#include "server/replication/replicator.h"
#include "server/sites/site_links.h"

namespace keel::sites {

namespace {
constexpr Bytes kStatusField = "keel-site-status";
}  // namespace

ServiceStatus::ServiceStatus(const Dependencies& deps, LocalSite& site)
    : DatasetPart({{.name = kStatusField}}), deps_(deps), site_(site), probe_(deps, site) {
    deps_.keyspace.parts.add(*this);
}

bool ServiceStatus::is_current(Saved::Kind kind) const {
    if (saved_.kind != kind || site_->group().self().id != saved_.site) return false;
    const Member* const witness = site_->group().find(saved_.witness);
    return kind != Saved::Kind::refused || (witness != nullptr && witness->is_active());  // invariant 2
}

bool ServiceStatus::needs_probe() const {
    return site_.get() == nullptr && saved_.kind != Saved::Kind::left && !deps_.role.is_replica &&
           !deps_.loading.active() && probe_.has_peers();
}

bool ServiceStatus::has_work() const { return saved_ != published_ || (needs_probe() && !probe_.has_answer()); }

ServiceState ServiceStatus::state() const {
    if (site_.get() == nullptr) {
        if (!needs_probe()) return ServiceState::serving;
        if (probe_.is_member()) return ServiceState::must_rejoin;
        return probe_.may_have_lost_data() ? ServiceState::catching_up : ServiceState::serving;
    }
    if (site_->is_joining()) return site_->has_lost_group() ? ServiceState::must_rejoin : ServiceState::catching_up;
    if (is_current(Saved::Kind::refused)) return ServiceState::must_rejoin;
    if (has_foreign_data()) return ServiceState::must_rejoin;
    const bool is_saved = is_current(Saved::Kind::catching_up);
    // A primary of version 0.2.0 never ends the saved state.
    constexpr std::int64_t kMaxLagMs = 5000;
    const bool is_behind = deps_.role.is_replica
                               ? is_saved && deps_.keyspace.now() - ms_of(site_->group().frontier()) > kMaxLagMs
                               : (is_starting_ || is_saved) && (site_.check_links() || !deps_.settings.aof.enabled);
    return is_behind ? ServiceState::catching_up : ServiceState::serving;
}

// It cannot have links, as after a start from a copy of another site's files.
bool ServiceStatus::has_foreign_data() const {
    return !deps_.role.is_replica && !deps_.loading.active() && site_->group().self().name != deps_.settings.sites.name;
}

std::string ServiceStatus::rejoin_cause() const {
    if (site_.get() != nullptr && !site_->is_joining() && !is_current(Saved::Kind::refused)) {
        return fmt::format(
            "site-name is '{}', but the data is that of site '{}'. Correct the setting, or run SITE JOIN with DISCARD "
            "or SITE LEAVE",
            deps_.settings.sites.name, site_->group().self().name);
    }
    if (site_.get() != nullptr && !site_->is_joining()) return saved_.cause;
    return fmt::format(
        "another site lists '{0}' as a member, but this server lacks the data of the group. Run SITE FORGET {0} at "
        "another site, then SITE JOIN here",
        deps_.settings.sites.name);
}

void ServiceStatus::note_leave() {
    saved_ = {.kind = probe_.has_peers() ? Saved::Kind::left : Saved::Kind::none};
    probe_.cancel();
}

bool ServiceStatus::work(const SiteLinks* links, bool is_joining) {
    if (deps_.role.is_replica) {
        is_starting_ = is_starting_ && !deps_.replicator.node().link().up();
        saved_ = published_;
        probe_.cancel();
        return false;
    }
    if (deps_.loading.active()) return false;
    if (site_.get() != nullptr && site_->is_joining()) {
        is_starting_ = true;
        starting_since_us_ = 0;
    }
    if (links != nullptr) follow_links(*links);
    if (needs_probe() && !is_joining) return probe_.work() || publish();
    probe_.cancel();
    return publish();
}

void ServiceStatus::follow_links(const SiteLinks& links) {
    constexpr std::int64_t kPublishAfterUs = 500'000;  // most starts take less, and then write nothing
    if (is_current(Saved::Kind::refused)) return;
    const SiteId self = site_->group().self().id;
    if (const std::optional<SiteLinks::Refusal> refusal = links.find_refusal()) {
        saved_ = {Saved::Kind::refused, self, refusal->site, refusal->cause};
        return log_warning("Writes to shared keys are refused until this site has joined again: {}", saved_.cause);
    }
    if (!is_starting_ && !is_current(Saved::Kind::catching_up)) {
        if (saved_.kind != Saved::Kind::none) saved_ = {};
        return;  // invariant 1
    }
    const std::int64_t now_us = deps_.clock.steady_us();
    if (starting_since_us_ == 0) starting_since_us_ = now_us;
    if (links.is_behind(now_us)) {
        if (now_us - starting_since_us_ >= kPublishAfterUs) saved_ = {Saved::Kind::catching_up, self};
        return;
    }
    if (is_current(Saved::Kind::catching_up)) log_notice("The site has caught up with all sites that it can reach");
    is_starting_ = false;
    saved_ = {};
}

bool ServiceStatus::publish() {
    if (saved_ == published_ || !deps_.own_writes.allows(OwnWrite::ordinary)) return false;
    published_ = saved_;
    const OwnWriteScope scope{deps_.own_writes, OwnWrite::ordinary};
    deps_.effects.count(1);
    deps_.effects.replicate_as(0, {"PING", fmt::format("{} {}", kStatusField, saved_.encode())});
    return true;
}

std::string ServiceStatus::Saved::encode() const {
    std::string value;
    WireWriter out{value};
    out.byte(static_cast<std::uint8_t>(kind));
    out.fixed(site);
    out.fixed(witness);
    out.text(cause);
    return value;
}

SavedValues ServiceStatus::save(Bytes /*field*/) const {
    return published_.kind == Saved::Kind::none ? SavedValues{} : SavedValues{{published_.encode()}};
}

Status ServiceStatus::load(Bytes /*field*/, Bytes value) {
    WireReader in{value};
    Saved loaded{static_cast<Saved::Kind>(in.byte()), in.fixed<SiteId>(), in.fixed<SiteId>(), std::string{in.text()}};
    if (!in.is_complete() || loaded.kind > Saved::Kind::left) return Error{"the status of the site is corrupt"};
    saved_ = published_ = std::move(loaded);
    return {};
}

}  // namespace keel::sites
