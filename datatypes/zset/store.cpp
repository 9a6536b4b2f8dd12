// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/zset/store.h"

#include <array>
#include <utility>

#include "datatypes/zset/collector.h"
#include "protocol/base/number.h"

namespace keel::zset {

void settle(Context& cx, const Key& key, Entry* entry, ZSet&& set, Event event) {
    const bool gone = set.empty();
    write_back(cx, key, entry, std::move(set));
    cx.changed(key.text, event);
    if (!gone) return;
    cx.db().erase(key, entry);
    cx.effects.also_changed(cx.db().index(), key.text, events::kDel);
}

void store_result(Context& cx, const Key& key, ZSet&& set, Event event) {
    Entry* existing = cx.write(key);
    const std::size_t size = set.size();
    if (size != 0) {
        cx.overwrites(key, existing, Type::zset);
        cx.db().put(key, existing, set.release(), kNoDeadline);
        if (existing == nullptr) cx.appeared(key.text);
        cx.changed(key.text, event);
    } else if (existing != nullptr) {
        cx.db().erase(key, existing, cx.keyspace.lazy_overwrite);
        cx.changed(key.text, events::kDel);
    }
    cx.reply().integer(static_cast<std::int64_t>(size));
}

void replicate_result(Context& cx, Bytes key, const Entry* entry) {
    if (!cx.effects.heard()) return;
    constexpr std::size_t kWordsAtOnce = 10'000;
    const int db = cx.db().index();
    cx.effects.replicate_as(db, {"DEL", key});
    std::vector<std::string> words;
    const auto send = [&] {
        if (!words.empty()) cx.effects.replicate_as(db, std::exchange(words, {}));
    };
    if (entry == nullptr) return;
    ZSetView{entry->value()}.each([&](Bytes member, double score) {
        if (words.empty()) words = {"ZADD", std::string{key}};
        words.push_back(double_text(score));
        words.emplace_back(member);
        if (words.size() >= kWordsAtOnce) send();
        return true;
    });
    send();
}

Steps PropagatedResult::write(Collector& result) {
    const std::array<Bytes, 2> deletion{"DEL", key_};
    commands_.add(deletion);
    CommandSeries additions{commands_, "ZADD", key_};
    StepMeter meter;
    for (const Member* const member : result.members()) {
        if (!result.meter().add(member->text().size())) co_return;
        additions.add({double_text(member->score()), member->text()});
        if (meter.add(member->text().size())) co_await kEndOfStep;
    }
    additions.flush();
}

void show_header(Reply& reply, std::size_t members, bool with_scores) {
    reply.array(with_scores && reply.protocol() == 2 ? 2 * members : members);
}

namespace {

// Flattened and separate, so that the position in the output buffer stays in a register.
[[gnu::flatten, gnu::noinline]] void show_members(Reply& reply, const SkipList& list, const Run& run) {
    BulkRun out{reply};
    list.each(run.in_list, run.count, run.backwards, [&out](const Member& member, double) {
        out.bulk(member.text());
        return true;
    });
}

// Scores are not decoded.
void show_members(Reply& reply, const ListpackView& list, const Run& run) {
    BulkRun out{reply};
    packed::Place at = run.in_pack;
    for (std::size_t left = run.count; left > 0; --left) {
        list.get(at).reply_to(out);
        at = run.backwards ? packed::prev(list, at) : packed::next(list, at);
    }
}

}  // namespace

void show(Reply& reply, const ZSetView& set, const Run& run, bool with_scores) {
    show_header(reply, run.count, with_scores);
    if (!with_scores && set.is_big()) return show_members(reply, set.big().order, run);
    if (!with_scores) return show_members(reply, set.pack(), run);
    set.each(run, [&reply](Bytes member, double score) {
        show_member(reply, member, score, true);
        return true;
    });
}

}  // namespace keel::zset
