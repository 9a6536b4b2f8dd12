// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/listener.h"

#include "tools/store/health.h"
#include "tools/store/server_link.h"
#include "tools/store/subscription.h"

namespace keel::connector {

namespace {

Status forward_payloads(std::vector<std::string> payloads, const std::string& prefix, ServerLink& link) {
    if (std::erase(payloads, "") > 0) {
        KEEL_TRY(link.invalidate({}));
    }
    for (std::string& payload : payloads) payload.insert(0, prefix);
    return payloads.empty() ? Status{} : link.invalidate(payloads);
}

Error listen_until_failure(const Endpoint& server, const StoreConfig& store, Health& health) {
    KEEL_TRY(ServerLink link, ServerLink::open(server, store.name));
    KEEL_TRY(const StoreDescription description, link.describe());
    KEEL_TRY(Subscription subscription, Subscription::open(store.location, store.channel));
    KEEL_TRY(link.invalidate({}));
    health.up();
    while (true) {
        KEEL_TRY(auto payloads, subscription.receive());
        if (payloads.empty()) {
            KEEL_TRY(link.describe());  // a keepalive that needs no permission for PING
        }
        KEEL_TRY(forward_payloads(std::move(payloads), description.prefix, link));
    }
}

}  // namespace

void run_listener(const Endpoint& server, const StoreConfig& store) {
    Health health{fmt::format("Store '{}': invalidation by NOTIFY", store.name)};
    while (true) {
        health.down(listen_until_failure(server, store, health));
        health.pause();
    }
}

}  // namespace keel::connector
