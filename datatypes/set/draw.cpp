// SPDX-License-Identifier: BSD-3-Clause
//
// Sets: members drawn by chance, and taken or not.
//
//     SPOP SRANDMEMBER
//
// Every member, and every choice of so many members, is as likely as any other. Log and replicas are told which
// members went: they see SREM, or DEL when all went at once.
#include <algorithm>
#include <limits>
#include <string>
#include <vector>

#include "datatypes/command/request_budget.h"
#include "datatypes/command/result_meter.h"
#include "datatypes/set/access.h"
#include "datatypes/set/families.h"
#include "datatypes/set/random_removal.h"
#include "protocol/base/number.h"

namespace keel::set {

namespace {

constexpr ErrorText kCountBelowLeast{
    "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"};

// ---- SPOP ----

Status pop_one(Context& cx, const Key& key, Entry* entry) {
    if (entry == nullptr) {
        cx.reply().null();
        return {};
    }
    SetEdit{*entry}.set.pop(cx.random, [&](const Member& member) {
        cx.effects.replicate_as(cx.db().index(), {"SREM", key.text, member.text()});
        member.write_to(cx.reply());
    });
    tell_removed(cx, key, *entry, events::kSPop, 1);
    return {};
}

void erase_popped(Context& cx, const Key& key, Entry* entry, bool frees_lazily) {
    const std::size_t count = SetView{entry->value()}.count();
    cx.effects.replicate_as(cx.db().index(), {"DEL", key.text});
    cx.changed(key.text, events::kSPop);
    cx.effects.count(count - 1);
    cx.db().erase(key, entry, frees_lazily);
    cx.effects.happened(cx.db().index(), key.text, events::kDel);
}

void pop_all(Context& cx, const Key& key, Entry* entry) {
    reply_members(cx.reply(), SetView{entry->value()});
    erase_popped(cx, key, entry, false);
}

std::unique_ptr<Precomputation> plan_spop(Context& cx, PrecomputationInputs& inputs) {
    const Key key = cx.next_key();
    const Entry* const entry = inputs.read(key);
    const auto wanted = cx.args.next<std::int64_t>();
    if (!cx.args.done() || wanted <= 0 || entry == nullptr || entry->type() != Type::set) return nullptr;
    const SetView set{entry->value()};
    const std::size_t count = std::min(static_cast<std::size_t>(wanted), set.count());
    if (set.form() != Form::table || !RandomSubset::is_worthwhile(count, set.count())) return nullptr;
    return std::make_unique<RandomRemoval>(cx, key.text, set, count);
}

Status pop_precomputed(Context& cx, const Key& key, Entry* entry, std::size_t wanted, RandomRemoval& removal) {
    KEEL_TRY(removal.meter.status());
    const std::size_t total = SetView{entry->value()}.count();
    cx.reply().set(std::min(wanted, total));
    removal.reply.send(cx.reply());
    if (wanted >= total) {
        erase_popped(cx, key, entry, true);
        return {};
    }
    removal.apply(*static_cast<MemberTable*>(entry->payload()));
    removal.commands.send(cx);
    tell_removed(cx, key, *entry, events::kSPop, wanted);
    return {};
}

// `count` is less than the members there are.
void pop_some(Context& cx, const Key& key, Entry& entry, std::size_t count) {
    constexpr std::size_t kMostWords = 1024;  // of one SREM
    const std::vector<std::string> head{"SREM", std::string{key.text}};
    std::vector<std::string> words = head;
    const auto send = [&] {
        cx.effects.replicate_as(cx.db().index(), std::move(words));
        words = head;
    };
    cx.reply().set(count);
    {
        SetEdit edit{entry};
        for (std::size_t i = 0; i < count; ++i) {
            edit.set.pop(cx.random, [&](const Member& member) {
                member.write_to(cx.reply());
                if (cx.effects.heard()) words.emplace_back(member.text());
            });
            if (words.size() == kMostWords) send();
        }
    }
    if (words.size() > head.size()) send();
    tell_removed(cx, key, entry, events::kSPop, count);
}

// SPOP key [count]
Status spop(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() > 1) return errors::kSyntax;
    const bool one = !cx.args.more();
    const auto count = one ? 1 : parse_integer(cx.args.next<Bytes>()).value_or(-1);
    if (count < 0) return errors::kMustBePositive;
    const auto removal = count >= kMinLongCount ? take_precomputed<RandomRemoval>(cx) : nullptr;
    Entry* entry = cx.write(key);
    KEEL_TRY(expect_type(entry, Type::set));
    if (one) return pop_one(cx, key, entry);
    if (removal && removal->commands.is_complete(cx))
        return pop_precomputed(cx, key, entry, static_cast<std::size_t>(count), *removal);
    if (entry != nullptr) {
        KEEL_TRY(check_pop(cx, *entry, count, PopOrder::random));
    }

    const auto wanted = static_cast<std::size_t>(count);
    if (entry == nullptr || wanted == 0)
        cx.reply().set(0);
    else if (wanted >= SetView{entry->value()}.count())
        pop_all(cx, key, entry);
    else
        pop_some(cx, key, *entry, wanted);
    return {};
}

// ---- SRANDMEMBER ----

Status draw_in_slices(Context& cx, const Entry& entry, std::size_t count) {
    const SetView set{entry.value()};
    return cx.slicer->reply(cx, ReplyKind::array, &entry, [&](SlicedOutput& out) {
        out.length = count;
        return each_in_steps(set, [&out, subset = RandomSubset{cx.random, count, set.count()}](Bytes member) mutable {
            if (subset.takes_next()) out.reply.bulk(member);
        });
    });
}

// SRANDMEMBER key [count]. A negative count: so many, and a member may come again.
Status srandmember(Context& cx) {
    const Key key = cx.next_key();
    if (cx.args.left() > 1) return errors::kSyntax;
    if (!cx.args.more()) {
        KEEL_TRY(const SetView set, read_set(cx, key));
        if (set.count() == 0)
            cx.reply().null();
        else
            set.draw(cx.random, [&cx](const Member& member) { member.write_to(cx.reply()); });
        return {};
    }
    const auto count = cx.args.next<std::int64_t>();
    KEEL_TRY(cx.args.done());
    if (count == std::numeric_limits<std::int64_t>::min()) return kCountBelowLeast;
    const Entry* entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::set));
    const SetView set = entry == nullptr ? SetView{} : SetView{entry->value()};
    if (set.count() == 0) {
        cx.reply().empty_array();
    } else if (count >= 0) {
        const std::size_t wanted = std::min(static_cast<std::size_t>(count), set.count());
        if (set.form() == Form::table && is_long_draw(cx, *entry, wanted, set.count()))
            return draw_in_slices(cx, *entry, wanted);
        cx.reply().array(wanted);
        set.draw_different(cx.random, wanted, [&cx](const Member& member) { member.write_to(cx.reply()); });
    } else {
        const auto wanted = static_cast<std::size_t>(-count);
        BoundedReply bounded{cx, RequestBudget{cx}};
        KEEL_TRY(bounded.expect_bulks(wanted));
        bounded.reply().array(wanted);
        for (std::size_t i = 0; i < wanted && bounded.fits(); ++i)
            set.draw(cx.random, [&](const Member& member) { member.write_to(bounded.reply()); });
        return bounded.send();
    }
    return {};
}

// ---- Rows ----

constexpr CommandSpec kDrawRows[] = {
    {.name = "spop",
     .run = spop,
     .arity = at_least(2),
     .flags = Flag::write | Flag::fast,
     .categories = Category::set,
     .keys = one_key(Use::rw | Use::access | Use::erase),
     .precompute = plan_spop,
     .may_be_long = ends_with_long_count,
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N) where N is the number of members returned",
     .summary = "Removes and returns random members of a set. Deletes the key if no member remains.",
     .syntax = "key [count:integer]",
     .tips = kVarying},
    {.name = "srandmember",
     .run = srandmember,
     .arity = at_least(2),
     .flags = Flag::readonly,
     .categories = Category::set,
     .keys = one_key(Use::read),
     .group = Group::set,
     .since = "1.0.0",
     .complexity = "O(N) where N is the number of members returned, or of all members if a third of them is requested",
     .summary = "Returns one or more random members of a set.",
     .syntax = "key [count:integer]",
     .tips = kVarying},
};

}  // namespace

const std::span<const CommandSpec> kDrawCommands{kDrawRows};

}  // namespace keel::set
