// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/worker.h"

#include "protocol/base/check.h"
#include "tools/store/health.h"
#include "tools/store/server_link.h"

namespace keel::connector {

namespace {

constexpr std::int64_t kTableCheckIntervalMs = 900;  // less than an idle STORE NEXT takes

// Never 0. If another build computes another digest, that costs one invalidation.
std::int64_t schema_digest(Bytes signature) { return static_cast<std::int64_t>(std::hash<Bytes>{}(signature) | 1U); }

class Worker {
  public:
    Worker(const Endpoint& server, RunningStore& store, std::uint64_t number, std::stop_token stop)
        : server_(server),
          store_(store),
          number_(number),
          version_(store.version()),
          stop_(std::move(stop)),
          server_health_(fmt::format("Store '{}', connection {}: the server", version_->config.name, number)),
          database_health_(fmt::format("Store '{}', connection {}: the database", version_->config.name, number)) {}

    void run() {
        while (!stop_.stop_requested()) {
            const Status served = serve();
            if (served) return;
            server_health_.down(served.error());
            backend_.reset();  // the server may return with other settings
            server_health_.pause();
        }
    }

  private:
    // Succeeds when the worker is stopped.
    Status serve() {
        KEEL_TRY(ServerLink link, ServerLink::open(server_, version_->config.name));
        KEEL_TRY(description_, link.describe());
        server_health_.up();
        follow_reload();
        if (schema_ == 0) schema_ = link.schema();  // the columns may have changed while no connector ran
        if (description_.is_writable && description_.is_hash && !description_.sends_changes && number_ == 1)
            log_warning(
                "Store '{}': the server does not say which fields have changed, so whole rows are saved. "
                "Upgrade keel-server",
                version_->config.name);
        record(connect());
        while (!stop_.stop_requested()) {
            KEEL_TRY(invalidate_if_stale(link));  // before the server records a new schema
            KEEL_TRY(const Jobs jobs, link.next_jobs(schema_, backend_.get()));
            if (follow_reload() && jobs.ids.empty()) record(connect());
            if (!jobs.ids.empty()) answer(jobs, link);
            for (const auto& [id, job] : jobs.writes) {
                link.flush();  // the last load must not wait for the commit
                const Outcome outcome = version_->writer.run(job, description_);
                Status invalidated = invalidate_if_stale(link);  // before a client gets its reply and reads again
                link.finish(id, outcome, version_->config.driver);
                if (invalidated) continue;
                link.flush();
                return invalidated;
            }
            watch_table();
        }
        KEEL_TRY(invalidate_if_stale(link));
        KEEL_TRY(link.describe());  // the server has then read the last results
        return {};
    }

    bool follow_reload() {
        auto latest = store_.version();
        if (latest == version_) return false;
        backend_.reset();
        schema_ = 0;
        version_ = std::move(latest);
        return true;
    }

    // A schema change must also reach a cache in which every read is a hit.
    void watch_table() {
        if (!version_->config.has_table() || !next_table_check_.has_passed()) return;
        if (backend_ && !backend_->is_table_unchanged().value_or(false)) backend_.reset();
        if (!backend_) record(connect());
        next_table_check_ = Deadline{kTableCheckIntervalMs};
    }

    // Each worker reports a change, because it may have loaded rows with the old columns until now.
    void note_columns() {
        const std::int64_t schema = schema_digest(backend_->signature());
        if (schema == schema_) return;
        if (schema_ != 0) {
            version_->writer.forget_schema();  // its statements may still be valid, but use another key
            store_.staleness().set("the columns have changed");
        }
        schema_ = schema;
    }

    Status invalidate_if_stale(ServerLink& link) {
        const char* const cause = store_.staleness().take();
        if (cause == nullptr) return {};
        Status sent = link.invalidate({});
        if (sent) {
            log_notice("Store '{}': all keys are now stale, because {}", version_->config.name, cause);
        } else if (sent.error().text().find("NOPERM") == Bytes::npos) {  // that would fail forever
            store_.staleness().set(cause);
        }
        return sent;
    }

    void answer(const Jobs& jobs, ServerLink& link) {
        std::size_t done = 0;
        const Backend::Report report = [&](const Outcome& outcome) {
            KEEL_CHECK(done < jobs.ids.size());
            link.finish(jobs.ids[done++], outcome, version_->config.driver);
            if (done < jobs.ids.size()) link.flush();  // the next query may be slow
        };
        const bool was_connected = backend_ != nullptr;
        const Deadline retry_limit{description_.timeout_ms / 2};
        Status status = load(jobs.keys, report);
        // A connection that was closed while idle, or a changed schema, is not an outage.
        if (!status && was_connected && !retry_limit.has_passed())
            status = load(std::span{jobs.keys}.subspan(done), report);
        KEEL_CHECK(status ? done == jobs.ids.size() : backend_ == nullptr);  // invariant 1 of Backend
        record(status);
        while (done < jobs.ids.size())
            link.finish(jobs.ids[done++], Outcome::failed(status.error().text()), version_->config.driver);
    }

    Status connect() {
        if (backend_) return {};
        KEEL_TRY(backend_, open_backend(version_->config, description_));
        store_.staleness().note_server(backend_->server_identity());
        note_columns();
        return {};
    }

    Status load(std::span<const std::string> keys, const Backend::Report& report) {
        KEEL_TRY(connect());
        Status status = backend_->load(keys, report);
        store_.staleness().note_server(backend_->server_identity());
        note_columns();
        if (!status) backend_.reset();
        return status;
    }

    void record(const Status& status) {
        if (status)
            database_health_.up();
        else
            database_health_.down(status.error());
    }

    const Endpoint& server_;
    RunningStore& store_;
    std::uint64_t number_;
    std::shared_ptr<RunningStore::Version> version_;
    std::stop_token stop_;
    StoreDescription description_;
    BackendPtr backend_;
    std::int64_t schema_ = 0;  // a digest; 0 if unknown
    Deadline next_table_check_{kTableCheckIntervalMs};
    Health server_health_;
    Health database_health_;
};

}  // namespace

void run_worker(const Endpoint& server, RunningStore& store, std::uint64_t number, const std::stop_token& stop) {
    Worker{server, store, number, stop}.run();
}

}  // namespace keel::connector
