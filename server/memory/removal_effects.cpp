// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/removal_effects.h"

#include "server/metrics/cycle_clock.h"

namespace keel {

void RemovalEffects::begins(Bytes event) {
    if (settings_.monitor_threshold_ms <= 0) [[likely]]
        return;
    removing_ = event;
    started_ = CycleClock::ticks();
}

void RemovalEffects::on_removed() { latency_.note(removing_, started_, settings_.monitor_threshold_ms, clock_); }

void RemovalEffects::on_expired(Database& db, const Entry& entry) {
    const Bytes key = effects_.keep(entry.key());
    effects_.changed(db.index(), key, events::kExpired);
    if (last_value_reader_) [[unlikely]]
        last_value_reader_(db, entry);
    effects_.before(db.index(), {"DEL", key});
    begins("expire-del");
}

void RemovalEffects::on_members_expired(Database& db, const Entry& entry, std::span<const Bytes> names) {
    const Bytes key = effects_.keep(entry.key());
    effects_.changed(db.index(), key, events::kHexpired);
    if (effects_.tells_members()) [[unlikely]] {
        std::vector<Bytes> kept;
        for (const Bytes name : names) kept.push_back(effects_.keep(name));
        effects_.name_members(kept);
    }
    if (!effects_.heard()) return;
    std::vector<std::string> words{"HDEL", std::string{key}};
    words.insert(words.end(), names.begin(), names.end());
    effects_.before(db.index(), std::move(words));
}

void RemovalEffects::on_emptied(Database& db, const Entry& entry) {
    effects_.happened(db.index(), effects_.keep(entry.key()), events::kDel);
}

void RemovalEffects::on_evicted(Database& db, const Entry& entry) {
    const Bytes key = effects_.keep(entry.key());
    effects_.changed(db.index(), key, events::kEvicted);
    effects_.before(db.index(), {"DEL", key});
    begins("eviction-del");
}

}  // namespace keel
