// SPDX-License-Identifier: BSD-3-Clause
//
// SITE SHARE and SITELINK RELEASE.
//
//     check_keys ─> find_primary ─> check_release ─> propose ─> await_answers
//                   `─ for each other site ─────'
//
// Only the proposal changes anything. It continues without this command, and SiteService answers it at each site.
#include <fmt/core.h>

#include "conf/key_prefix.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "server/core/own_writes.h"
#include "server/core/scheduler.h"
#include "server/sites/handlers.h"
#include "server/sites/peer_client.h"
#include "server/sites/shareable.h"
#include "server/sites/site_service.h"
#include "server/sites/site_tasks.h"

namespace keel::sites {

namespace {

// Version 0.2.0 takes a proposal for a corrupt record.
Error older_server_error(Bytes site) {
    return Error{fmt::format("site '{}' has a server of an older version. Upgrade all servers first", site)};
}

class Proposer final : public SiteTask {
  public:
    Proposer(SiteService& service, std::string prefix)
        : service_(service), deps_(service.deps()), site_(service.site()), prefix_(std::move(prefix)) {}

    Result<Progress> step(Session* /*client*/, std::int64_t now_us) override {
        KEEL_TRY(service_.working_links());
        return site_->group().shares(prefix_) ? Progress::done : (this->*stage_)(now_us);
    }
    void write_reply(Reply& out) override { out.ok(); }

  private:
    Result<Progress> check_keys(std::int64_t now_us);
    Result<Progress> next_site(std::int64_t now_us);
    Result<Progress> find_primary(std::int64_t now_us);
    Result<Progress> check_release(std::int64_t now_us);
    Result<Progress> propose(std::int64_t now_us);
    Result<Progress> await_answers(std::int64_t now_us);

    SiteService& service_;
    const Dependencies& deps_;
    LocalSite& site_;
    const std::string prefix_;
    Result<Progress> (Proposer::*stage_)(std::int64_t now_us) = &Proposer::check_keys;
    PrefixCheck keys_{deps_, prefix_};
    std::size_t next_member_ = 0;
    std::optional<PeerClient> peer_;
    Stamp proposal_;
    std::int64_t timeout_us_ = 0;
};

Result<Progress> Proposer::check_keys(std::int64_t now_us) {
    KEEL_TRY(const bool is_done, keys_.run_until(now_us));
    if (is_done) stage_ = &Proposer::next_site;
    return Progress::continues;
}

Result<Progress> Proposer::next_site(std::int64_t now_us) {
    const Group& group = site_->group();
    if (next_member_ == group.members().size()) return propose(now_us);
    const Member& member = group.members()[next_member_++];
    if (!member.is_active() || &member == &group.self()) return Progress::continues;
    KEEL_TRY(const SitePeer peer, find_site_peer(deps_.settings.sites, member.name));
    peer_.emplace(deps_, peer);
    stage_ = &Proposer::find_primary;
    return Progress::continues;
}

Result<Progress> Proposer::find_primary(std::int64_t now_us) {
    KEEL_TRY(const std::optional<Group> group, peer_->find_primary(now_us));
    if (!group) return Progress::waits;
    peer_->send({"SITELINK", "RELEASE"}, now_us);
    stage_ = &Proposer::check_release;
    return Progress::continues;
}

Result<Progress> Proposer::check_release(std::int64_t now_us) {
    const Result<std::string> reply = peer_->receive(now_us);
    if (!reply && !reply.error().text().contains("unknown subcommand")) return Error{reply.error()};
    if (reply && reply->empty()) return Progress::waits;
    if (!reply || parse_integer(*reply) < std::to_underlying(Release::v0_3)) return older_server_error(peer_->name());
    peer_.reset();
    stage_ = &Proposer::next_site;
    return Progress::continues;
}

Result<Progress> Proposer::propose(std::int64_t now_us) {
    const Group& group = site_->group();
    if (oldest_release(deps_) < Release::v0_3) return older_server_error(group.self().name);
    if (service_.status().state() == ServiceState::must_rejoin) return Error{service_.status().rejoin_cause()};
    // Writes to the prefix would be refused for as long as an answer is missing.
    for (const Member& member : group.members()) {
        if (member.is_active() && &member != &group.self() && service_.status_of(member).state != LinkState::up)
            return Error{fmt::format("the link with site '{}' is not up. See INFO sites", member.name)};
    }
    if (!site_.may_write()) return Error{"the server cannot write now"};
    const OwnWriteScope scope{deps_.own_writes, OwnWrite::merge};
    KEEL_TRY(proposal_, site_->propose(prefix_, site_.now_ms()));
    site_.propagate_records();
    log_notice("Asking all sites to share the prefix {}", quoted(prefix_));
    timeout_us_ = time_after_us(now_us, deps_.settings.sites.timeout_ms);
    stage_ = &Proposer::await_answers;
    return Progress::waits;
}

Result<Progress> Proposer::await_answers(std::int64_t now_us) {
    const Group& group = site_->group();
    const auto proposal = std::ranges::find(group.proposals(), proposal_, &Proposal::stamp);
    if (proposal == group.proposals().end())
        return Error{group.objection().proposal == proposal_ ? group.objection().text : "a site has objected"};
    const Member* const awaited = group.awaited_by(*proposal);
    if (now_us < timeout_us_ || awaited == nullptr) return Progress::waits;
    return Error{
        fmt::format("site '{}' has not answered within site-timeout. Until it answers or is removed, writes with this "
                    "prefix get TRYAGAIN",
                    awaited->name)};
}

}  // namespace

// SITE SHARE prefix
Status site_share(SiteService& service, Context& cx) {
    KEEL_TRY(std::string prefix, with_code("ERR ", parse_key_prefix(cx.args.next<Bytes>())));
    KEEL_TRY(service.deps().own_writes.check(OwnWrite::site_group));
    if (service.site().get() == nullptr) return kNotInGroup;
    return service.tasks().start(cx, TaskKind::for_client, std::make_unique<Proposer>(service, std::move(prefix)));
}

// SITELINK RELEASE
Status sitelink_release(SiteService& service, Context& cx) {
    cx.reply().bulk(integer_text(std::to_underlying(oldest_release(service.deps()))));
    return {};
}

}  // namespace keel::sites
