// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/namespaces.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "conf/key_prefix.h"
#include "conf/settings/stores.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/keyspace.h"

namespace keel {

namespace {

// An index of candidates costs memory, so there is none without a limit.
EvictableKeys candidates_for(const NamespaceSettings& space, const SettingsView& settings) {
    if (space.max_bytes == 0 && settings.memory.max_bytes == 0) return EvictableKeys::none;
    const EvictableKeys by_policy = evictable_keys(space.policy_under(settings.memory));
    if (by_policy != EvictableKeys::none) return by_policy;
    // The cached rows of a backing store are dropped even under noeviction.
    const auto has_rows_here = [&space](const StoreSettings& store) {
        return store.db == space.db && prefixes_overlap(store.prefix, space.prefix);
    };
    return std::ranges::any_of(settings.stores.all, has_rows_here) ? EvictableKeys::with_ttl : EvictableKeys::none;
}

}  // namespace

Namespaces::Namespaces(Keyspace& keyspace, LazyFree& lazy_free)
    : keyspace_(keyspace), lazy_free_(lazy_free), charges_(keyspace.changes) {
    for (int db = 0; db < keyspace.count(); ++db)
        databases_.push_back(std::make_unique<DatabaseNamespaces>(charges_, lazy_free, totals_, keyspace.ages));
}

Namespaces::~Namespaces() {
    for (int db = 0; db < keyspace_.count(); ++db) keyspace_.db(db).hooks_.set_accounts(nullptr, false);
}

// ---- Settings

void Namespaces::configure(const SettingsView& settings) {
    charges_.settle();
    assume_bytes(bytes());
    scan_handles_.fit_into(settings.memory.max_bytes);
    std::vector<std::unique_ptr<Namespace>> earlier = std::exchange(named_, {});
    std::map<int, std::vector<Namespace*>> by_database;
    for (const NamespaceSettings& wanted : settings.namespaces.all) {
        const auto is_same = [&wanted](const std::unique_ptr<Namespace>& space) {
            return space != nullptr && space->settings().name == wanted.name && space->settings().db == wanted.db;
        };
        const auto found = std::ranges::find_if(earlier, is_same);
        Namespace& space = *named_.emplace_back(
            found != earlier.end() ? std::move(*found) : std::make_unique<Namespace>(lazy_free_, totals_));
        space.ages().set_now(keyspace_.now());
        space.configure(wanted, settings.memory, candidates_for(wanted, settings));
        by_database[wanted.db].push_back(&space);
    }
    for (int db = 0; db < keyspace_.count(); ++db) {
        DatabaseNamespaces& spaces = in(db);
        keyspace_.db(db).hooks_.set_accounts(&spaces, !named_.empty());
        const auto found = by_database.find(db);
        const bool has_named = found != by_database.end();
        // Without a named namespace, the database's own table serves as the candidates.
        const NamespaceSettings rest{.name = std::string{kDefaultNamespace}, .db = db};
        spaces.default_part().configure(rest, settings.memory,
                                        has_named ? candidates_for(rest, settings) : EvictableKeys::none);
        spaces.set_named(has_named ? std::move(found->second) : std::vector<Namespace*>{});
        start_scan(db);
    }
}

void Namespaces::on_swap(int a, int b) {
    if (a == b) return;
    charges_.settle();
    if (in(a).named().empty() && in(b).named().empty()) {
        std::swap(databases_[static_cast<std::size_t>(a)], databases_[static_cast<std::size_t>(b)]);
        scanned_db_ = 0;
        return;
    }
    assume_bytes(bytes());
    for (const int db : {a, b}) in(db).reset_all();
    for (const int db : {a, b}) {
        keyspace_.db(db).hooks_.set_accounts(&in(db), true);
        start_scan(db);
    }
}

void Namespaces::set_now(UnixMs now_ms) {
    if (std::exchange(now_s_, now_ms / 1000) == now_ms / 1000) return;
    for (const auto& space : named_) space->ages().set_now(now_ms);
}

Namespace* Namespaces::find(Bytes name) const {
    const auto found =
        std::ranges::find_if(named_, [name](const auto& space) { return space->settings().name == name; });
    return found == named_.end() ? nullptr : found->get();
}

// ---- Counters

Namespaces::Totals Namespaces::default_totals() const {
    Totals totals;
    for (const auto& spaces : databases_) {
        const Namespace& part = spaces->default_part();
        totals.keys += part.keys();
        totals.bytes += part.bytes();
        totals.counters.hits += part.counters.hits;
        totals.counters.misses += part.counters.misses;
        totals.counters.expired += part.counters.expired;
        totals.counters.evicted += part.counters.evicted;
        totals.is_pending = totals.is_pending || part.is_pending();
    }
    return totals;
}

void Namespaces::reset_counters() {
    for (const auto& space : named_) space->counters = {};
    for (const auto& spaces : databases_) spaces->default_part().counters = {};
}

// ---- The background scan

void Namespaces::start_scan(int db) {
    in(db).pause_resize(keyspace_.db(db).table().resize_paused());
    in(db).start_scan(keyspace_.db(db));
    is_scanning_ = is_scanning_ || in(db).is_scanning();
    scanned_db_ = 0;
}

bool Namespaces::step() {
    while (scanned_db_ < keyspace_.count() && !in(scanned_db_).is_scanning()) ++scanned_db_;
    is_scanning_ = scanned_db_ < keyspace_.count();
    if (is_scanning_) in(scanned_db_).step();
    return is_scanning_;
}

void Namespaces::scan(const Clock& clock, std::int64_t budget_us) {
    const std::int64_t end_us = clock.steady_us() + budget_us;
    while (step() && clock.steady_us() < end_us) {
    }
}

void Namespaces::scan_few_keys() {
    constexpr int kSteps = 200;
    for (int i = 0; i < kSteps && step(); ++i) {
    }
}

// A flush is not among the changes, so the estimate can be too high.
std::uint64_t Namespaces::bytes_during_scan() const {
    const auto estimate = static_cast<std::int64_t>(base_bytes_ + totals_.net_change);
    return std::max(totals_.bytes,
                    std::min(static_cast<std::uint64_t>(std::max<std::int64_t>(estimate, 0)), used_memory()));
}

Status Namespaces::check() {
    charges_.settle();
    while (step()) {
    }
    for (int db = 0; db < keyspace_.count(); ++db) {
        std::map<const Namespace*, std::vector<const Entry*>> entries{{&in(db).default_part(), {}}};
        for (const Namespace* const space : in(db).named()) entries.try_emplace(space);
        keyspace_.db(db).each(KeyScope::stored,
                              [&](const Entry& entry) { entries[&in(db).of(entry.key())].push_back(&entry); });
        for (const auto& [space, own] : entries) {
            if (!space->matches(own))
                return Error{
                    fmt::format("ERR namespace '{}' differs from its keys in db {}", space->settings().name, db)};
        }
    }
    return {};
}

}  // namespace keel
