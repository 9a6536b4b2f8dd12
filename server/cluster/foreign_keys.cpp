// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/foreign_keys.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "cluster/atomic/ledger.h"
#include "cluster/key_retention.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "server/cluster/dependencies.h"

namespace keel {

namespace {

std::string first_slots_text(const cluster::SlotSet& slots) {
    constexpr unsigned kMaxListed = 10;
    std::string text;
    unsigned seen = 0;
    slots.each([&](unsigned slot) {
        if (seen++ < kMaxListed) text += fmt::format("{}{}", text.empty() ? "" : ", ", slot);
    });
    return seen > kMaxListed ? fmt::format("{} and {} more", text, seen - kMaxListed) : text;
}

}  // namespace

void ForeignKeys::tick(std::int64_t now_us) {
    constexpr std::int64_t kIntervalUs = 1'000'000;
    if (now_us - scanned_us_ < kIntervalUs) return;
    scanned_us_ = now_us;
    const cluster::Nodes& nodes = rules_.nodes();
    const cluster::SlotSet reported = std::exchange(slots_, {});
    count_ = 0;
    if (nodes.self().is_replica) return;  // it may not know what its primary is importing
    cluster::SlotSet migrating;
    for (const auto& [name, record] : deps_.ledger.records()) migrating = migrating.with(record.slots);
    for (int i = 0; i < deps_.keyspace.count(); ++i) {
        const Database& db = deps_.keyspace.db(i);
        for (unsigned slot = 0; slot < kSlotCount && db.size() > 0; ++slot) {
            if (migrating.test(slot)) continue;
            const std::size_t keys =
                cluster::is_unowned(nodes, slot) ? db.slot_size(static_cast<std::uint16_t>(slot)) : 0;
            count_ += keys;
            if (keys > 0) slots_.set(slot);
        }
    }
    if (slots_.without(reported).empty()) return;
    log_warning(
        "This node has {} keys in slots that it does not own ({}). Clients cannot access them, and they may be the "
        "only "
        "copy. To recover them, send CLUSTER SETSLOT <slot> IMPORTING <owner-id> to this node and run `redis-cli "
        "--cluster "
        "fix`. To delete them, send CLUSTER FLUSHSLOT <slot>. Do either before migrating these slots to this node",
        count_, first_slots_text(slots_));
}

}  // namespace keel
