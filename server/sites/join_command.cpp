// SPDX-License-Identifier: BSD-3-Clause
//
// SITE JOIN, at the joining site. sponsor_commands.cpp has the other side.
//
//     find_sponsor ─> check_keys ─> await_admission ─> delete_keys ─> load_copy ─> await_durability
//     SITELINK GROUP                SITELINK ADMIT   |                SITELINK COPY
//                                                    `─ the state is `joining` from here to the end of the copy
//
// With `maxmemory`, measure_local_keys and check_size (SITELINK SIZE) precede check_keys. A copy that cannot fit would
// otherwise fail only after the deletion, and after the eviction of all local keys.
//
// The copy is requested after the deletion, so that the sponsor's snapshot does not wait for it.
//
// Invariants:
//   1. The group changes only after all checks, and this server only after the admission.
//   2. A `joining` site has written no record. So a repeated join can keep its id.
#include <fmt/core.h>

#include "conf/settings/memory.h"
#include "datatypes/keyspace/namespaces.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "server/core/own_writes.h"
#include "server/core/role.h"
#include "server/core/scheduler.h"
#include "server/sites/copy_loader.h"
#include "server/sites/handlers.h"
#include "server/sites/journal_spill.h"
#include "server/sites/peer_client.h"
#include "server/sites/shareable.h"
#include "server/sites/site_service.h"
#include "server/storage/command_stream.h"

namespace keel::sites {

namespace {

class Joiner final : public SiteTask {
  public:
    Joiner(SiteService& service, const SitePeer& sponsor, bool may_discard)
        : service_(service),
          deps_(service.deps()),
          site_(service.site()),
          name_(deps_.settings.sites.name),
          may_discard_(may_discard),
          sponsor_(deps_, sponsor),
          loader_(deps_, site_, service.data()),
          writable_us_(deps_.clock.steady_us()) {}

    Result<Progress> step(Session* client, std::int64_t now_us) override;
    void write_reply(Reply& out) override { out.ok(); }

  private:
    using Stage = Result<Progress> (Joiner::*)(std::int64_t now_us);

    Result<Progress> run_stage(std::int64_t now_us);
    Result<Progress> find_sponsor(std::int64_t now_us);
    Result<Progress> measure_local_keys(std::int64_t now_us);
    Result<Progress> check_size(std::int64_t now_us);
    Result<Progress> check_keys(std::int64_t now_us);
    Result<Progress> await_admission(std::int64_t now_us);
    Result<Progress> delete_keys(std::int64_t now_us);
    Result<Progress> load_copy(std::int64_t now_us);
    Result<Progress> await_durability(std::int64_t now_us);

    Progress enter(Stage stage);
    [[nodiscard]] SiteId choose_id(const Group& group) const;
    [[nodiscard]] bool must_stay_in_memory(const Entry& entry) const;
    bool scan_old_keys();
    [[nodiscard]] bool is_joining() const { return site_.get() != nullptr && site_->is_joining(); }

    SiteService& service_;
    const Dependencies& deps_;
    LocalSite& site_;
    const std::string name_;
    bool may_discard_;
    bool has_missed_prefix_ = false;  // the group has added one since this site was removed or backed up
    PeerClient sponsor_;
    CopyLoader loader_;
    Stage stage_ = &Joiner::find_sponsor;
    SharedKeys shared_;
    SiteId id_ = 0;
    int measured_db_ = 0;
    std::uint64_t local_bytes_ = 0;        // of the keys that must stay in memory
    std::optional<std::uint64_t> cursor_;  // none at the end of a scan
    std::vector<std::string> old_keys_;    // from the last step of the scan
    std::int64_t writable_us_;             // when the server could last write
    std::int64_t loaded_us_ = 0;
};

Result<Progress> Joiner::step(Session* client, std::int64_t now_us) {
    Result<Progress> progress = run_stage(now_us);
    if (client != nullptr && progress && *progress == Progress::done) client->written_to = deps_.stream.position();
    if (progress || (stage_ != &Joiner::delete_keys && stage_ != &Joiner::load_copy)) return progress;
    return Error{fmt::format("{}. Repeat SITE JOIN, or run SITE LEAVE here and SITE FORGET {} at another site",
                             progress.error().text(), name_)};
}

Result<Progress> Joiner::run_stage(std::int64_t now_us) {
    if (deps_.role.is_replica) return Error{"the server has become a replica"};
    if (!site_.may_write()) {
        if (now_us < time_after_us(writable_us_, deps_.settings.sites.timeout_ms)) return Progress::waits;
        return Error{"the server could not write within site-timeout. Check its AOF, its voters and CLIENT PAUSE"};
    }
    writable_us_ = now_us;
    const OwnWriteScope scope{deps_.own_writes, OwnWrite::merge};
    return (this->*stage_)(now_us);
}

Progress Joiner::enter(Stage stage) {
    stage_ = stage;
    cursor_ = 0;
    old_keys_.clear();
    return Progress::continues;
}

Result<Progress> Joiner::find_sponsor(std::int64_t now_us) {
    KEEL_TRY(const std::optional<Group> group, sponsor_.find_primary(now_us));
    if (!group) return Progress::waits;
    shared_.prefixes = group->prefixes();
    KEEL_TRY(check_shareable(deps_, shared_));
    id_ = choose_id(*group);
    has_missed_prefix_ =
        site_.get() != nullptr && !is_joining() && site_->group().id() == group->id() &&
        !std::ranges::all_of(shared_.prefixes, [this](Bytes one) { return site_->group().shares(one); });
    if (is_joining() && !site_->has_lost_group() && site_->group().prefixes() == shared_.prefixes)
        may_discard_ = true;  // an incomplete copy
    return enter(deps_.settings.memory.max_bytes != 0 ? &Joiner::measure_local_keys : &Joiner::check_keys);
}

bool Joiner::must_stay_in_memory(const Entry& entry) const {
    if (entry.has_deadline() || shared_.contains(measured_db_, entry.key())) return false;
    const Namespace* const space = deps_.keyspace.named_namespace(measured_db_, entry.key());
    return evictable_keys(space != nullptr ? space->policy() : deps_.settings.memory.policy) != EvictableKeys::all;
}

// A lower bound. With a tier, any local value may leave memory.
Result<Progress> Joiner::measure_local_keys(std::int64_t now_us) {
    if (measured_db_ == deps_.keyspace.count() || deps_.keyspace.cold_store != nullptr) {
        sponsor_.send({"SITELINK", "SIZE"}, now_us);
        return enter(&Joiner::check_size);
    }
    cursor_ = deps_.keyspace.db(measured_db_).scan(KeyScope::stored, *cursor_, [this](const Entry& entry) {
        if (must_stay_in_memory(entry)) local_bytes_ += charge_of(entry);
    });
    if (*cursor_ == 0) ++measured_db_;
    return Progress::continues;
}

Result<Progress> Joiner::check_size(std::int64_t now_us) {
    KEEL_TRY(const std::string reply, sponsor_.receive(now_us));
    if (reply.empty()) return Progress::waits;
    const std::int64_t shared_bytes = parse_integer(reply).value_or(-1);
    if (shared_bytes < 0) return Error{fmt::format("site '{}' has sent an invalid size", sponsor_.name())};
    const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
    if (max_bytes != 0 && static_cast<std::uint64_t>(shared_bytes) + local_bytes_ > max_bytes) {
        return Error{
            fmt::format("the shared keys take {} bytes, and local keys that cannot be evicted take {}. "
                        "Raise maxmemory, and repeat SITE JOIN",
                        shared_bytes, local_bytes_)};
    }
    return enter(&Joiner::check_keys);
}

// An id that this sponsor does not know yet is not reused: the group would get two join records for it.
SiteId Joiner::choose_id(const Group& group) const {
    const Member* const known = group.find_active(name_);
    const bool is_own = known != nullptr && (known->id == service_.unanswered_join_id ||
                                             (is_joining() && known->id == site_->group().self().id));
    return is_own ? known->id : sponsored_id(random_site_id(deps_.random), group.self().id);
}

// One step. Returns false if it finds a key that must not be deleted.
bool Joiner::scan_old_keys() {
    bool has_live_key = false;
    old_keys_.clear();
    cursor_ = deps_.keyspace.db(0).scan(KeyScope::stored, *cursor_, [&](const Entry& entry) {
        if (!shared_.has_prefix(entry.key())) return;
        old_keys_.emplace_back(entry.key());
        has_live_key = has_live_key || !entry.due(deps_.keyspace.now());
    });
    if (*cursor_ == 0) cursor_.reset();
    return may_discard_ || !has_live_key;
}

Result<Progress> Joiner::check_keys(std::int64_t now_us) {
    if (has_missed_prefix_ && may_discard_ && cursor_) {
        scan_old_keys();
        if (std::ranges::all_of(old_keys_, [this](Bytes key) { return site_->group().shares(key); }))
            return Progress::continues;
        return Error{
            "the group has added a prefix, and this server has local keys with it, which SITE UNSENT does not list. "
            "Compare site_prefixes in INFO sites, and copy or delete those keys first"};
    }
    if (!may_discard_ && cursor_) {
        if (scan_old_keys()) return Progress::continues;
        return Error{"the server has keys with the prefixes of the group. SITE JOIN with DISCARD deletes them"};
    }
    sponsor_.send({"SITELINK", "ADMIT", name_, integer_text(id_)}, now_us);
    service_.unanswered_join_id = id_;
    return enter(&Joiner::await_admission);
}

Result<Progress> Joiner::await_admission(std::int64_t now_us) {
    KEEL_TRY(const std::string part, sponsor_.receive(now_us));
    if (part.empty()) return Progress::waits;
    KEEL_TRY(check_shareable(deps_, shared_));  // the settings may have changed
    KEEL_TRY(apply_joining_part(site_, part, id_, shared_.prefixes));
    service_.unanswered_join_id = 0;
    if (may_discard_) service_.discarded_until = deps_.stream.position();
    log_notice("Joining the group of site '{}' as site '{}'", sponsor_.name(), name_);
    return enter(&Joiner::delete_keys);
}

Result<Progress> Joiner::delete_keys(std::int64_t now_us) {
    if (!old_keys_.empty()) {
        if (!service_.data().prepare(old_keys_.back())) return Progress::waits;
        service_.data().erase(old_keys_.back(), false);
        old_keys_.pop_back();
        return Progress::continues;
    }
    if (cursor_) {
        if (scan_old_keys()) return Progress::continues;
        return Error{"a client has just written keys with the prefixes of the group, which the next join deletes"};
    }
    sponsor_.send({"SITELINK", "COPY", integer_text(id_)}, now_us);
    return enter(&Joiner::load_copy);
}

Result<Progress> Joiner::load_copy(std::int64_t now_us) {
    if (loader_.needs_frame()) {
        KEEL_TRY(service_.spill().check_capacity());
        if (service_.spill().is_behind()) return Progress::waits;
        KEEL_TRY(const std::string frame, sponsor_.receive(now_us));
        if (frame.empty()) return Progress::waits;
        KEEL_TRY(loader_.add_frame(frame));
    }
    KEEL_TRY(const Progress progress, loader_.step());
    if (progress != Progress::done) return progress;
    log_notice("Joined the group of site '{}'", sponsor_.name());
    loaded_us_ = now_us;
    return enter(&Joiner::await_durability);
}

// The links begin with a heartbeat, which follows the copy in the AOF and in the replication stream.
Result<Progress> Joiner::await_durability(std::int64_t now_us) {
    KEEL_TRY(const SiteLinks* const links, service_.working_links());
    if (links->durable().position != 0) return Progress::done;
    if (now_us < time_after_us(loaded_us_, deps_.settings.sites.timeout_ms)) return Progress::waits;
    return Error{"the site has joined, but its copy was not on disk within site-timeout. See INFO sites"};
}

}  // namespace

// SITE JOIN name [DISCARD]
Status site_join(SiteService& service, Context& cx) {
    const auto name = cx.args.next<Bytes>();
    const bool may_discard = cx.args.accept("DISCARD");
    KEEL_TRY(cx.args.done());
    const LocalSite& site = service.site();
    KEEL_TRY(service.deps().own_writes.check(OwnWrite::site_group));
    KEEL_TRY(with_code("ERR ", site.check_settings()));
    KEEL_TRY(with_code("ERR ", check_replicas(service.deps())));
    KEEL_TRY(const SitePeer sponsor, with_code("ERR ", find_site_peer(cx.settings.sites, name)));
    if (service.tasks().has_join()) return Error{"ERR SITE JOIN is already running. SITE LEAVE cancels it"};
    if (site.get() != nullptr && !site->is_joining() && !may_discard)
        return Error{"ERR the server is already in a group of sites. SITE JOIN with DISCARD replaces its shared keys"};
    return service.tasks().start(cx, TaskKind::join, std::make_unique<Joiner>(service, sponsor, may_discard));
}

}  // namespace keel::sites
