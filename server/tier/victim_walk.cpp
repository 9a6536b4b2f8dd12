// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/victim_walk.h"

#include <algorithm>

#include "datatypes/keyspace/database_namespaces.h"
#include "datatypes/keyspace/feed_keys.h"
#include "protocol/base/check.h"

namespace keel::tier {

namespace {
constexpr std::size_t kScoresPerThreshold = 128;
constexpr unsigned kTieBits = 16;
// After that many passes that cooled nothing, the next one takes whatever it can.
constexpr unsigned kPatientPasses = 3;
}  // namespace

void VictimWalk::step(double share, absl::FunctionRef<bool()> wants_more) {
    if (!collect_candidates()) return end_pass(share);
    for (const auto [entry, bytes] : candidates_) {
        const std::uint64_t score = score_of(*entry);
        const bool is_victim = score >= threshold_ || share >= 1 || fruitless_passes_ >= kPatientPasses;
        if (is_victim && !is_exhausted_ && wants_more()) {
            if (!cooler_.cool(shared_.keyspace.db(db_), *entry)) continue;
            fruitless_passes_ = 0;
        }
        found_bytes_ += bytes;
        scores_.push_back(score);
        if (scores_.size() == kScoresPerThreshold) update_threshold(share);
    }
    if (has_found_enough()) is_exhausted_ = false;
}

std::int64_t VictimWalk::cool_namespace(const Namespace& space, NamespacePass& pass, std::int64_t wanted_bytes,
                                        bool has_pending) {
    Database& db = shared_.keyspace.db(space.settings().db);
    if (pass.segment == 0) pass.uses_candidates = !space.is_pending() && space.candidates().size() == space.keys();
    const KeyTable& table = pass.uses_candidates ? space.candidates() : db.table();
    pass.segment = table.empty() ? KeyTable::kNoSegment : table.segment_from(pass.segment);
    if (pass.segment == KeyTable::kNoSegment) return 0;
    candidates_.clear();
    table.each_of(pass.segment++, [&](Entry* entry) {
        if (cold::is_on_disk(entry) || &db.namespaces()->of(entry->key()) != &space) return;
        if (has_pending && entry->is_cold() && cold::View{entry->payload()}.is_shared())
            pass.found_bytes += cold::View{entry->payload()}.stored_bytes();
        collect(db, entry);
    });
    std::ranges::sort(candidates_, std::greater{},
                      [&](const Candidate& one) { return space.ages().idle_seconds(*one.entry); });
    // It is choosy only while no writer waits.
    std::size_t victims = space.is_over_limit() ? candidates_.size() : (candidates_.size() + 3) / 4;
    std::int64_t cooled_bytes = 0;
    for (const auto [entry, bytes] : candidates_) {
        if (victims != 0 && cooled_bytes < wanted_bytes) {
            if (!cooler_.cool(db, *entry)) continue;
            --victims;
            cooled_bytes += static_cast<std::int64_t>(bytes);
        }
        pass.found_bytes += bytes;
    }
    return cooled_bytes;
}

// False at the end of a pass.
bool VictimWalk::collect_candidates() {
    candidates_.clear();
    for (; db_ < shared_.keyspace.count(); ++db_, segment_ = 0) {
        const KeyTable& table = shared_.keyspace.db(db_).table();
        segment_ = table.empty() ? KeyTable::kNoSegment : table.segment_from(segment_);
        if (segment_ == KeyTable::kNoSegment) continue;
        table.each_of(segment_++, [this, &db = shared_.keyspace.db(db_)](Entry* entry) { collect(db, entry); });
        return true;
    }
    return false;
}

void VictimWalk::collect(const Database& db, Entry* entry) {
    if (cold::is_on_disk(entry) || !shared_.keyspace.may_cool(db, *entry) || is_feed_value(db, *entry)) return;
    if (const std::size_t bytes = cooler_.coolable_bytes(*entry)) candidates_.push_back({entry, bytes});
}

void VictimWalk::end_pass(double share) {
    if (!scores_.empty()) update_threshold(share);
    is_exhausted_ = std::exchange(is_whole_pass_, true) && !has_found_enough();
    fruitless_passes_ = is_exhausted_ ? 0 : fruitless_passes_ + 1;
    found_bytes_ = 0;
    db_ = 0;
    ++passes_;
}

void VictimWalk::restart() {
    is_exhausted_ = false;
    is_whole_pass_ = db_ == 0 && segment_ == 0;
}

// With less, the search would take most of a writer's time, and the few values would be cooled even if they are in use.
bool VictimWalk::has_found_enough() const { return found_bytes_ > shared_.settings.memory.max_bytes / 128; }

// The higher, the colder.
std::uint64_t VictimWalk::score_of(const Entry& entry) const {
    const Ages& ages = shared_.keyspace.ages;
    std::uint64_t score = 0;
    if (shared_.keyspace.namespaces() != nullptr)  // the scores of their policies are not comparable
        score = shared_.keyspace.ages_of(db_, entry.key()).idle_seconds(entry);
    else if (ages.tracks_reuse())
        score = ages.reuse.score(ages.reuse_stamp(entry));
    else
        score = ages.lfu() ? 255U - ages.frequency(entry) : ages.idle_seconds(entry);
    return score << kTieBits | shared_.random.next() >> (64 - kTieBits);
}

void VictimWalk::update_threshold(double share) {
    KEEL_CHECK(!scores_.empty());
    const auto taken = static_cast<std::ptrdiff_t>(share * static_cast<double>(scores_.size() - 1));
    std::nth_element(scores_.begin(), scores_.begin() + taken, scores_.end(), std::greater{});
    threshold_ = scores_.begin()[taken];
    scores_.clear();
}

}  // namespace keel::tier
