// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/worker.h"

#include "protocol/base/check.h"
#include "tools/store/health.h"
#include "tools/store/server_link.h"

namespace keel::connector {

namespace {

class Worker {
  public:
    Worker(const StoreConfig& store, SharedWriter& writer, std::uint64_t number)
        : store_(store),
          writer_(writer),
          server_health_(fmt::format("Store '{}', connection {}: the server", store.name, number)),
          database_health_(fmt::format("Store '{}', connection {}: the database", store.name, number)) {}

    [[noreturn]] void run(const Endpoint& server) {
        while (true) {
            server_health_.down(serve(server));
            backend_.reset();  // the server may return with other settings
            server_health_.pause();
        }
    }

  private:
    Error serve(const Endpoint& server) {
        KEEL_TRY(ServerLink link, ServerLink::open(server, store_.name));
        KEEL_TRY(description_, link.describe());
        server_health_.up();
        record(connect());
        while (true) {
            KEEL_TRY(const Jobs jobs, link.next_jobs());
            if (!jobs.ids.empty()) answer(jobs, link);
            for (const auto& [id, job] : jobs.writes) {
                link.flush();  // the last load must not wait for the commit
                link.finish(id, writer_.run(job, description_));
            }
        }
    }

    void answer(const Jobs& jobs, ServerLink& link) {
        std::size_t done = 0;
        const Backend::Report report = [&](const Outcome& outcome) {
            KEEL_CHECK(done < jobs.ids.size());
            link.finish(jobs.ids[done++], outcome);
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
        while (done < jobs.ids.size()) link.finish(jobs.ids[done++], Outcome::failed(status.error().text()));
    }

    Status connect() {
        if (backend_) return {};
        KEEL_TRY(backend_, open_backend(store_, description_));
        return {};
    }

    Status load(std::span<const std::string> keys, const Backend::Report& report) {
        KEEL_TRY(connect());
        Status status = backend_->load(keys, report);
        if (!status) backend_.reset();
        return status;
    }

    void record(const Status& status) {
        if (status)
            database_health_.up();
        else
            database_health_.down(status.error());
    }

    const StoreConfig& store_;
    SharedWriter& writer_;
    StoreDescription description_;
    BackendPtr backend_;
    Health server_health_;
    Health database_health_;
};

}  // namespace

void run_worker(const Endpoint& server, const StoreConfig& store, SharedWriter& writer, std::uint64_t number) {
    Worker{store, writer, number}.run(server);
}

}  // namespace keel::connector
