// SPDX-License-Identifier: BSD-3-Clause
#include "server/cluster/foreign_keys.h"

#include <algorithm>
#include <string>
#include <vector>

#include "conf/settings/cluster.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "server/cluster/dependencies.h"
#include "server/core/executor.h"
#include "server/replication/replicator.h"

namespace keel {

bool ForeignKeys::is_foreign(unsigned slot) const {
    const cluster::Nodes& nodes = rules_.nodes();
    const cluster::Node* const owner = nodes.owner(slot);
    return owner != nullptr && owner != &nodes.leader() && nodes.arrives_from(slot) == nullptr &&
           nodes.leaves_to(slot) == nullptr;
}

void ForeignKeys::look(std::int64_t now_us) {
    constexpr std::int64_t kEveryUs = 1'000'000;
    if (now_us - looked_us_ < kEveryUs || deps_.replicator.follows() || !rules_.is_up()) return;
    looked_us_ = now_us;
    constexpr std::int64_t kMostPatienceUs = 2'000'000;
    const std::int64_t patience_us =
        std::clamp(deps_.settings.cluster.node_timeout_ms * 1000, kEveryUs, kMostPatienceUs);
    for (unsigned slot = 0; slot < kSlotCount; ++slot) {
        std::size_t keys = 0;
        for (int i = 0; i < deps_.keyspace.count() && is_foreign(slot); ++i)
            keys += deps_.keyspace.db(i).slot_size(static_cast<std::uint16_t>(slot));
        if (keys == 0) {
            if (!since_us_.empty()) since_us_.erase(slot);
            continue;
        }
        const auto [at, is_new] = since_us_.emplace(slot, now_us);
        if (is_new || now_us - at->second < patience_us) continue;
        if (std::find(doomed_.begin(), doomed_.end(), slot) != doomed_.end()) continue;
        log_notice("Slot {} belongs to another shard: {} keys of it are removed here", slot, keys);
        doomed_.push_back(slot);
    }
}

void ForeignKeys::work() {
    if (doomed_.empty()) [[likely]]
        return;
    constexpr std::size_t kAtOnce = 64;
    const unsigned slot = doomed_.front();
    if (!is_foreign(slot) || deps_.replicator.follows()) return doomed_.pop_front();
    std::vector<std::string> names;
    int index = 0;
    for (; index < deps_.keyspace.count() && names.empty(); ++index) {
        const Database& db = deps_.keyspace.db(index);
        std::uint64_t cursor = 0;
        do {
            cursor = db.scan_slot(static_cast<std::uint16_t>(slot), cursor,
                                  [&names](const Entry& entry) { names.emplace_back(entry.key()); });
        } while (cursor != 0 && names.size() < kAtOnce);
    }
    if (names.empty()) return doomed_.pop_front();
    Database& db = deps_.keyspace.db(index - 1);
    for (const std::string& name : names) {
        const Key key{name};
        Entry* const entry = db.peek(key);
        if (entry == nullptr) continue;
        db.erase(key, entry, true);
        deps_.effects.changed(db.index(), name, events::kDel);
        deps_.effects.before(db.index(), {"DEL", name});
        deps_.executor.drain_effects();
    }
}

}  // namespace keel
