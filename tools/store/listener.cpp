// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/listener.h"

#include "tools/store/health.h"
#include "tools/store/server_link.h"
#include "tools/store/subscription.h"
#include "tools/store/trigger.h"

namespace keel::connector {

namespace {

constexpr std::int64_t kTriggerCheckIntervalMs = 60'000;

Status forward_payloads(std::vector<std::string> payloads, const std::string& prefix, ServerLink& link) {
    if (std::erase(payloads, "") > 0) {
        KEEL_TRY(link.invalidate({}));
    }
    for (std::string& payload : payloads) payload.insert(0, prefix);
    return payloads.empty() ? Status{} : link.invalidate(payloads);
}

class Listener {
  public:
    Listener(const StoreConfig& store, std::stop_token stop)
        : store_(store),
          stop_(std::move(stop)),
          health_(fmt::format("Store '{}': invalidation by NOTIFY", store.name)) {}

    void run(const Endpoint& server) {
        while (!stop_.stop_requested()) {
            const Status listened = listen(server);
            if (listened) return;
            health_.down(listened.error());
            health_.pause();
        }
    }

  private:
    // Succeeds when the listener is stopped.
    Status listen(const Endpoint& server) {
        KEEL_TRY(ServerLink link, ServerLink::open(server, store_.name));
        KEEL_TRY(const StoreDescription description, link.describe());
        KEEL_TRY(Subscription subscription, Subscription::open(store_, description));
        watch_triggers(description);
        KEEL_TRY(link.invalidate({}));
        health_.up();
        while (!stop_.stop_requested()) {
            KEEL_TRY(auto payloads, subscription.receive());
            if (payloads.empty()) {
                KEEL_TRY(const StoreDescription now, link.describe());  // a keepalive that needs no permission for PING
                if (now.prefix != description.prefix) return Error{"the store's prefix has changed"};
            }
            if (next_trigger_check_.has_passed() && watch_triggers(description)) payloads.emplace_back();
            KEEL_TRY(forward_payloads(std::move(payloads), description.prefix, link));
        }
        return {};
    }

    // Returns whether the triggers have changed since a check that found a problem. They may have missed writes.
    bool watch_triggers(const StoreDescription& description) {
        next_trigger_check_ = Deadline{kTriggerCheckIntervalMs};
        const auto problem = find_trigger_problem(store_, description);
        if (!problem || *problem == trigger_problem_) return false;  // the workers log an outage
        if (problem->empty())
            log_notice("Store '{}': the triggers are now complete", store_.name);
        else
            log_warning("Store '{}': {}", store_.name, *problem);
        return !std::exchange(trigger_problem_, *problem).empty();
    }

    const StoreConfig& store_;
    std::stop_token stop_;
    Health health_;
    std::string trigger_problem_;
    Deadline next_trigger_check_{0};
};

}  // namespace

void run_listener(const Endpoint& server, const StoreConfig& store, const std::stop_token& stop) {
    Listener{store, stop}.run(server);
}

}  // namespace keel::connector
