// SPDX-License-Identifier: BSD-3-Clause
//
// SITELINK GROUP, ADMIT and COPY: the side of SITE JOIN (join_command.cpp) at the sponsor, the site that provides the copy.
//
//     COPY: wait for other snapshots ─> the moment ─> wait until it is durable ─> frame, frame, ... ─> OK
//
// Invariant: like a link, the copy holds nothing that the sponsor can lose.
#include <fmt/core.h>

#include "persistence/forkless/forkless_source.h"
#include "protocol/base/log.h"
#include "server/core/scheduler.h"
#include "server/session/sessions.h"
#include "server/sites/copy_writer.h"
#include "server/sites/handlers.h"
#include "server/sites/site_service.h"
#include "server/sites/site_tasks.h"
#include "server/storage/snapshot_task.h"

namespace keel::sites {

namespace {

class CopySender final : public SiteTask {
  public:
    CopySender(SiteService& service, SiteId joiner) : service_(service), deps_(service.deps()), joiner_(joiner) {}
    ~CopySender() override;
    CopySender(const CopySender&) = delete;
    CopySender& operator=(const CopySender&) = delete;

    Result<Progress> step(Session* client, std::int64_t now_us) override;
    void write_reply(Reply& out) override { out.ok(); }

  private:
    Result<Progress> await_durability(std::int64_t now_us);
    Status start_snapshot();
    Status poll_snapshot();
    Progress send_frame(Session& client);

    SiteService& service_;
    const Dependencies& deps_;
    const SiteId joiner_;
    std::shared_ptr<SnapshotChunkQueue> frames_;  // null before the moment
    int snapshot_id_ = 0;                         // 0 unless it is running
    std::uint64_t journal_end_ = 0;               // at the moment
    std::int64_t timeout_us_ = kNeverUs;          // of the wait for durability
};

CopySender::~CopySender() {
    if (snapshot_id_ == 0) return;
    frames_->close();
    deps_.source.stop(snapshot_id_);
    static_cast<void>(deps_.source.wait(snapshot_id_));
}

Result<Progress> CopySender::step(Session* client, std::int64_t now_us) {
    KEEL_TRY(const SiteLinks* const links, service_.working_links());
    const Group& group = service_.site()->group();
    const Member* const member = group.find(joiner_);
    if (member == nullptr || member == &group.self() || (frames_ == nullptr && member->last != member->joined))
        return Error{"no site with this id is joining"};
    if (!member->is_active()) return Error{fmt::format("site '{}' was removed with SITE FORGET", member->name)};
    if (frames_ == nullptr) {
        // A snapshot would delay the resynchronization of a voter that durability may depend on.
        if (!links->durable().vector.covers(Stamp{member->joined, joiner_})) return await_durability(now_us);
        timeout_us_ = kNeverUs;
        if (deps_.source.running()) return Progress::waits;
        KEEL_TRY(start_snapshot());
        log_notice("Sending the shared keys to site '{}'", member->name);
    }
    KEEL_TRY(poll_snapshot());
    if (links->durable().position < journal_end_) return await_durability(now_us);
    return send_frame(*client);
}

// The joiner receives keepalives, so it would wait indefinitely.
Result<Progress> CopySender::await_durability(std::int64_t now_us) {
    timeout_us_ = std::min(timeout_us_, time_after_us(now_us, deps_.settings.sites.timeout_ms));
    if (now_us < timeout_us_) return Progress::waits;
    return Error{"the site's writes were not on disk within site-timeout. Check its AOF and those of its voters"};
}

Status CopySender::start_snapshot() {
    frames_ = std::make_shared<SnapshotChunkQueue>();
    journal_end_ = service_.site()->journal().end();
    SnapshotTask task = snapshot_task(deps_.settings.process, ChildWork::snapshot);
    task.sink = [frames = frames_, state = service_.site()->save(joiner_),
                 shared = SharedKeys{deps_.keyspace.shared.prefixes}](int, rdb::SnapshotStream& snapshot) {
        Status written = write_copy(state, shared, snapshot, *frames);
        if (!written) frames->close(std::string{written.error().text()});
        return written;
    };
    const rdb::SnapshotContent content{.keyspace = deps_.keyspace,
                                       .settings = deps_.settings,
                                       .form = Snapshot::CompatibleWith::oldest,
                                       .as_payloads = true};
    KEEL_TRY(snapshot_id_, deps_.forkless.start(content, task));
    return {};
}

Status CopySender::poll_snapshot() {
    const auto end = snapshot_id_ != 0 ? deps_.source.poll(snapshot_id_) : std::nullopt;
    if (!end) return {};
    snapshot_id_ = 0;
    if (end->outcome == SnapshotSource::Outcome::good) return {};
    const std::string error = frames_->error();
    frames_->close();
    return Error{error.empty() ? "the copy has made no progress within snapshot-stall-timeout" : error};
}

Progress CopySender::send_frame(Session& client) {
    constexpr std::size_t kMaxUnsentBytes = std::size_t{256} << 10;
    if (client.output.bytes() > kMaxUnsentBytes) return Progress::waits;
    const std::string frame = frames_->pop();
    if (frame.empty()) return snapshot_id_ == 0 ? Progress::done : Progress::waits;
    client.reply.bulk(frame);
    deps_.clients.wrote_to(client);
    return Progress::continues;
}

Result<SiteId> parse_last_site_id(Args& arguments) {
    const auto id = arguments.next<std::int64_t>();
    KEEL_TRY(arguments.done());
    if (!std::in_range<SiteId>(id)) return errors::kNotInteger;
    return static_cast<SiteId>(id);
}

void write_group(Reply& out, PartKind kind, const Group& group, SiteId self) {
    std::string part = make_part(kind);
    group.encode(part, self);
    out.bulk(part);
}

}  // namespace

// SITELINK GROUP
Status sitelink_group(SiteService& service, Context& cx) {
    KEEL_TRY(with_code(kUnavailableCode, service.working_links()));
    const Group& group = service.site()->group();
    write_group(cx.reply(), PartKind::group, group, group.self().id);
    return {};
}

// SITELINK ADMIT name id
// The reply need not be durable: the copy replaces it.
Status sitelink_admit(SiteService& service, Context& cx) {
    const auto name = cx.args.next<Bytes>();
    KEEL_TRY(const SiteId id, parse_last_site_id(cx.args));
    KEEL_TRY(with_code(kUnavailableCode, service.working_links()));
    LocalSite& site = service.site();
    if (!site.may_write()) return Error{fmt::format("{}the server cannot write now", kUnavailableCode)};
    KEEL_TRY(with_code(kRefusedCode, site->admit(id, name, cx.now())));
    site.propagate_records();
    log_notice("Admitted site '{0}' to the group. If it does not complete SITE JOIN, run SITE FORGET {0}", name);
    write_group(cx.reply(), PartKind::joining, site->group(), id);
    return {};
}

// SITELINK COPY id
Status sitelink_copy(SiteService& service, Context& cx) {
    KEEL_TRY(const SiteId id, parse_last_site_id(cx.args));
    KEEL_TRY(with_code(kUnavailableCode, service.working_links()));
    session_of(cx).no_evict = session_of(cx).paces_output = true;
    return service.tasks().start(cx, TaskKind::for_site, std::make_unique<CopySender>(service, id));
}

}  // namespace keel::sites
