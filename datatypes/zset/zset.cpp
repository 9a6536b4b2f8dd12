// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/zset/zset.h"

#include <algorithm>
#include <array>
#include <vector>

#include "datatypes/encodings/bulk_insert.h"

namespace keel::zset {

namespace {

// The first pair of a listpack, from `from` on, that lies behind the cut.
packed::Position skip_to(const ScoreCut& cut, const ListpackView& list, packed::Position from) {
    return packed::skip_sorted(list, from, [&](packed::Place at) { return cut.before(packed::score_of(list, at)); });
}
packed::Position skip_to(const TextCut& cut, const ListpackView& list, packed::Position from) {
    packed::Scratch scratch;
    return packed::skip_while(list, from, [&](packed::Place at) { return cut.before(list.get(at).as_text(scratch)); });
}

ScoreCut low_cut(const ScoreRange& range) { return {range.min, range.min_open}; }
ScoreCut high_cut(const ScoreRange& range) { return {range.max, !range.max_open}; }

TextCut cut_at(const TextBound& bound, bool with_equal) {
    const bool inside = bound.kind == TextBound::Kind::at;
    return {inside ? bound.text : Bytes{}, inside && with_equal, bound.kind == TextBound::Kind::behind_all};
}
TextCut low_cut(const TextRange& range) { return cut_at(range.min, range.min.open); }
TextCut high_cut(const TextRange& range) { return cut_at(range.max, !range.max.open); }

// Short limits near the beginning are walked: counting the whole range would be another way down the tree.
constexpr std::int64_t kWalked = 64;
bool is_short(Limit limit) {
    return limit.offset >= 0 && limit.offset <= kWalked && limit.count >= 0 && limit.count <= kWalked;
}

template <typename Cut>
Run walk(const SkipList& list, const Cut& low, const Cut& high, bool backwards, Limit limit) {
    SkipList::Place at = list.seek(backwards ? high : low);
    if (backwards) {
        if (at)
            at.step_back();
        else
            at = list.last();
    }
    const auto inside = [&](const SkipList::Place& place) {
        return backwards ? !low.before(place.score(), place.member()) : high.before(place.score(), place.member());
    };
    const auto step = [backwards](SkipList::Place& place) {
        if (backwards)
            place.step_back();
        else
            place.step();
    };
    for (std::int64_t i = 0; i < limit.offset && at; ++i) step(at);
    Run run{.count = 0, .backwards = backwards, .in_list = at};
    for (std::int64_t i = 0; i < limit.count && at && inside(at); ++i, step(at)) ++run.count;
    return run;
}

}  // namespace

// ---- Big ----

// First the members, by segments of the table, then the leaves.
std::uint64_t Big::compact(std::uint64_t cursor) {
    constexpr std::uint64_t kLeaves = std::uint64_t{1} << 63;  // with the rank of the entry to go on at
    if (cursor < kLeaves && cursor < table.segments()) {
        table.compact(cursor, [this](Member* member) {
            void* const copy = small_heap().copy_if_sparse(member, member->size());
            if (copy == nullptr) return member;
            auto* const fresh = static_cast<Member*>(copy);
            order.replace(member, fresh);
            small_heap().free_moved(member, member->size());
            return fresh;
        });
        if (cursor + 1 < table.segments()) return cursor + 1;
        cursor = kLeaves;
    }
    constexpr int kAtOnce = 16;
    std::size_t rank = cursor < kLeaves ? 0 : cursor - kLeaves;
    for (int i = 0; i < kAtOnce && rank < order.size(); ++i) rank = order.compact_leaf(rank);
    return rank < order.size() ? kLeaves | rank : 0;
}

// Neighbors in the order are often neighbors in memory, too.
Big::~Big() {
    if (order.size() != table.size()) {  // abandoned while it was loaded
        table.drain([](Member* member) { Member::release(member); });
        return;
    }
    order.each(order.first(), order.size(), false, [](const Member& member, double) {
        Member::release(const_cast<Member*>(&member));
        return true;
    });
}

void Big::index(std::span<Member* const> members) {
    BulkInsert<MemberTraits> bulk{table};
    bulk.reserve(members.size());
    for (Member* member : members) bulk.add(member, hash_bytes(member->text()));
    bulk.flush();
}

void Big::erase(Ranks ranks) {
    order.erase_ranks(ranks.from, ranks.count, [this](std::span<Member* const> members) {
        std::array<std::uint64_t, Leaf::kRoom> hashes;
        for (std::size_t i = 0; i < members.size(); ++i) {
            hashes[i] = hash_bytes(members[i]->text());
            if (members.size() > 1) table.prefetch_line(hashes[i]);
        }
        for (std::size_t i = 0; i < members.size(); ++i) {
            table.erase_item(members[i], hashes[i]);
            release(members[i]);
        }
    });
}

void Big::release(Member* member) noexcept {
    const std::size_t bytes = member->allocated_bytes();
    Member::release(member);
    member_bytes -= bytes;
}

void Big::add(Bytes text, double score, std::uint64_t hash) {
    member_bytes += Member::allocated_bytes_for(text);
    Member* member = Member::make(text, score);
    order.insert(score, member);
    table.insert(member, hash);
}

// ---- ZSetView ----

std::optional<double> ZSetView::score(Bytes member) const {
    if (raw_ == nullptr) return std::nullopt;
    if (is_big()) {
        const Member* found = big().table.find(member, hash_bytes(member));
        return found == nullptr ? std::nullopt : std::optional{found->score()};
    }
    const packed::Place at = packed::find(pack(), member);
    return at == nullptr ? std::nullopt : std::optional{packed::score_of(pack(), at)};
}

std::optional<Ranked> ZSetView::rank(Bytes member) const {
    if (raw_ == nullptr) return std::nullopt;
    if (is_big()) {
        const Member* found = big().table.find(member, hash_bytes(member));
        if (found == nullptr) return std::nullopt;
        return Ranked{big().order.rank_of(found), found->score()};
    }
    const ListpackView list = pack();
    std::size_t rank = 0;
    for (packed::Place at = list.first(); at != nullptr; at = packed::next(list, at), ++rank) {
        if (list.get(at) == member) return Ranked{rank, packed::score_of(list, at)};
    }
    return std::nullopt;
}

template <typename Cut>
Ranks ZSetView::ranks_inside(const Cut& low, const Cut& high) const {
    if (is_big()) {
        const std::size_t from = big().order.rank(low);
        return {from, std::max(from, big().order.rank(high)) - from};
    }
    const packed::Position from = skip_to(low, pack(), {pack().first(), 0});
    return {from.rank, skip_to(high, pack(), from).rank - from.rank};
}

template <typename Cut>
Run ZSetView::between(const Cut& low, const Cut& high, bool backwards, Limit limit) const {
    if (is_big() && is_short(limit)) return walk(big().order, low, high, backwards, limit);
    const Ranks all = ranks_inside(low, high);
    const Ranks shown = limited(limit, all.count);
    return by_rank({(backwards ? size() - all.from - all.count : all.from) + shown.from, shown.count}, backwards);
}

Run ZSetView::by_score(const ScoreRange& range, bool backwards, Limit limit) const {
    if (raw_ == nullptr || range.is_empty()) return {};
    return between(low_cut(range), high_cut(range), backwards, limit);
}

Run ZSetView::by_text(const TextRange& range, bool backwards, Limit limit) const {
    if (raw_ == nullptr || range.is_empty()) return {};
    return between(low_cut(range), high_cut(range), backwards, limit);
}

Ranks ZSetView::ranks(const ScoreRange& range) const {
    if (raw_ == nullptr || range.is_empty()) return {};
    return ranks_inside(low_cut(range), high_cut(range));
}

Ranks ZSetView::ranks(const TextRange& range) const {
    if (raw_ == nullptr || range.is_empty()) return {};
    return ranks_inside(low_cut(range), high_cut(range));
}

Pair ZSetView::random(Random& random, packed::Scratch& scratch) const {
    if (is_big()) {
        const Member* member = big().table.random(random);
        return {member->text(), member->score()};
    }
    const ListpackView list = pack();
    const packed::Place at = list.random(random, 2);
    return {list.get(at).as_text(scratch), packed::score_of(list, at)};
}

// ---- ZSet ----

ZSet::ZSet(Limits limits) : limits_(limits) {
    list_.emplace();
    moved();
}

ZSet::ZSet(ZSet&& other) noexcept : ZSetView(other), limits_(other.limits_), list_(std::move(other.list_)) {
    other.raw_ = nullptr;
    other.form_ = Form::packed;
    other.list_.reset();
}

ZSet::Found ZSet::find(Bytes member) const { return find(member, is_big() ? hash_bytes(member) : 0); }

ZSet::Found ZSet::find(Bytes member, std::uint64_t hash) const {
    Found found;
    if (is_big()) {
        found.hash = hash;
        found.member = big().table.find(member, found.hash);
        found.present = found.member != nullptr;
        if (found.present) found.score = found.member->score();
    } else {
        found.place = packed::find(pack(), member);
        found.present = found.place != nullptr;
        if (found.present) found.score = packed::score_of(pack(), found.place);
    }
    return found;
}

// Whether one more member may be added to the packed form.
bool ZSet::fits(std::size_t member_bytes) const {
    return size() < limits_.members && member_bytes <= limits_.member_bytes && list_->takes(member_bytes + 64);
}

void ZSet::grow_big() {
    auto grown = std::make_unique<Big>();
    std::vector<Member*> members;
    members.reserve(size());
    each([&](Bytes text, double score) {
        grown->member_bytes += Member::allocated_bytes_for(text);
        members.push_back(Member::make(text, score));
        return true;
    });
    grown->index(members);
    grown->order.build(members);
    list_.reset();
    raw_ = grown.release();
    form_ = Form::skiplist;
}

void ZSet::add(const Found& absent, Bytes member, double score) {
    if (is_big()) return own().add(member, score, absent.hash);
    if (fits(member.size())) {
        packed::insert(*list_, member, score);
        return moved();
    }
    grow_big();
    own().add(member, score, hash_bytes(member));
}

void ZSet::rescore(const Found& present, Bytes member, double score) {
    if (is_big()) return own().order.rescore(present.member, score);
    packed::rescore(*list_, present.place, member, score);
    moved();
}

bool ZSet::put(Bytes member, double score) {
    const Found found = find(member);
    if (!found.present)
        add(found, member, score);
    else if (found.score != score)
        rescore(found, member, score);
    return !found.present;
}

void ZSet::append(Bytes member, double score) {
    if (!is_big() && fits(member.size())) {
        packed::append(*list_, member, score);
        return moved();
    }
    if (!is_big()) grow_big();
    own().add(member, score, hash_bytes(member));
}

bool ZSet::erase(Bytes member) {
    if (is_big()) {
        Member* found = own().table.erase(member, hash_bytes(member));
        if (found == nullptr) return false;
        own().order.erase(found);
        own().release(found);
        return true;
    }
    const packed::Place at = packed::find(pack(), member);
    if (at == nullptr) return false;
    list_->erase(at, 2);
    moved();
    return true;
}

void ZSet::erase(Ranks ranks) {
    if (ranks.count == 0) return;
    if (is_big() && ranks.count == size()) {  // no member needs to be looked up
        delete static_cast<const Big*>(std::exchange(raw_, new Big));
        return;
    }
    if (is_big()) return own().erase(ranks);
    list_->erase(packed::at_rank(*list_, ranks.from), 2 * ranks.count);
    moved();
}

}  // namespace keel::zset
