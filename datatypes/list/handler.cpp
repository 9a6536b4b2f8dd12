// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/list/handler.h"

namespace keel::list {

namespace {

void record_removal(Context& cx, const Key& key, Event event, std::size_t taken) {
    cx.effects.also_changed(cx.db().index(), key.text, event);
    cx.effects.count(taken);
}

void erase_emptied(Context& cx, const Key& key, Entry* entry, bool frees_lazily = false) {
    cx.db().erase(key, entry, frees_lazily);
    cx.effects.happened(cx.db().index(), key.text, events::kDel);
}

}  // namespace

Result<End> read_end(Args& args) {
    if (args.accept("LEFT")) return End::head;
    if (args.accept("RIGHT")) return End::tail;
    return errors::kSyntax;
}

Bytes end_word(End end) { return end == End::head ? "LEFT" : "RIGHT"; }

Result<Ends> read_ends(Args& args) {
    KEEL_TRY(const End from, read_end(args));
    KEEL_TRY(const End to, read_end(args));
    return Ends{from, to};
}

std::size_t push_values(Context& cx, const Key& key, Entry* entry, End end, std::span<const Bytes> values) {
    List list = entry != nullptr ? list_of(cx, entry) : List{limits_of(cx), end, values};
    if (entry != nullptr) {
        list.push(end, values);
        entry->set_payload(list.form(), list.payload());
    } else {
        cx.db().put(key, nullptr, list.value(), kNoDeadline);
        cx.appeared(key.text);
    }
    cx.changed(key.text, push_event(end));
    if (values.size() > 1) cx.effects.count(values.size() - 1);
    return list.count();
}

void after_taking(Context& cx, const Key& key, Entry* entry, List& list, Event event, std::size_t taken) {
    list.shrink();
    entry->set_payload(list.form(), list.payload());
    record_removal(cx, key, event, taken);
    if (list.empty()) erase_emptied(cx, key, entry);
}

void erase_popped(Context& cx, const Key& key, Entry* entry, End end, std::size_t count, bool frees_lazily) {
    record_removal(cx, key, pop_event(end), count);
    erase_emptied(cx, key, entry, frees_lazily);
}

void pop_values(Context& cx, const Key& key, Entry* entry, End end, std::size_t count, bool as_array) {
    List list = list_of(cx, entry);
    const std::size_t had = list.count();
    count = std::min(count, had);
    if (as_array) cx.reply().array(count);
    const auto reply_one = [&cx](const ListpackItem& item) { item.reply_to(cx.reply()); };
    if (count == had && list.node_count() == 1) {  // the node is freed with the key
        list.visit_end(end, count, reply_one);
        record_removal(cx, key, pop_event(end), count);
        return erase_emptied(cx, key, entry);
    }
    list.pop(end, count, reply_one);
    after_taking(cx, key, entry, list, pop_event(end), count);
}

}  // namespace keel::list
