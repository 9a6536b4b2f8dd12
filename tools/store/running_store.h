// SPDX-License-Identifier: BSD-3-Clause
//
// The threads of a store, and what they share. A reload replaces the Version. Each worker finishes its jobs with the
// old one, and keeps its connection to the server, so no job is lost or waits for a new thread.
//
// Threads are detached, because one may be waiting for a frozen peer. Each keeps the RunningStore alive.
#pragma once

#include <stop_token>

#include "tools/store/shared_writer.h"

namespace keel::connector {

class RunningStore : public std::enable_shared_from_this<RunningStore> {
  public:
    struct Version {
        Version(StoreConfig store, Staleness& staleness) : config(std::move(store)), writer(config, staleness) {}

        const StoreConfig config;
        SharedWriter writer;
    };

    explicit RunningStore(const StoreConfig& config) : version_(std::make_shared<Version>(config, staleness_)) {}

    // ---- For the main thread

    // Starts and stops the threads that differ from the previous call.
    void run(const Endpoint& server, bool has_new_server, const StoreConfig& config);
    void stop();

    // ---- Thread-safe

    [[nodiscard]] std::shared_ptr<Version> version() const;
    [[nodiscard]] Staleness& staleness() { return staleness_; }

  private:
    void stop_workers_above(std::size_t count);
    void stop_listener();

    Staleness staleness_;
    mutable std::mutex mutex_;  // guards version_
    std::shared_ptr<Version> version_;
    std::vector<std::stop_source> workers_;
    std::optional<std::stop_source> listener_;
};

}  // namespace keel::connector
