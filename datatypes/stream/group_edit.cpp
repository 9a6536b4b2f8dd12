// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/stream/group_edit.h"

#include <algorithm>

#include "protocol/base/check.h"

namespace keel::stream {

std::uint64_t GroupEdit::min_changes(const Stream& stream) {
    constexpr std::uint64_t kMinChanges = 8192;
    constexpr std::uint64_t kMaxCopiedPerChanged = 64;
    if (stream.group_bytes() > PoolRoom::free_bytes() / 4) return UINT64_MAX;
    return std::max<std::uint64_t>(kMinChanges, stream.pending_count() / kMaxCopiedPerChanged);
}

GroupEdit::GroupEdit(const Context& cx, std::uint64_t entries)
    : words_(cx.args.words().begin(), cx.args.words().end()),
      views_(words_.begin(), words_.end()),
      is_replayed_(cx.args.logged()),
      entries_(entries),
      reply_(cx),
      commands_(cx, PrecomputedCommands::Unit::independent),
      out_(cx, reply_.reply(), commands_) {}

std::uint64_t GroupEdit::estimated_ns() const {
    constexpr std::uint64_t kEntryNs = 250;
    return kEntryNs * entries_;
}

void GroupEdit::add_stream(const Stream& stream, Stream::Omitted omitted) {
    if (std::ranges::count(copies_, &stream, &Copy::stream) == 0) copies_.push_back({&stream, omitted, nullptr});
}

Steps GroupEdit::compute() {
    for (Copy& copy : copies_) KEEL_AWAIT(copy_groups(copy));
    KEEL_AWAIT(edit(out_));
    out_.flush();
}

// A later command would have to build a missing index at once.
Steps GroupEdit::copy_groups(Copy& copy) {
    KEEL_AWAIT(copy.stream->copy_groups(copy.groups, copy.omitted));
    for (const auto& named : copy.groups->by_name) {
        if (copy.stream->group(named.first)->time_index() != nullptr) KEEL_AWAIT(named.second->index_by_time());
    }
}

Group& GroupEdit::copy_of(const Stream& stream, Bytes group) const {
    const auto copy = std::ranges::find(copies_, &stream, &Copy::stream);
    KEEL_CHECK(copy != copies_.end());
    return *copy->groups->by_name.find(group)->second;
}

void GroupEdit::apply(Stream& stream) {
    const auto copy = std::ranges::find(copies_, &stream, &Copy::stream);
    KEEL_CHECK(copy != copies_.end());
    if (std::exchange(copy->is_applied, true)) return;
    garbage_bytes_ += stream.group_bytes();
    stream.exchange_groups(copy->groups);
}

void GroupEdit::send(Context& cx) {
    reply_.send(cx.reply());
    commands_.send(cx);
    cx.effects.count(out_.changes());
}

}  // namespace keel::stream
