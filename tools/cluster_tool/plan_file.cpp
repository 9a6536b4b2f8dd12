// SPDX-License-Identifier: BSD-3-Clause
#include "tools/cluster_tool/plan_file.h"

#include <fmt/core.h>

#include "tools/client/fields.h"

namespace keel::cluster_tool {

namespace {

constexpr Bytes kPlanHeader = "keel-cluster-plan 1";

client::Slots slots_of(const SlotMap& map, const std::string& id) {
    const auto found = map.find(id);
    return found == map.end() ? client::Slots{} : found->second;
}

Status parse_plan_line(Bytes line, SavedPlan& plan, client::Slots& moved) {
    const std::vector<Bytes> words = client::split(line, " \t");
    if (words.size() == 3 && words[0] == "owner")
        return client::parse_ranges(words[2], plan.owners[std::string{words[1]}]);
    if (words.size() != 4 || words[0] != "move") return Error{"expected 'owner ID SLOTS' or 'move ID ID SLOTS'"};
    Move move{std::string{words[1]}, std::string{words[2]}, {}};
    KEEL_TRY(client::parse_ranges(words[3], move.slots));
    if (move.source == move.target) return Error{"the source is also the target"};
    if ((move.slots & ~slots_of(plan.owners, move.source)).any()) return Error{"the source is not the slots' owner"};
    if ((move.slots & moved).any()) return Error{"a slot moves twice"};
    moved |= move.slots;
    plan.moves.push_back(std::move(move));
    return {};
}

}  // namespace

std::string plan_file_text(const SavedPlan& plan) {
    std::string text = fmt::format("{}\n", kPlanHeader);
    for (const auto& [id, slots] : plan.owners) {
        if (slots.any()) text += fmt::format("owner {} {}\n", id, client::ranges_text(slots));
    }
    for (const Move& move : plan.moves)
        text += fmt::format("move {} {} {}\n", move.source, move.target, client::ranges_text(move.slots));
    return text;
}

Result<SavedPlan> parse_plan_file(Bytes text) {
    const std::vector<Bytes> lines = client::split(text, "\r\n");
    if (lines.empty() || lines[0] != kPlanHeader) return Error{"it was not written by 'keel-cluster plan --save'"};
    if (!text.ends_with('\n')) return Error{"its last line is truncated"};
    SavedPlan plan;
    client::Slots moved;
    for (std::size_t i = 1; i < lines.size(); ++i) {
        if (const Status parsed = parse_plan_line(lines[i], plan, moved); !parsed)
            return Error{fmt::format("line {}: {}", i + 1, parsed.error().text())};
    }
    return plan;
}

Result<std::vector<Move>> remaining_moves(const SavedPlan& plan, const SlotMap& current) {
    const auto stale = [](Bytes reason) {
        return Error{fmt::format("the plan is stale: {}. Make a new plan", reason)};
    };
    std::vector<Move> remaining;
    client::Slots done;
    for (const Move& move : plan.moves) {
        const client::Slots arrived = move.slots & slots_of(current, move.target);
        done |= arrived;
        if (arrived == move.slots) continue;
        if (!current.contains(move.target)) return stale(fmt::format("node {} is not a primary", move.target));
        remaining.push_back({move.source, move.target, move.slots & ~arrived});
    }
    for (const auto& [id, slots] : plan.owners) {
        const client::Slots lost = slots & ~done & ~slots_of(current, id);
        if (lost.any())
            return stale(fmt::format("node {} no longer owns slots {}", id, client::short_ranges_text(lost)));
    }
    return remaining;
}

}  // namespace keel::cluster_tool
