// SPDX-License-Identifier: BSD-3-Clause
#include "server/namespaces/feed_growth.h"

#include <absl/container/btree_set.h>

#include <algorithm>
#include <string>

#include "conf/settings/encodings.h"
#include "datatypes/hash/hash.h"
#include "datatypes/hash/shape_table.h"
#include "datatypes/keyspace/feed_keys.h"
#include "datatypes/keyspace/keyspace.h"
#include "datatypes/keyspace/namespaces.h"
#include "datatypes/stream/lookup.h"
#include "protocol/base/number.h"

namespace keel {

namespace {

constexpr std::uint64_t kFeedMarginBytes = std::uint64_t{1} << 20;

// GETEX or HGETEX without an option. That of HGETEX can also follow the fields.
bool only_reads(const Call& call) {
    const Bytes name = call.command->name();
    if (name == "getex") return call.words.size() == 2;
    return name == "hgetex" && equal_nocase(call.words[2], "fields") &&
           parse_integer(call.words[3]) == std::ssize(call.words) - 4;
}

// For a key that the command writes.
FeedGrowth growth_of_write(const Call& call, Use use) {
    // Deliveries and acknowledgements are no events.
    static constexpr Bytes kConsumers[] = {"xreadgroup", "xack", "xnack", "xclaim", "xautoclaim"};
    static constexpr Bytes kKeyRemovals[] = {"getdel", "delex", "migrate", "rename", "renamenx"};
    // Their key specs say `update`.
    static constexpr Bytes kOtherRemovals[] = {"xackdel",     "json.del",     "json.forget",  "json.clear",
                                               "json.arrpop", "json.arrtrim", "ts.deleterule"};
    const Bytes name = call.command->name();
    const bool only_erases = has(use, Use::erase) && !has(use, Use::insert | Use::update);
    if (only_erases && (has(use, Use::rm) || std::ranges::count(kKeyRemovals, name) != 0)) return FeedGrowth::deletion;
    if (only_reads(call) || std::ranges::count(kConsumers, name) != 0) return FeedGrowth::none;
    return only_erases || std::ranges::count(kOtherRemovals, name) != 0 ? FeedGrowth::removal : FeedGrowth::update;
}

}  // namespace

FeedGrowth feed_growth(const Keyspace& keyspace, const Footprint::Step& step, const KeyPosition& key) {
    // A script with flags has `denyoom`, has declared `allow-oom`, or does not write.
    const bool is_script = has(step.flags, Flag::runs_script);
    if (!has(step.flags, is_script ? Flag::may_replicate : Flag::write) || has(key.use, Use::ro | Use::not_key))
        return FeedGrowth::none;
    const Database& db = keyspace.db(step.written_db(key));
    const Bytes name = step.call->words[key.index];
    const NamespaceSettings* const space = namespace_with_feed(db, name);
    if (space == nullptr || is_feed_key(*space, name)) return FeedGrowth::none;
    const FeedGrowth growth = is_script ? FeedGrowth::removal : growth_of_write(*step.call, key.use);
    return growth == FeedGrowth::removal && !has_feed_backlog(db, name) ? FeedGrowth::deletion : growth;
}

FeedGrowth feed_growth(const Keyspace& keyspace, Footprint& footprint) {
    FeedGrowth highest = FeedGrowth::none;
    if (!has(footprint.flags(), Flag::write | Flag::may_replicate)) return highest;
    for (const Footprint::Step& step : footprint.steps()) {
        if (!step.has_valid_keys) continue;
        for (const KeyPosition& key : step.keys) highest = std::max(highest, feed_growth(keyspace, step, key));
    }
    return highest;
}

bool is_far_over_limit(const Namespace& space) {
    const std::uint64_t max_bytes = space.settings().max_bytes;
    return space.is_over_limit() && space.bytes() - max_bytes > std::max(max_bytes / 16, kFeedMarginBytes);
}

bool has_feed_backlog(const Database& db, Bytes key) {
    const NamespaceSettings* const space = namespace_with_feed(db, key);
    if (space == nullptr) return false;
    std::string scratch;
    const Key feed = feed_of_key(*space, key, scratch);
    const Entry* const entry = db.table().find(feed.text, feed.hash);
    if (entry == nullptr || entry->type() != Type::stream || stream::stream_of(entry)->length() == 0) return false;
    // A cluster has 16,384 streams, so a margin for each would be no bound.
    return keys_have_slots() || estimated_bytes(entry->value()) > kFeedMarginBytes;
}

bool may_unshape(const Keyspace& keyspace, const Footprint::Step& step) {
    if (!step.has_valid_keys || !has(step.flags, Flag::write) || has(step.flags, Flag::denyoom)) return false;
    const Call& call = *step.call;
    if (call.command->spec().group != Group::hash || call.command->name() == "hpersist" || only_reads(call))
        return false;
    const Entry* const entry = keyspace.db(step.db).table().find(call.words[1], hash_key(call.words[1]));
    return entry != nullptr && entry->type() == Type::hash && hash::is_shaped(hash::HashView{entry->value()}.form());
}

bool may_unshape(const Keyspace& keyspace, Footprint& footprint) {
    if (hash::shape_table.size() == 0 || !has(footprint.flags(), Flag::write)) return false;
    return std::ranges::any_of(footprint.steps(), [&](const auto& step) { return may_unshape(keyspace, step); });
}

std::uint64_t bytes_to_unshape(const Keyspace& keyspace, Footprint& footprint) {
    constexpr std::size_t kBytesPerField = 8;
    if (!may_unshape(keyspace, footprint)) return 0;
    absl::btree_set<const Entry*> counted;
    std::uint64_t bytes = 0;
    for (const Footprint::Step& step : footprint.steps()) {
        if (!may_unshape(keyspace, step)) continue;
        const Bytes key = step.call->words[1];
        const Entry* const entry = keyspace.db(step.db).table().find(key, hash_key(key));
        if (!counted.insert(entry).second) continue;
        const hash::Shape& shape = hash::shape_of(hash::HashView{entry->value()}.list());
        bytes += shape.encoded_names().size() + kBytesPerField * shape.size();
    }
    return bytes;
}

bool may_add_data(Footprint& footprint, const SettingsView& settings) {
    // They add consumers or pending entries.
    static constexpr Bytes kClaims[] = {"xreadgroup", "xclaim", "xautoclaim", "xnack"};
    for (const Footprint::Step& step : footprint.steps()) {
        if (!step.has_valid_keys || !has(step.flags, Flag::write)) continue;
        const Bytes name = step.call->command->name();
        if (std::ranges::count(kClaims, name) != 0) return true;
        // A pop decompresses the node that becomes an end of the list.
        if (settings.encodings.list_compress_depth > 0 && step.call->command->spec().group == Group::list) return true;
        // A hash whose remaining names have no shape must store them itself.
        if ((name == "hdel" || name == "hgetdel") && hash::shape_table.size() != 0) return true;
        for (const KeyPosition& key : step.keys) {
            if (!has(key.use, Use::ro | Use::not_key) && growth_of_write(*step.call, key.use) == FeedGrowth::update)
                return true;
        }
    }
    return false;
}

}  // namespace keel
