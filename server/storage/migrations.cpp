// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/migrations.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <thread>
#include <unordered_set>
#include <utility>

#include "conf/settings/observation.h"
#include "datatypes/cold/store.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/rdb/dump.h"
#include "protocol/base/log.h"
#include "protocol/resp/reply_reader.h"
#include "server/core/executor.h"
#include "server/core/footprint.h"
#include "server/core/loading.h"
#include "server/core/role.h"
#include "server/core/waiters.h"
#include "server/net/dialer.h"
#include "server/net/poller.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"
#include "server/storage/dependencies.h"
#include "server/storage/migration_quorum.h"
#include "server/storage/sliced_dump.h"

namespace keel {

namespace {

constexpr std::int64_t kLookAgainUs = 2000;  // while a name is looked up, whose end rings no bell
constexpr std::chrono::microseconds kInsideEvery{50};
constexpr ReplyLimits kReplyLimits{.max_depth = 4, .max_line_bytes = 16 * 1024, .max_bytes = 64 * 1024};

constexpr Bytes kNotConnected = "IOERR error or timeout connecting to the client";
constexpr Bytes kNotWritten = "IOERR error or timeout writing to target instance";
constexpr Bytes kNotRead = "IOERR error or timeout reading to target instance";
constexpr Bytes kNotCommitted =
    "UNCERTAIN The keys were moved, but a majority of voters has not acknowledged their deletion";

}  // namespace

class Migrations::Job final : public MigrationSource {
  public:
    // `inside`: of a command whose effects are its own.
    Job(Migrations& home, MigrateRequest request, std::uint64_t session_id, bool inside = false)
        : session_id(session_id), inside_(inside), home_(home), deps_(home.deps_), migration_(std::move(request)),
          pacer_(deps_.clock, deps_.keyspace.background_time, deps_.settings.debug.slice_delay_us, slices::kPrecomputationUs) {
        locked_.insert(request_().keys.begin(), request_().keys.end());
        link_ = home_.kept_link(target());
        reused_ = link_ != nullptr;
        if (!reused_) link_ = home_.new_link(request_());
        greet();
    }

    // Goes on as far as it can; true: the transfer has come to its end.
    bool transfer();
    [[nodiscard]] bool is_transferring() const { return link_ != nullptr; }
    [[nodiscard]] bool has_removed() const { return has_removed_; }
    // After the transfer. A voter that lacked the deletions would serve the old values after a failover, so clients must not
    // be redirected to write to the target's copy before a majority has them.
    [[nodiscard]] bool must_commit() const { return has_removed_ && request_().asks && request_().has_voters; }
    // True: a majority has the deletions.
    bool commit();
    [[nodiscard]] bool is_overdue() const { return deps_.clock.steady_us() >= deadline_us_; }

    [[nodiscard]] int db_index() const { return request_().from_db; }
    [[nodiscard]] bool locks(Bytes key) const { return locked_.contains(key); }
    [[nodiscard]] std::int64_t next_look_us() const;
    [[nodiscard]] const std::optional<std::string>& error() const { return io_error_ ? io_error_ : migration_.error(); }
    bool fail(Bytes why);

    std::uint64_t session_id;  // 0: it has gone, or has its reply
    bool is_stalled = false;   // commit() has timed out

    // MigrationSource
    bool prepare(std::size_t key) override;
    Result<std::optional<Dumped>> dump(std::size_t key) override;
    void remove(std::size_t key) override;

  private:
    [[nodiscard]] const MigrateRequest& request_() const { return migration_.request(); }
    [[nodiscard]] Target target() const {
        const MigrateRequest& r = request_();
        return {r.host, r.port, r.user, r.password};
    }
    [[nodiscard]] Bytes name(std::size_t key) const { return request_().keys[key]; }
    [[nodiscard]] Database& db() const { return deps_.keyspace.db(request_().from_db); }
    [[nodiscard]] const Entry* entry(std::size_t key) const { return db().peek(Key{name(key)}); }
    bool look();
    void greet();
    bool read_replies();
    bool ended();

    const bool inside_;
    Migrations& home_;
    const StorageDependencies& deps_;
    Migration migration_;
    SlicePacer pacer_;
    std::unique_ptr<SlicedDump> sliced_dump_;      // of the next key
    std::unordered_set<Bytes, BytesHash> locked_;  // views into the request
    std::unique_ptr<OutgoingLink> link_;           // null after the transfer
    ReplyReader reader_{kReplyLimits};
    bool reused_ = false;
    bool heard_ = false;  // on this connection
    bool has_removed_ = false;
    std::optional<std::uint64_t> commit_offset_;
    std::uint64_t progress_ = 0;
    std::int64_t deadline_us_ = 0;
    std::optional<std::string> io_error_;
};

// ---- Going on ----

void Migrations::Job::greet() {
    link_->send(migration_.greeting());
    progress_ = link_->progress();
    deadline_us_ = deps_.clock.steady_us() + request_().timeout_ms * 1000;
}

bool Migrations::Job::transfer() {
    if (!look()) return false;
    link_.reset();
    sliced_dump_.reset();
    return true;
}

bool Migrations::Job::commit() {
    KEEL_CHECK(!is_transferring());
    if (!commit_offset_) {
        commit_offset_ = home_.quorum_.request_acks();
        deadline_us_ = deps_.clock.steady_us() + request_().timeout_ms * 1000;
    }
    return home_.quorum_.majority_has(*commit_offset_);
}

bool Migrations::Job::look() {
    if (!read_replies()) return fail(kNotRead);
    if (link_->state() == OutgoingLink::State::ended && !migration_.done()) return ended();
    std::string out;
    migration_.pump(*this, link_->unsent(), out);
    const bool sent = !out.empty();
    link_->send(std::move(out));
    if (migration_.done()) {
        home_.keep(target(), std::move(link_));
        return true;
    }
    const std::int64_t now_us = deps_.clock.steady_us();
    const std::uint64_t progress = link_->progress();
    if (progress != progress_ || sent || sliced_dump_) deadline_us_ = now_us + request_().timeout_ms * 1000;
    progress_ = progress;
    if (now_us < deadline_us_) return false;
    if (link_->state() != OutgoingLink::State::open) return fail(kNotConnected);
    return fail(link_->unsent() > 0 ? kNotWritten : kNotRead);
}

// False: what came is no reply, or one that nobody asked for.
bool Migrations::Job::read_replies() {
    while (!migration_.done()) {
        const auto outcome = reader_.next(link_->received());
        link_->consume(reader_.consumed());
        if (outcome == ReplyReader::Outcome::incomplete) return true;
        if (outcome == ReplyReader::Outcome::error) {
            log_warning("MIGRATE to {}:{} failed because the target sent an invalid reply: {}", request_().host,
                        request_().port, reader_.error());
            return false;
        }
        heard_ = true;
        if (!migration_.on_reply(*this, reader_.take())) return false;
    }
    return true;  // what else came is nobody's: such a connection is not kept
}

// The connection is gone. One that was kept may have been closed by the target just when it was needed again.
bool Migrations::Job::ended() {
    log_verbose("MIGRATE lost its connection to {}:{}: {}", request_().host, request_().port, link_->error());
    if (link_->unresolved()) return fail(kNotConnected);
    if (!reused_ || heard_) return fail(link_->was_open() && link_->unsent() == 0 ? kNotRead : kNotWritten);
    reused_ = false;
    migration_.restart();
    reader_.reset();
    link_ = home_.new_link(request_());
    greet();
    return false;
}

bool Migrations::Job::fail(Bytes why) {
    io_error_ = why;
    return true;
}

std::int64_t Migrations::Job::next_look_us() const {
    if (!is_transferring()) return is_stalled ? kNeverUs : deadline_us_;
    if (migration_.has_more(link_->unsent())) return sliced_dump_ ? pacer_.next_us() : 0;
    const bool resolving = link_->state() == OutgoingLink::State::resolving;
    return resolving ? std::min(deadline_us_, deps_.clock.steady_us() + kLookAgainUs) : deadline_us_;
}

// ---- Keys ----

bool Migrations::Job::prepare(std::size_t key) {
    if (!sliced_dump_) {
        const Entry* const found = entry(key);
        if (inside_ || found == nullptr || !SlicedDump::is_worthwhile(*found)) return true;
        sliced_dump_ = std::make_unique<SlicedDump>(db(), *found, deps_.settings);
        pacer_.restart();
    }
    return !sliced_dump_->run_slice(pacer_);
}

Result<std::optional<MigrationSource::Dumped>> Migrations::Job::dump(std::size_t key) {
    const std::unique_ptr<SlicedDump> sliced = std::move(sliced_dump_);
    const Entry* found = entry(key);
    if (found == nullptr) return std::optional<Dumped>{};
    std::string payload;
    std::deque<std::string> parts;
    if (sliced && sliced->is_of(*found)) {
        KEEL_TRY(parts, sliced->take_parts());
    } else {
        KEEL_TRY(const cold::LoadedValue value, cold::value_of(deps_.keyspace, *found));
        constexpr std::size_t kCopies = 2;  // the payload, and the request that contains it
        KEEL_TRY(payload, rdb::dump_within_memory(value.get(), deps_.settings, kCopies));
    }
    const UnixMs deadline = found->deadline();
    // Life is sent as what is left of it, as clocks differ; but not where the target's clock, somewhat ahead, would
    // lead over the largest number (redis-server 7.0 does not see that, and takes the key for one that is due).
    constexpr std::int64_t kAheadMs = std::int64_t{1} << 50;
    const bool absolute = deadline != kNoDeadline && deadline > std::numeric_limits<std::int64_t>::max() - kAheadMs;
    const std::int64_t ttl = deadline == kNoDeadline ? 0
                             : absolute              ? deadline
                                                     : std::max<std::int64_t>(deadline - deps_.keyspace.now(), 1);
    return std::optional{Dumped{std::move(payload), ttl, absolute, std::move(parts)}};
}

// A large value is freed in the background whatever the settings say: nobody is to wait for a migration.
void Migrations::Job::remove(std::size_t key) {
    if (entry(key) == nullptr) return;
    const Key found{deps_.effects.keep(name(key))};
    db().erase(found, db().peek(found), true);
    has_removed_ = true;
    home_.on_key_moved(found.text);
    deps_.effects.changed(request_().from_db, found.text, events::kDel);
    deps_.effects.replicate_as(request_().from_db, {"DEL", found.text});
    if (!inside_) deps_.executor.drain_effects();
}

// ---- All of them ----

Migrations::Migrations(const StorageDependencies& deps, MigrationQuorum& quorum) : deps_(deps), quorum_(quorum) {}

Migrations::~Migrations() = default;

Migrations::Job& Migrations::add(std::unique_ptr<Job> job) {
    has_locks_ = news_ = true;
    return *jobs_.emplace_back(std::move(job));
}

void Migrations::begin(Context& cx, MigrateRequest request) {
    // The primary's stream cannot wait for locks.
    KEEL_CHECK(!deps_.role.is_replica);
    Session& session = session_of(cx);
    request.has_voters = quorum_.has_voters();
    std::size_t bytes = sizeof(Job);
    for (const std::string& key : request.keys) bytes += sizeof(std::string) + key.size();
    Job& job = add(std::make_unique<Job>(*this, std::move(request), session.id));
    // MIGRATE's timeout restarts with every sign of progress, so the job keeps it.
    deps_.waiters.suspend(session, {.reason = WaitReason::migration,
                                    .memory_bytes = bytes,
                                    .timeout_reply = [](Reply& out) { out.error(Error{std::string{kNotRead}}); },
                                    .on_cancel = [this, &job](bool disconnected) { on_cancel(job, disconnected); }});
}

void Migrations::on_cancel(Job& job, bool disconnected) {
    job.session_id = 0;
    if (disconnected || !job.is_transferring()) return;
    std::erase_if(jobs_, [&job](const auto& one) { return one.get() == &job; });
    on_unlocked();
}

void Migrations::abort_all() {
    KEEL_CHECK(!deps_.waiters.any(WaitReason::migration));
    jobs_.clear();
    on_unlocked();
}

Status Migrations::run_inside(Context& cx, MigrateRequest request) {
    request.has_voters = !deps_.role.is_replica && quorum_.has_voters();
    auto job = std::make_unique<Job>(*this, std::move(request), 0, true);
    while (!job->transfer()) {
        std::this_thread::sleep_for(kInsideEvery);
        deps_.poller.poll_nested();
    }
    const std::optional<std::string> error = job->error();
    if (job->must_commit()) add(std::move(job));  // the deletions are replicated after the outer command
    if (error) return Error{*error};
    cx.reply().ok();
    return {};
}

// CLUSTER FAILOVER announces its offset only after all transfers, so they continue during its pause.
bool Migrations::is_paused() const {
    const bool is_draining = deps_.settings.cluster_enabled && deps_.pause.is_held_for(Pause::Reason::failover);
    return (deps_.pause.active() && !is_draining) || deps_.loading.active();
}

void Migrations::look_at_all() {
    if (is_paused()) return;
    const bool has_work = std::exchange(news_, false) || deps_.clock.steady_us() >= next_look_us();
    for (std::size_t i = 0; i < jobs_.size();) {
        Job& job = *jobs_[i];
        if (job.is_transferring() && has_work && job.transfer()) {
            deps_.stream.hand_over();  // the replication offset includes the deletions from now on
            on_unlocked();
        }
        if (job.is_transferring()) {
            ++i;
        } else if (job.must_commit() && !job.commit()) {
            if (job.is_overdue() && !std::exchange(job.is_stalled, true)) {
                job.fail(kNotCommitted);
                answer(job);
                on_unlocked();  // the waiting requests are refused
            }
            ++i;
        } else {
            const std::unique_ptr<Job> done = std::move(jobs_[i]);
            jobs_.erase(jobs_.begin() + static_cast<std::ptrdiff_t>(i));
            on_unlocked();  // first, so that the waiting requests run before a pipelined MIGRATE
            answer(*done);
        }
    }
}

void Migrations::answer(Job& job) {
    Session* const session = deps_.clients.find(std::exchange(job.session_id, 0));
    if (session == nullptr) return;
    const std::uint64_t reply_at = session->output_end();
    deps_.waiters.reply(session->id, [&job](Reply& out) {
        if (job.error())
            out.error(*job.error());
        else
            out.ok();
    });
    if (job.has_removed()) session->written_to = deps_.stream.position();  // WAIT covers the deletions
    deps_.append_log.bind(*session, reply_at);  // that the keys are gone here is to hold, too
}

std::int64_t Migrations::next_look_us() const {
    if (jobs_.empty() || is_paused()) return kNeverUs;
    std::int64_t next = deps_.clock.steady_us() + (news_ ? 0 : kKeepUs);
    for (const auto& job : jobs_) next = std::min(next, job->next_look_us());
    return next;
}

// ---- Requests that wait ----

bool Migrations::is_transferring() const {
    return std::any_of(jobs_.begin(), jobs_.end(), [](const auto& job) { return job->is_transferring(); });
}

bool Migrations::conflicts(const Job& job, Footprint& footprint) {
    if (job.is_transferring() && footprint.writes_undeclared_keys()) return true;
    return std::ranges::any_of(footprint.written_keys(), [&job](const Footprint::WrittenKey& key) {
        return key.db == job.db_index() && job.locks(key.name);
    });
}

bool Migrations::awaits_lost_majority(Footprint& footprint) const {
    return std::ranges::any_of(jobs_, [&](const auto& job) { return job->is_stalled && conflicts(*job, footprint); });
}

bool Migrations::must_wait(Footprint& footprint) const {
    const auto is_migrate = [](const Footprint::Step& step) { return step.call->command->name() == "migrate"; };
    // Overlapping migrations must not starve a request that waits for all of them.
    if (has_unbounded_waiter_ && std::ranges::any_of(footprint.steps(), is_migrate)) return true;
    return std::ranges::any_of(jobs_, [&](const auto& job) { return conflicts(*job, footprint); });
}

void Migrations::defer(Session& session, Footprint& footprint) {
    if (footprint.writes_undeclared_keys() && is_transferring()) has_unbounded_waiter_ = true;
    deps_.waiters.defer(session, WaitReason::locked_keys);
}

void Migrations::on_unlocked() {
    has_locks_ = !jobs_.empty();
    has_unbounded_waiter_ = false;
    deps_.waiters.readmit_all(WaitReason::locked_keys);
}

// ---- Connections ----

std::unique_ptr<OutgoingLink> Migrations::new_link(const MigrateRequest& request) {
    return deps_.dialer.connect({request.host, request.port}, LinkPurpose::migration, [this] { news_ = true; });
}

bool Migrations::is_reusable(const OutgoingLink& link) const {
    return link.state() == OutgoingLink::State::open && link.received().empty() &&
           link.uses_tls() == deps_.dialer.uses_tls(LinkPurpose::migration);
}

std::unique_ptr<OutgoingLink> Migrations::kept_link(const Target& target) {
    const auto found = std::find_if(kept_.begin(), kept_.end(), [&](const Kept& kept) {
        return kept.target == target && is_reusable(*kept.link);
    });
    if (found == kept_.end()) return nullptr;
    std::unique_ptr<OutgoingLink> link = std::move(found->link);
    kept_.erase(found);
    return link;
}

void Migrations::keep(const Target& target, std::unique_ptr<OutgoingLink> link) {
    if (!is_reusable(*link) || kept_.size() >= kMostKept) return;
    kept_.push_back({target, std::move(link), deps_.clock.steady_us()});
}

void Migrations::cron() {
    const std::int64_t now_us = deps_.clock.steady_us();
    std::erase_if(kept_, [this, now_us](const Kept& kept) {
        return !is_reusable(*kept.link) || now_us - kept.since_us >= kKeepUs;
    });
}

}  // namespace keel
