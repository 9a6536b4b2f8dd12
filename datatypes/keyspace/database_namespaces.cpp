// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/database_namespaces.h"

#include <algorithm>
#include <utility>

#include "datatypes/keyspace/database.h"

namespace keel {

template <typename F>
void DatabaseNamespaces::each(F&& visit) {
    visit(default_);
    for (Namespace* const space : named_) visit(*space);
}

// ---- Lookup

Namespace& DatabaseNamespaces::of(Bytes key) {
    constexpr std::size_t kFewRoutes = 8;
    std::span<const Route> routes = routes_;
    if (routes.size() > kFewRoutes) {
        const auto behind = std::ranges::upper_bound(routes, key, {}, &Route::text);
        if (behind == routes.begin()) return default_;
        routes = {behind - 1, behind};
    }
    for (const Route& route : routes) {
        const std::size_t length = route.text.size();
        if (key.size() < length || (route.is_exact && key.size() != length)) continue;
        if (equal_short(Bytes{key.data(), length}, route.text)) return *route.space;
    }
    return default_;
}

Namespace* DatabaseNamespaces::containing(Bytes text) {
    Namespace& space = of(text);
    return !space.is_default() && text.starts_with(space.settings().prefix) ? &space : nullptr;
}

// ---- Settings, and the scan

void DatabaseNamespaces::set_named(std::vector<Namespace*> named) {
    std::vector<Route> routes;
    for (Namespace* const space : named) {
        const NamespaceSettings& settings = space->settings();
        routes.push_back({settings.prefix, false, space});
        if (!settings.has_feed() || settings.feed_key.starts_with(settings.prefix)) continue;
        routes.push_back({settings.feed_key, true, space});
        routes.push_back({settings.slot_feed_prefix(), false, space});
    }
    std::ranges::sort(routes, {}, &Route::text);
    const auto is_same = [](const Route& a, const Route& b) { return a.text == b.text && a.space == b.space; };
    const auto reset_owners = [&](const std::vector<Route>& some, const std::vector<Route>& others) {
        for (const Route& route : some) {
            if (std::ranges::any_of(others, [&](const Route& other) { return is_same(route, other); })) continue;
            route.space->reset(Namespace::kAllParts);
            default_.reset(Namespace::kAllParts);
        }
    };
    reset_owners(routes, routes_);
    reset_owners(routes_, routes);
    routes_ = std::move(routes);
    named_ = std::move(named);
}

void DatabaseNamespaces::reset_all() {
    scan_.reset();
    each([](Namespace& space) { space.reset(Namespace::kAllParts); });
}

void DatabaseNamespaces::start_scan(Database& db) {
    bool is_needed = false;
    each([&](const Namespace& space) { is_needed = is_needed || (space.needs_new_scan() && space.is_pending()); });
    if (!is_needed) return;
    scan_.reset();
    each([](Namespace& space) { space.begin_scan(); });
    if (db.size() != 0)
        scan_ = std::make_unique<PointInTimeScan>(db, static_cast<PointInTimeScan::Visitor&>(*this));
    else
        finish_scan();
}

void DatabaseNamespaces::step() {
    if (!scan_->step()) finish_scan();
}

void DatabaseNamespaces::finish_scan() {
    scan_.reset();
    each([](Namespace& space) { space.finish_scan(); });
}

void DatabaseNamespaces::visit(std::span<const Entry* const> entries) {
    for (const Entry* const entry : entries) of(entry->key()).catch_up(const_cast<Entry&>(*entry));
}

// ---- Changes. The before-write hook has run the scan for insertions and removals.

void DatabaseNamespaces::insert(Entry& entry, std::uint64_t hash) {
    Namespace& space = of(entry.key());
    space.insert(entry, hash);
    charges_.open_new(space, entry);
}

// The tier and compaction do not pass the hook.
[[gnu::noinline]] void DatabaseNamespaces::visit_early(std::uint64_t hash) { scan_->visit_early(hash); }

void DatabaseNamespaces::open(const Entry& entry, std::uint64_t hash) {
    if (scan_ != nullptr) [[unlikely]]
        visit_early(hash);
    charges_.open(routes_.empty() ? default_ : of(entry.key()), entry);
}

void DatabaseNamespaces::replace(const Entry& old, Entry& fresh, std::uint64_t hash) {
    charges_.move(old, fresh);
    of(fresh.key()).replace(old, fresh, hash);
}

void DatabaseNamespaces::remove(const Entry& entry, std::uint64_t hash) {
    of(entry.key()).remove(entry, hash, charges_.close(entry));
}

void DatabaseNamespaces::clear() {
    charges_.settle();
    reset_all();
    finish_scan();
    for (Namespace* const space : named_) space->ages().reuse.reset();
}

void DatabaseNamespaces::pause_resize(bool on) {
    each([on](Namespace& space) { space.pause_resize(on); });
}

}  // namespace keel
