// SPDX-License-Identifier: BSD-3-Clause
//
// The commands that take many event-loop iterations: SITE JOIN, DIGEST and VERIFY, and their counterparts in SITELINK.
// Each is a task that runs in short steps while its client is suspended.
//
// Invariant: a task takes no further step once something else has replaced the state of the site.
#pragma once

#include <list>
#include <memory>
#include <string>

#include "server/sites/dependencies.h"

namespace keel {
class Reply;
class Session;
}  // namespace keel

namespace keel::sites {

enum class Progress : std::uint8_t { continues, waits, done };

class SiteTask {
  public:
    virtual ~SiteTask() = default;
    // An error has no code. `client` is null only for a join.
    virtual Result<Progress> step(Session* client, std::int64_t now_us) = 0;
    // After Progress::done.
    virtual void write_reply(Reply& out) = 0;
};

enum class TaskKind : std::uint8_t {
    for_client,
    for_site,  // empty strings precede the reply as keepalives
    join,      // continues without its client
};

class SiteTasks {
  public:
    explicit SiteTasks(const Dependencies& deps) : deps_(deps) {}

    // Suspends the client until the task has ended.
    Status start(Context& cx, TaskKind kind, std::unique_ptr<SiteTask> task);
    // All but the task that is taking a step.
    void cancel_all(Bytes cause);
    [[nodiscard]] bool has_join() const;
    [[nodiscard]] bool empty() const { return jobs_.empty(); }

    void work();
    [[nodiscard]] std::int64_t next_work_us() const { return next_work_us_; }

  private:
    struct Job {
        std::unique_ptr<SiteTask> task;
        TaskKind kind;
        std::shared_ptr<std::uint64_t> session_id;  // 0 once the client no longer waits
        std::int64_t keepalive_us;
        std::string cancellation{};
    };

    Result<Progress> run_slice(Job& job, std::int64_t slice_us);
    void finish(const Job& job, const Result<Progress>& outcome);

    const Dependencies& deps_;
    std::list<Job> jobs_;
    const Job* running_ = nullptr;
    std::int64_t next_work_us_ = 0;
};

}  // namespace keel::sites
