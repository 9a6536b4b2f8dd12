// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/feed_directory.h"

#include <absl/container/btree_map.h>

#include <algorithm>
#include <bitset>
#include <utility>

#include "datatypes/keyspace/feed_keys.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/stream/lookup.h"

namespace keel {

namespace {

// Null for another type.
const stream::Stream* as_feed_stream(const Entry* entry) {
    return entry != nullptr && entry->type() == Type::stream ? stream::stream_of(entry) : nullptr;
}

const stream::Stream* find_feed_stream(const Database& db, const Key& key) {
    return as_feed_stream(db.table().find(key.text, key.hash));
}

// Trimming can leave pending IDs without entries.
bool is_drained_feed(const stream::Stream& feed) {
    return feed.length() == 0 &&
           std::ranges::all_of(feed.groups(), [](const auto& named) { return named.second->pending().empty(); });
}

// False if it has certainly no work. Reads no entry.
bool is_group_behind(const stream::Stream& feed, Bytes name) {
    const stream::Group* const group = feed.group(name);
    return group == nullptr || !group->pending().empty() || group->last_id < feed.last_id;
}

// A group that does not exist yet has read nothing.
bool has_work_for_group(const stream::Stream* feed, Bytes name) {
    if (feed == nullptr) return false;
    const stream::Group* const group = feed->group(name);
    if (group == nullptr) return feed->length() != 0;
    if (!group->pending().empty()) return true;
    return group->last_id < feed->last_id && group->last_id < feed->last_live().value_or(stream::kMinId);
}

}  // namespace

class FeedDirectory::SlotStreams final : private KeyObserver {
  public:
    SlotStreams(Keyspace& keyspace, NamespaceSettings space) : keyspace_(keyspace), space_(std::move(space)) {
        const Database& db = keyspace.db(space_.db);
        std::string name;
        for (unsigned slot = 0; slot < kSlotCount && db.size() != 0; ++slot)
            update(slot, find_feed_stream(db, feed_of_slot(space_, slot, name)));
        // An observer cannot be added while changes of earlier work in this iteration are unreported.
        keyspace.changes.report(ChangeCause::command);
        keyspace.add_observer(*this, {.db = &db, .prefix = space_.slot_feed_prefix()});
    }
    ~SlotStreams() { keyspace_.remove_observer(*this); }
    SlotStreams(const SlotStreams&) = delete;
    SlotStreams& operator=(const SlotStreams&) = delete;

    [[nodiscard]] bool is_feed_of(const NamespaceSettings& space) const {
        return space.db == space_.db && space.feed_key == space_.feed_key && space.feed_groups == space_.feed_groups;
    }
    [[nodiscard]] std::uint64_t length() const { return length_; }

    // Visits each slot that may have work for the group at most once, until `visit` returns false. The group's next walk
    // continues there.
    void walk(Bytes group, absl::FunctionRef<bool(unsigned slot)> visit) {
        // The groups that are not configured share the last position, so that made-up names take no memory.
        const auto index =
            static_cast<std::size_t>(std::ranges::find(space_.feed_groups, group) - space_.feed_groups.begin());
        const bool has_bit = index < std::min(space_.feed_groups.size(), kTrackedGroups);
        unsigned& next_slot = next_slots_[index];
        auto at = backlogs_.lower_bound(next_slot);
        for (std::size_t left = backlogs_.size(); left > 0; --left, ++at) {
            if (at == backlogs_.end()) at = backlogs_.begin();
            if (has_bit && !at->second.is_behind[index]) continue;
            next_slot = at->first + 1;
            if (!visit(at->first)) return;
        }
    }

  private:
    static constexpr std::size_t kTrackedGroups = 64;
    // One stopped group keeps entries in every stream. The bits spare the other groups a lookup of each.
    struct Backlog {
        std::uint64_t length = 0;
        std::bitset<kTrackedGroups> is_behind;  // by index in `feed-group`
    };

    void update(unsigned slot, const stream::Stream* feed) {
        Backlog& known = backlogs_[slot];
        length_ -= std::exchange(known.length, feed == nullptr ? 0 : feed->length());
        length_ += known.length;
        if (feed == nullptr || is_drained_feed(*feed)) {
            backlogs_.erase(slot);
            return;
        }
        for (std::size_t i = 0; i < std::min(space_.feed_groups.size(), kTrackedGroups); ++i)
            known.is_behind[i] = is_group_behind(*feed, space_.feed_groups[i]);
    }
    void after_change(const Database& /*db*/, const Key& key, const Entry* now, ChangeCause /*cause*/) override {
        if (is_feed_key(space_, key.text)) update(slot_of_hash(key.hash), as_feed_stream(now));
    }
    void on_reset(const Database& /*db*/) override {
        backlogs_.clear();
        length_ = 0;
    }

    Keyspace& keyspace_;
    const NamespaceSettings space_;
    absl::btree_map<unsigned, Backlog> backlogs_;  // by slot
    std::uint64_t length_ = 0;                     // of all streams
    std::map<std::size_t, unsigned> next_slots_;   // by index in `feed-group`
};

FeedDirectory::FeedDirectory(const FeedDependencies& deps) : deps_(deps) {}

FeedDirectory::~FeedDirectory() = default;

void FeedDirectory::configure() {
    if (!keys_have_slots()) return;
    auto earlier = std::exchange(by_name_, {});
    for (const NamespaceSettings& space : deps_.settings.namespaces.all) {
        if (!space.has_feed()) continue;
        std::unique_ptr<SlotStreams>& streams = earlier[space.name];
        if (streams == nullptr || !streams->is_feed_of(space))
            streams = std::make_unique<SlotStreams>(deps_.keyspace, space);
        by_name_[space.name] = std::move(streams);
    }
}

std::uint64_t FeedDirectory::length(const NamespaceSettings& space) const {
    if (keys_have_slots()) return by_name_.at(space.name)->length();
    const stream::Stream* const feed = find_feed_stream(deps_.keyspace.db(space.db), Key{Bytes{space.feed_key}});
    return feed == nullptr ? 0 : feed->length();
}

std::vector<std::string> FeedDirectory::list(const NamespaceSettings& space, Bytes group,
                                             absl::FunctionRef<bool(Bytes key)> is_permitted) {
    std::vector<std::string> keys;
    const auto consider = [&](const Key& key) {
        if (has_work_for_group(find_feed_stream(deps_.keyspace.db(space.db), key), group) && is_permitted(key.text))
            keys.emplace_back(key.text);
    };
    if (!keys_have_slots()) {
        consider(Key{Bytes{space.feed_key}});
        return keys;
    }
    const SlotFilter* const hidden = deps_.keyspace.hidden_slots();
    std::string name;
    by_name_.at(space.name)->walk(group, [&](unsigned slot) {
        if (deps_.owns_slot(slot) && (hidden == nullptr || !(*hidden)[slot])) consider(feed_of_slot(space, slot, name));
        return keys.size() < kMaxListed;
    });
    return keys;
}

}  // namespace keel
