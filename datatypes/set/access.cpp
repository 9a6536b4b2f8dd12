// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/set/access.h"

namespace keel::set {

namespace {

std::size_t add_all(Set& set, std::span<const Bytes> members, const Limits& limits) {
    set.expect(members, limits);
    std::size_t added = 0;
    set.view().each_argument(members, [&](const Member& member) { added += set.add(member, limits) ? 1 : 0; });
    return added;
}

// The set is opened for modification only if the member is new.
bool add_one(Context& cx, Entry& entry, const Member& member) {
    if (SetView{entry.value()}.has(member)) return false;
    SetEdit{entry}.set.add_new(member, Limits{cx.settings});
    return true;
}

}  // namespace

Result<SetView> read_set(Context& cx, const Key& key) {
    const Entry* entry = cx.read(key);
    KEEL_TRY(expect_type(entry, Type::set));
    return entry == nullptr ? SetView{} : SetView{entry->value()};
}

std::size_t add_members(Context& cx, const Key& key, Entry* entry, std::span<const Bytes> members) {
    std::size_t added = 0;
    if (entry != nullptr && members.size() == 1) {
        added = add_one(cx, *entry, Member{members[0]}) ? 1 : 0;
    } else if (entry != nullptr) {
        SetEdit edit{*entry};
        added = add_all(edit.set, members, Limits{cx.settings});
    } else {
        Set set;
        added = add_all(set, members, Limits{cx.settings});
        cx.db().put(key, nullptr, set.release(), kNoDeadline);
        cx.appeared(key.text);
    }
    if (added != 0) {
        cx.changed(key.text, events::kSAdd);
        cx.effects.count(added - 1);
    }
    return added;
}

// Flattened, so that the position in the output buffer stays in a register.
[[gnu::flatten]] void reply_members(Reply& reply, const SetView& set) {
    reply.set(set.count());
    BulkRun out{reply};
    set.each([&out](const Member& member) { member.write_to(out); });
}

void tell_removed(Context& cx, const Key& key, Entry& entry, Event event, std::size_t changes) {
    cx.changed(key.text, event);
    cx.effects.count(changes - 1);
    if (SetView{entry.value()}.count() != 0) return;
    cx.db().erase(key, &entry);
    cx.effects.happened(cx.db().index(), key.text, events::kDel);
}

}  // namespace keel::set
