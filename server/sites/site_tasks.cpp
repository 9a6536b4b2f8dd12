// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/site_tasks.h"

#include "datatypes/command/context.h"
#include "protocol/base/log.h"
#include "server/core/waiters.h"
#include "server/sites/peer_connection.h"

namespace keel::sites {

namespace {
constexpr std::int64_t kTaskKeepaliveUs = 250'000;
}

Status SiteTasks::start(Context& cx, TaskKind kind, std::unique_ptr<SiteTask> task) {
    constexpr std::size_t kMaxJobs = 32;
    if (cx.caller->deny_blocking) return Error{"ERR this command needs a client that can block"};
    if (jobs_.size() == kMaxJobs) return Error{"ERR too many SITE commands are running"};
    Session& session = session_of(cx);
    const auto id = std::make_shared<std::uint64_t>(session.id);
    jobs_.push_back({std::move(task), kind, id, deps_.clock.steady_us() + kTaskKeepaliveUs});
    deps_.waiters.suspend(session, {.reason = WaitReason::site_request, .on_cancel = [id](bool) { *id = 0; }});
    next_work_us_ = 0;
    return {};
}

void SiteTasks::cancel_all(Bytes cause) {
    for (Job& job : jobs_) {
        if (&job != running_ && job.cancellation.empty()) job.cancellation = cause;
    }
}

bool SiteTasks::has_join() const {
    return std::ranges::any_of(jobs_,
                               [](const Job& job) { return job.kind == TaskKind::join && job.cancellation.empty(); });
}

void SiteTasks::work() {
    constexpr std::int64_t kPollUs = 1000;
    next_work_us_ = deps_.clock.steady_us() + kPollUs;
    for (auto job = jobs_.begin(); job != jobs_.end();) {
        running_ = &*job;
        const Result<Progress> outcome =
            run_slice(*job, deps_.keyspace.background_time.grant(slices::kSiteTasksUs / std::ssize(jobs_)));
        running_ = nullptr;
        if (outcome && *outcome != Progress::done) {
            if (*outcome == Progress::continues) next_work_us_ = 0;
            ++job;
        } else {
            finish(*job, outcome);
            job = jobs_.erase(job);
        }
    }
}

Result<Progress> SiteTasks::run_slice(Job& job, std::int64_t slice_us) {
    if (!job.cancellation.empty()) return Error{job.cancellation};
    std::int64_t now_us = deps_.clock.steady_us();
    for (const std::int64_t end_us = now_us + slice_us; now_us <= end_us; now_us = deps_.clock.steady_us()) {
        Session* const client = *job.session_id != 0 ? deps_.clients.find(*job.session_id) : nullptr;
        if (client == nullptr && job.kind != TaskKind::join) return Error{"the connection has ended"};
        if (job.kind == TaskKind::for_site && now_us >= job.keepalive_us) {
            job.keepalive_us = now_us + kTaskKeepaliveUs;
            client->reply.bulk(Bytes{""});
            deps_.clients.wrote_to(*client);
        }
        Result<Progress> progress = job.task->step(client, now_us);
        if (!progress || *progress != Progress::continues) return progress;
    }
    return Progress::continues;
}

void SiteTasks::finish(const Job& job, const Result<Progress>& outcome) {
    if (!outcome && job.kind != TaskKind::for_client) {
        log_warning("{} has failed: {}", job.kind == TaskKind::join ? "SITE JOIN" : "A request of another site",
                    outcome.error().text());
    }
    deps_.waiters.reply(*job.session_id, [&](Reply& out) {
        if (outcome) return job.task->write_reply(out);
        const Bytes code = job.kind == TaskKind::for_site ? kUnavailableCode : "ERR ";
        out.error(Error{std::string{code}.append(outcome.error().text())});
    });
}

}  // namespace keel::sites
