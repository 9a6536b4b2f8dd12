// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/set/random_removal.h"

#include <utility>

namespace keel::set {

RandomRemoval::RandomRemoval(Context& cx, Bytes key, const SetView& set, std::size_t count)
    : reply(cx),
      commands(cx, PrecomputedCommands::Unit::transaction),
      meter(cx, ResultMeter::Pace::sliced),
      set_(set),
      count_(count),
      subset_(cx.random, count, set.count()),
      removals_(commands, "SREM", key) {}

RandomRemoval::~RandomRemoval() {
    if (!is_applied_) return;
    for (StoredMember* const member : removed_) StoredMember::release(member);
}

std::uint64_t RandomRemoval::estimated_ns() const {
    constexpr std::uint64_t kRepliedNs = 40;
    constexpr std::uint64_t kRemovedNs = 160;
    return count_ * (takes_all() ? kRepliedNs : kRemovedNs);
}

Steps RandomRemoval::compute() {
    for (std::uint64_t at = 0; !takes_all() && (at = table_.copy_part(set_.table(), at)) != 0;) co_await kEndOfStep;
    TableCursor cursor{set_.table()};
    StepMeter step;
    while (const StoredMember* const member = cursor.next()) {
        const bool takes = subset_.takes_next();
        const std::size_t bytes = takes ? member->text().size() : 0;
        if (takes && !meter.add(bytes)) co_return;
        if (takes) take(*member);
        if (step.add(bytes)) co_await kEndOfStep;
    }
    removals_.flush();
}

void RandomRemoval::take(const StoredMember& member) {
    reply.reply().bulk(member.text());
    if (takes_all()) return;
    removals_.add({member.text()});
    table_.erase_item(&member, hash_bytes(member.text()));
    removed_.push_back(const_cast<StoredMember*>(&member));
    removed_bytes_ += member.allocated_bytes();
}

void RandomRemoval::apply(MemberTable& set) {
    KEEL_CHECK(&set == &set_.members() && table_.size() + count_ == set_.count());
    std::swap(set.table_, table_);
    set.member_bytes_ -= removed_bytes_;
    is_applied_ = true;
}

}  // namespace keel::set
