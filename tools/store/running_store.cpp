// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/running_store.h"

#include "tools/store/listener.h"
#include "tools/store/worker.h"

namespace keel::connector {

std::shared_ptr<RunningStore::Version> RunningStore::version() const {
    const std::lock_guard lock{mutex_};
    return version_;
}

void RunningStore::run(const Endpoint& server, bool has_new_server, const StoreConfig& config) {
    const bool has_changed = version()->config.lines != config.lines;
    if (has_changed) {
        auto next = std::make_shared<Version>(config, staleness_);
        const std::lock_guard lock{mutex_};
        version_.swap(next);
        staleness_.set("its configuration has changed");
    }
    if (has_changed || has_new_server) stop_listener();
    stop_workers_above(has_new_server ? 0 : config.connections);
    while (workers_.size() < config.connections) {
        const std::stop_token token = workers_.emplace_back().get_token();
        std::thread{[self = shared_from_this(), server, number = workers_.size(), token] {
            run_worker(server, *self, number, token);
        }}.detach();
    }
    if (!config.channel.empty() && !listener_)
        std::thread{run_listener, server, config, listener_.emplace().get_token()}.detach();
}

void RunningStore::stop() {
    stop_workers_above(0);
    stop_listener();
    log_notice("Store '{}' is removed", version()->config.name);
}

void RunningStore::stop_workers_above(std::size_t count) {
    for (; workers_.size() > count; workers_.pop_back()) workers_.back().request_stop();
}

void RunningStore::stop_listener() {
    if (listener_) listener_->request_stop();
    listener_.reset();
}

}  // namespace keel::connector
