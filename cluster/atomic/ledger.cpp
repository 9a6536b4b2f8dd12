// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/atomic/ledger.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cluster/message.h"
#include "protocol/base/number.h"

namespace keel::cluster {

namespace {

constexpr std::array<Bytes, 5> kStepNames{"importing", "committed", "granted", "released", "finished"};
constexpr std::array<Bytes, 3> kPeerKindNames{"other", "keel", "voters"};

Bytes take_field(Bytes& text, char separator) {
    const Bytes field = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(text.size(), field.size() + 1));
    return field;
}

}  // namespace

Bytes name_of(PeerKind kind) { return kPeerKindNames.at(static_cast<std::size_t>(kind)); }

std::string ranges_text(const SlotSet& slots, char separator) {
    std::string text;
    slots.each_range([&](unsigned first, unsigned last) {
        if (!text.empty()) text += separator;
        text += fmt::format("{}-{}", first, last);
    });
    return text;
}

std::string MigrationRecord::text() const {
    return fmt::format("{} {} {} {} {}", name, kStepNames.at(static_cast<std::size_t>(step)), peer, name_of(kind),
                       ranges_text(slots, ','));
}

std::optional<MigrationRecord> MigrationRecord::parse(Bytes text) {
    MigrationRecord record;
    record.name = take_field(text, ' ');
    const auto* const step = std::ranges::find(kStepNames, take_field(text, ' '));
    record.peer = take_field(text, ' ');
    const auto* const kind = std::ranges::find(kPeerKindNames, take_field(text, ' '));
    if (!is_node_id(record.name) || step == kStepNames.end() || kind == kPeerKindNames.end()) return std::nullopt;
    if (record.peer != "-" && !is_node_id(record.peer)) return std::nullopt;
    record.step = static_cast<Step>(step - kStepNames.begin());
    record.kind = static_cast<PeerKind>(kind - kPeerKindNames.begin());
    while (!text.empty()) {
        Bytes range = take_field(text, ',');
        const std::int64_t first = parse_integer(take_field(range, '-')).value_or(-1);
        const std::int64_t last = parse_integer(range).value_or(-1);
        if (first < 0 || last < first || last >= kSlotCount) return std::nullopt;
        record.slots.set_range(static_cast<unsigned>(first), static_cast<unsigned>(last));
    }
    return record;
}

void MigrationLedger::apply(const MigrationRecord& record) {
    const auto found = records_.find(record.name);
    if (listener_) listener_(found != records_.end() ? &found->second : nullptr, record);
    if (record.step == MigrationRecord::Step::finished)
        records_.erase(record.name);
    else
        records_[record.name] = record;
    ++version_;
}

void MigrationLedger::clear() {
    records_.clear();
    ++version_;
}

}  // namespace keel::cluster
