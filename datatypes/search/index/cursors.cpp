// SPDX-License-Identifier: BSD-3-Clause
//
// The ids, owners and expiry of cursors.
#include "datatypes/search/index/cursors.h"

#include <algorithm>

#include "protocol/base/check.h"
#include "protocol/base/random.h"

namespace keel::search {
namespace {

constexpr ErrorText kCursorNotFound{"Cursor not found"};
constexpr ErrorText kCursorIsBusy{"TRYAGAIN Another client is reading this cursor"};
constexpr ErrorText kTooManyCursors{"Too many cursors allocated for index: the limit is 128"};
constexpr ErrorText kCursorsTooLarge{
    "ERR Cursors would hold more than a quarter of 'maxmemory' or 1 GB. Close others, or sort or group fewer rows. "
    "In a cluster, a cursor holds all its rows"};
constexpr ErrorText kCursorsFillPool{
    "ERR Cursors would hold more than half of the memory that 'memory-limit' leaves beside the data. Close others, or "
    "sort or group fewer rows"};

// Random, so that an id from before a restart or a failover is not found. Lua and 32-bit clients can hold it.
Cursors::Id draw_cursor_id() {
    std::array<std::uint8_t, sizeof(std::uint32_t)> bytes{};
    fill_secret(bytes);
    return 1 + std::bit_cast<std::uint32_t>(bytes) % INT32_MAX;
}

}  // namespace

Cursors::Cursor* Cursors::find(const Index& index, Id id) {
    const auto table = tables_.find(&index);
    if (table == tables_.end()) return nullptr;
    const auto found = table->second.find(id);
    return found == table->second.end() || found->second.state.expired() ? nullptr : &found->second;
}

Cursors::Usage Cursors::usage(const Index& index) const {
    Usage sum;
    for (const auto& [owner, table] : tables_) {
        for (const auto& [id, cursor] : table) {
            if (cursor.state.expired()) continue;
            ++sum.count;
            if (cursor.idle_state != nullptr) ++sum.idle_count;
            if (owner == &index) ++sum.index_count;
            sum.bytes += cursor.bytes;
        }
    }
    return sum;
}

Status Cursors::check_room(const Index& index, std::size_t bytes, std::uint64_t maxmemory,
                           std::uint64_t pool_bytes) const {
    constexpr std::uint64_t kMaxBytes = std::uint64_t{1} << 30;
    const Usage used = usage(index);
    if (used.index_count == kMaxCursorsPerIndex) return kTooManyCursors;
    if (used.bytes + bytes > (maxmemory == 0 ? kMaxBytes : std::min(kMaxBytes, maxmemory / 4))) return kCursorsTooLarge;
    if (used.bytes + bytes > pool_bytes / 2) return kCursorsFillPool;
    return {};
}

Cursors::Id Cursors::open(const Index& index, Bytes user, const State& state, std::size_t bytes,
                          std::int64_t expires_us) {
    for (auto& [owner, table] : tables_)
        std::erase_if(table, [](const auto& item) { return item.second.state.expired(); });
    std::erase_if(tables_, [](const auto& item) { return item.second.empty(); });
    auto& table = tables_[&index];
    Id id = draw_cursor_id();
    while (table.contains(id)) id = draw_cursor_id();
    table.emplace(id, Cursor{std::string{user}, state, bytes});
    put_back(index, id, expires_us);
    return id;
}

Result<Cursors::State> Cursors::take(const Index& index, Id id, Bytes user, LossFlag is_page_lost) {
    Cursor* cursor = find(index, id);
    if (cursor == nullptr || cursor->user != user) return kCursorNotFound;
    if (cursor->idle_state == nullptr) return kCursorIsBusy;
    std::vector<LossFlag>& pages = cursor->unconfirmed_pages;
    if (std::ranges::any_of(pages, [](const LossFlag& is_lost) { return *is_lost; })) {
        cursor->idle_state.reset();
        return kCursorNotFound;
    }
    std::erase_if(pages, [&](const LossFlag& is_lost) { return is_lost.use_count() == 1 || is_lost == is_page_lost; });
    if (is_page_lost != nullptr) pages.push_back(std::move(is_page_lost));
    return std::exchange(cursor->idle_state, nullptr);
}

void Cursors::put_back(const Index& index, Id id, std::int64_t expires_us) {
    Cursor* cursor = find(index, id);
    if (cursor == nullptr) return;
    KEEL_DCHECK(cursor->idle_state == nullptr);  // the invariant: only the reading command has owned it
    cursor->idle_state = cursor->state.lock();
    cursor->expires_us = expires_us;
    next_expiry_us_ = std::min(next_expiry_us_, expires_us);
}

Status Cursors::close(const Index& index, Id id, Bytes user) {
    const Cursor* cursor = find(index, id);
    if (cursor == nullptr || cursor->user != user) return kCursorNotFound;
    tables_[&index].erase(id);
    return {};
}

std::size_t Cursors::close_largest_idle(std::size_t bytes) {
    constexpr std::size_t kMinBytes = std::size_t{64} * 1024;
    std::vector<Cursor*> idle;
    for (auto& [index, table] : tables_) {
        for (auto& [id, cursor] : table) {
            if (cursor.idle_state != nullptr && cursor.bytes >= kMinBytes) idle.push_back(&cursor);
        }
    }
    std::ranges::sort(idle, std::greater{}, &Cursor::bytes);
    std::size_t closed_bytes = 0;
    for (Cursor* const cursor : idle) {
        if (closed_bytes >= bytes) break;
        closed_bytes += cursor->bytes;
        cursor->idle_state.reset();
    }
    return closed_bytes;
}

void Cursors::close_expired(std::int64_t now_us) {
    if (now_us < next_expiry_us_) return;
    next_expiry_us_ = INT64_MAX;
    for (auto& [index, table] : tables_) {
        for (auto& [id, cursor] : table) {
            if (cursor.expires_us <= now_us)
                cursor.idle_state.reset();
            else
                next_expiry_us_ = std::min(next_expiry_us_, cursor.expires_us);
        }
    }
}

}  // namespace keel::search
