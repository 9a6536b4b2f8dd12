// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/site_service.h"

#include "datatypes/keyspace/load_room.h"
#include "protocol/base/log.h"
#include "protocol/base/memory_use.h"
#include "server/core/loading.h"
#include "server/core/own_writes.h"
#include "server/core/waiters.h"
#include "server/memory/limit.h"
#include "server/sites/journal_spill.h"
#include "server/sites/shareable.h"
#include "server/sites/site_tasks.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {
constexpr std::int64_t kMemoryRetryUs = 100'000;
}  // namespace

SiteService::SiteService(sites::Dependencies deps)
    : Service(deps.services, Order::sites),
      deps_(std::move(deps)),
      site_(
          deps_,
          [this] {
              set_enabled(true);
              end_links("the data of the server was replaced");
              if (tasks_) tasks_->cancel_all("the state of the site was replaced");
              deps_.waiters.cancel_all(WaitReason::sites, Error{"UNBLOCKED the state of the site was replaced"});
          },
          [this] { spill_->keep_up(); }),
      spill_(std::make_unique<sites::JournalSpill>(deps_, site_)),
      rules_(deps_.context.registry),
      data_(deps_),
      recorder_(deps_, site_, rules_),
      guard_(deps_, site_, rules_, *spill_, recorder_, status_, memory_, links_) {
    set_enabled(false);
}

SiteService::~SiteService() = default;

void SiteService::end_links(Bytes cause) {
    if (links_) links_->end_outbound(cause);
    links_.reset();
    prefix_check_.reset();
    memory_.set_keeps_expired(false);
}

Result<sites::SiteLinks*> SiteService::working_links() {
    static constexpr ErrorText kNotWritable{"the server cannot write now"};
    if (Status working = site_.check_links(); !working) {
        end_links(working.error().text());
        return std::move(working).error();
    }
    if (links_) return &*links_;
    if (!site_.may_write()) return kNotWritable;
    if (sites::SiteClock& clock = site_.clock(); clock.needs_check(site_->group()))
        clock.begin_check(site_->group(), deps_.clock.steady_us() + sites::InboundLink::kPatienceUs);
    site_->note_restart(site_.now_ms(), deps_.clock.wall_ms());
    // A loaded AOF need not be on disk. The fsync of this record covers it.
    site_->heartbeat(site_.now_ms());
    site_.propagate_records();
    links_.emplace(deps_, *site_, stalls_).configure();
    return &*links_;
}

sites::PeerStatus SiteService::status_of(const sites::Member& member) const {
    sites::PeerStatus status{.cause = "starting"};
    if (links_)
        status = links_->status_of(member);
    else if (const Status working = site_.check_links(); !working)
        status.cause = working.error().text();
    const sites::Time confirmed = std::max(links_ ? links_->confirmed_by(member) : 0, member.frontier);
    if (confirmed < site_->last_write())
        status.lag_ms = std::max<std::int64_t>(deps_.keyspace.now() - sites::ms_of(confirmed), 1);
    return status;
}

std::optional<std::int64_t> SiteService::seconds_until_full() const {
    const auto until_journal =
        journal_growth_.seconds_to_exceed(deps_.settings.sites.journal_bytes, site_->journal().bytes());
    const std::optional<std::int64_t> until_memory = memory_.seconds_until_full();
    if (until_journal != 0 && site_->history().key_count() == 0) return until_memory;  // only heartbeats
    const std::optional<std::uint64_t> limit = site_.max_history_bytes();
    const auto until_history =
        limit ? history_growth_.seconds_to_exceed(*limit, site_->history().memory_bytes()) : std::nullopt;
    const auto earlier = [](auto a, auto b) { return a && b ? std::min(a, b) : std::max(a, b); };
    return earlier(earlier(until_journal, until_history), until_memory);
}

void SiteService::cron() {
    set_enabled(is_active() || tasks_ != nullptr || stalls_.is_active() || status_.has_work());
    site_.clock().follow(is_active() ? &site_->group() : nullptr,
                         links_ ? links_->clock_reports(deps_.clock.wall_ms()) : sites::ClockReports{});
    if (!is_active() || deps_.loading.active()) return;
    const std::int64_t now_us = deps_.clock.steady_us();
    sites::close_foreign_replicas(deps_);
    memory_.sample(now_us, kept_bytes());
    journal_growth_.sample(now_us, site_->journal().bytes());
    history_growth_.sample(now_us, site_->history().memory_bytes());
}

// While a site is absent, what is kept for it grows with the writes, and so counts as data.
std::uint64_t SiteService::data_bytes() const { return kept_bytes() + merge_room_bytes(); }

// A merge that the pool cannot hold takes its room from the data, as a write does. If that cannot help, it takes none.
std::uint64_t SiteService::merge_room_bytes() const {
    const std::uint64_t wanted = links_ ? links_->wanted_bytes() : 0;
    if (wanted == 0 || wanted > deps_.settings.memory.limit_bytes / 3 * 2) return 0;
    return wanted - std::min(wanted, deps_.keyspace.pool.size_bytes / 4);
}

std::uint64_t SiteService::kept_bytes() const {
    constexpr std::int64_t kMaxLagMs = 10'000;  // an idle group lags by up to three heartbeats
    if (!is_active()) return 0;
    const sites::Group& group = site_->group();
    const bool is_current =
        links_ && links_->are_all_up() && sites::ms_of(group.newest()) - sites::ms_of(group.stable()) < kMaxLagMs;
    if (is_current) return 0;
    const std::uint64_t kept = site_->history().memory_bytes() + site_->journal().memory_bytes();
    return kept - std::min(kept, spill_->pending_bytes());
}

std::uint64_t SiteService::pool_bytes() const {
    if (!is_active()) return 0;
    const sites::History& history = site_->history();
    const std::uint64_t buffers = spill_->buffer_bytes() + (links_ ? links_->buffer_bytes() : 0);
    return buffers + history.retired_bytes() + history.memory_bytes() + site_->journal().memory_bytes() - kept_bytes();
}

sites::SiteTasks& SiteService::tasks() {
    if (!tasks_) tasks_ = std::make_unique<sites::SiteTasks>(deps_);
    set_enabled(true);
    return *tasks_;
}

bool SiteService::work() {
    bool has_changed = is_active() && work_on_site();
    has_changed = stalls_.flush() || has_changed;
    const bool is_joining = unanswered_join_id != 0 || (tasks_ && tasks_->has_join());
    has_changed = status_.work(links(), is_joining) || has_changed;
    if (!tasks_) return has_changed;
    tasks_->work();
    if (tasks_->empty()) tasks_.reset();
    return true;
}

std::int64_t SiteService::next_work_us(std::int64_t now_us) const {
    return std::min(is_active() ? next_site_work_us(now_us) : kNeverUs, tasks_ ? tasks_->next_work_us() : kNeverUs);
}

bool SiteService::work_on_site() {
    constexpr std::int64_t kConfigureIntervalUs = 100'000;
    const std::int64_t now_us = deps_.clock.steady_us();
    // At least as long as the clients took, so that their load cannot leave the other sites' writes behind.
    const std::int64_t slice_us = std::clamp(now_us - slice_end_us_, slices::kMinSiteMergeUs, slices::kMaxSiteMergeUs);
    slice_end_us_ = now_us + slice_us / 2;
    while (site_->has_garbage() && deps_.clock.steady_us() < slice_end_us_) site_->collect_garbage();
    slice_end_us_ = now_us + slice_us;
    bool has_changed = links_.has_value();
    if (working_links()) {
        if (now_us >= configure_us_) {
            links_->configure();
            postpone_rewrite(now_us);
            configure_us_ = now_us + kConfigureIntervalUs;
        }
        check_memory(now_us);
        memory_.set_keeps_expired(keeps_expired_keys());
        has_changed = site_.may_write() && write_records(now_us);
        if (has_changed) deps_.waiters.check(WaitReason::sites);
        if (status_.state() == sites::ServiceState::must_rejoin) links_->refuse_receivers(status_.rejoin_cause());
        has_changed =
            links_->send(now_us, *spill_, {notice(), status_.is_starting(), memory_.may_run_short()}) || has_changed;
    }
    spill_->work();
    slice_end_us_ = deps_.clock.steady_us();
    return has_changed;
}

sites::Notice SiteService::notice() const {
    return {.is_full = memory_retry_us_ != 0 || memory_.is_full() || memory_.is_rest_reserved(),
            .jumped_to_ms = site_.clock().ignored_ms() != 0 ? deps_.keyspace.now() : 0};
}

// A rewrite would copy records that are about to be dropped, and slow down the merge.
void SiteService::postpone_rewrite(std::int64_t now_us) {
    constexpr std::int64_t kMaxDelayUs = 60'000'000;
    constexpr std::int64_t kRenewalUs = 1'000'000;
    if (!links_->is_catching_up() && now_us >= deps_.append_log.no_automatic_rewrite_until_us + kRenewalUs)
        catch_up_began_us_ = now_us;
    else if (links_->is_catching_up() && now_us < catch_up_began_us_ + kMaxDelayUs)
        deps_.append_log.no_automatic_rewrite_until_us = now_us + kRenewalUs;
}

void SiteService::check_memory(std::int64_t now_us) {
    constexpr std::uint64_t kSliceBytes = std::uint64_t{1} << 20;
    if (now_us < memory_retry_us_) return;
    LoadRoom room{deps_.settings.memory};
    const bool fits = allocatable_bytes() != 0 || room.fits(kSliceBytes);
    if (!fits && memory_retry_us_ == 0)
        log_warning("Merges of other sites' writes wait, because {}", room.explain().text());
    memory_retry_us_ = fits ? 0 : now_us + kMemoryRetryUs;
}

void SiteService::answer_proposal() {
    const sites::Proposal* const proposal = site_->open_proposal();
    if (proposal == nullptr) return;
    if (proposal->has_agreed(site_->group().self().id)) return site_->decide(*proposal, site_.now_ms());
    if (!prefix_check_ || checked_proposal_ != proposal->stamp) prefix_check_.emplace(deps_, proposal->prefix);
    checked_proposal_ = proposal->stamp;
    const Result<bool> is_done = prefix_check_->run_until(deps_.clock.steady_us() + slices::kSiteTasksUs);
    if (is_done && !*is_done) return;
    site_->answer(checked_proposal_, is_done ? Bytes{} : is_done.error().text(), site_.now_ms());
    prefix_check_.reset();
}

// Merges, expiry, answers and the heartbeat.
bool SiteService::write_records(std::int64_t now_us) {
    const bool receives = next_receive_us(now_us) <= now_us;
    const bool expires = now_us >= expiry_retry_us_ && first_removable() != nullptr;
    const bool withdraws = now_us >= memory_.next_withdrawal_us();
    const bool answers = site_->open_proposal() != nullptr;
    if (!receives && !expires && !withdraws && !answers && now_us < next_heartbeat_us()) return false;
    deps_.keyspace.set_now(deps_.clock.wall_ms());
    const OwnWriteScope scope{deps_.own_writes, OwnWrite::merge};
    if (receives) {
        links_->receive(data_, site_.now_ms(), slice_end_us_);
        received_us_ = now_us;
    }
    if (expires) expire_keys(deps_.clock.steady_us() + 250);
    if (withdraws) memory_.withdraw_expired_keys(*links_, slice_end_us_);
    if (answers) answer_proposal();
    if (now_us >= next_heartbeat_us()) {
        site_->heartbeat(site_.now_ms());
        heartbeat_us_ = now_us;
    }
    site_.propagate_records();
    return true;
}

// Like clients' writes, merges wait while eviction or the tier frees memory. If nothing can be freed, they continue:
// deletions and the expiry of shared keys depend on later records. Only `memory-limit` stops them altogether.
std::int64_t SiteService::next_receive_us(std::int64_t now_us) const {
    constexpr std::uint64_t kMaxExcessBytes = std::uint64_t{1} << 20;  // clients keep a full cache just above the limit
    constexpr std::int64_t kMaxWaitUs = 1'000'000;
    constexpr std::int64_t kRetryUs = 1000;
    const std::int64_t next_us = links_->next_receive_us(now_us);
    if (next_us <= now_us && deps_.memory_limit.delays_writers()) return now_us + kRetryUs;
    if (memory_retry_us_ != 0) return std::max(next_us, now_us + kMemoryRetryUs);
    const Evictor& evictor = deps_.memory_limit.evictor();
    if (next_us > now_us || now_us >= received_us_ + kMaxWaitUs || !evictor.over_limit()) return next_us;
    const bool is_freeing = deps_.memory_limit.is_evicting() || evictor.waits_for_tier();
    return is_freeing && evictor.excess_bytes() > kMaxExcessBytes ? now_us + kRetryUs : next_us;
}

const Entry* SiteService::first_expired() const {
    const Entry* const entry = deps_.keyspace.first_held();
    return entry != nullptr && entry->due(deps_.keyspace.now()) ? entry : nullptr;
}

const Entry* SiteService::first_removable() const {
    const Entry* const entry = first_expired();
    if (entry == nullptr || !deps_.own_writes.allows(OwnWrite::shared_expiry)) return nullptr;
    return site_->may_expire(entry->key(), entry->deadline()) ? entry : nullptr;
}

// Not those that wait only for the next heartbeats of connected sites.
bool SiteService::keeps_expired_keys() const {
    constexpr std::int64_t kSilenceMs = 5000;
    if (first_expired() == nullptr) return false;
    const sites::Group& group = site_->group();
    return sites::ms_of(group.newest() - group.frontier()) > kSilenceMs || !links_->are_all_up() ||
           links_->has_silent_site(deps_.clock.steady_us());
}

void SiteService::expire_keys(std::int64_t end_us) {
    while (const Entry* const entry = first_removable()) {
        const std::string key{entry->key()};
        if (!data_.prepare(key)) {
            expiry_retry_us_ = end_us + 1000;
            break;
        }
        site_->record_expiry(key, entry->deadline(), site_.now_ms());
        ++deps_.keyspace.counters.expired_actively;
        data_.erase(key, true);
        if (deps_.clock.steady_us() >= end_us) break;
    }
    site_->commit();
}

// Each heartbeat costs an fsync at every site, so an idle group sends few.
std::int64_t SiteService::next_heartbeat_us() const {
    const bool awaits_expiry = first_expired() != nullptr && deps_.own_writes.allows(OwnWrite::shared_expiry);
    return heartbeat_us_ + (site_->has_recent_changes() || awaits_expiry ? 100'000 : 1'000'000);
}

std::int64_t SiteService::next_site_work_us(std::int64_t now_us) const {
    if (site_->has_garbage()) return now_us;
    if (!links_) return kNeverUs;
    const std::int64_t send_us = links_->next_send_us(now_us);
    if (!site_.may_write()) return send_us;
    if (site_->open_proposal() != nullptr) return now_us;
    const std::int64_t expiry_us = first_removable() != nullptr ? std::max(now_us, expiry_retry_us_) : kNeverUs;
    return std::min({send_us, expiry_us, memory_.next_withdrawal_us(), next_receive_us(now_us), next_heartbeat_us()});
}

}  // namespace keel
