// SPDX-License-Identifier: BSD-3-Clause
//
// Reducer: the state of one REDUCE clause for all groups.
#pragma once

#include <cmath>

#include "datatypes/search/aggregation/stage.h"

namespace keel::search::aggregation {

// A row of the current batch, and a group that it belongs to.
struct Member {
    std::uint32_t row;
    std::uint32_t group;
};

using Members = std::span<const Member>;

inline constexpr ErrorText kInvalidState{"ERR A shard sent an invalid state of a reducer"};

class Reducer {
  public:
    Reducer(const Reduction& reduction, Workspace& work) : reduction_(reduction), work_(work) {}
    virtual ~Reducer() = default;

    // Groups are numbered from 0.
    virtual void add_group() = 0;
    virtual Steps add(Members members) = 0;
    // The same for raw columns, with the group of each row. Only if accepts_raw().
    virtual void add_raw(std::span<const std::uint32_t>, const RawColumns&) {}
    [[nodiscard]] virtual bool accepts_raw() const { return false; }
    // Once for each group, after all rows. `result` is null before.
    virtual Steps finish(std::uint32_t group, Value& result) = 0;

    // For Group::Phase, in place of finish() and add(). Many results can serve as their own states.
    virtual Steps save(std::uint32_t group, Value& state) { return finish(group, state); }
    virtual Steps merge(Members members) { return add(members); }

  protected:
    // The items of a state, which comes from another node. With too few, there are none, and the aggregation fails.
    std::span<const Value> state_of(Member member, std::size_t min_count) {
        const Value& state = cell(reduction_.operand, member);
        if (state.is_list() && state.items().size() >= min_count) return state.items();
        work_.status = kInvalidState;
        return {};
    }

    [[nodiscard]] const Value& cell(ColumnId column, Member member) const {
        return work_.batch.columns[column][member.row];
    }

    // Calls visit(group, value) for the operands that exist. A list stands for its items.
    template <typename Visit>
    Steps visit_operands(Members members, Visit visit) {
        const Value* operands = work_.batch.columns[reduction_.operand].data();
        for (std::size_t at = 0; at < members.size(); ++at) {
            const Value& operand = operands[members[at].row];
            if (operand.is_list()) return visit_in_steps(members.subspan(at), visit);
            if (operand.exists()) visit(members[at].group, operand);
        }
        return {};
    }

    // The same for those that are numbers, or spell one.
    template <typename Visit>
    Steps visit_numbers(Members members, Visit visit) {
        return visit_operands(members, [visit](std::uint32_t group, const Value& value) {
            if (value.is_number())
                visit(group, value.number());
            else if (const auto number = value.to_number())
                visit(group, *number);
        });
    }

    template <typename Visit>
    void visit_raw(std::span<const std::uint32_t> groups, const RawColumns& raw, Visit visit) {
        const double* cells = raw.operands.at(reduction_.operand).cells.data();
        for (std::size_t row = 0; row < groups.size(); ++row) {
            if (!std::isnan(cells[row])) visit(groups[row], cells[row]);
        }
    }

    const Reduction& reduction_;
    Workspace& work_;

  private:
    template <typename Visit>
    Steps visit_in_steps(Members members, Visit visit) {
        for (const Member member : members) {
            const Value& operand = cell(reduction_.operand, member);
            const std::span<const Value> items = operand.is_list() ? operand.items() : std::span{&operand, 1};
            for (const Value& item : items) {
                if (item.exists()) visit(member.group, item);
                if (work_.meter.add(item.bytes())) co_await kEndOfStep;
            }
        }
    }
};

std::unique_ptr<Reducer> make_reducer(const Reduction& reduction, Workspace& work);
// The part of make_reducer() for reducers that keep many values for each group.
std::unique_ptr<Reducer> make_collecting_reducer(const Reduction& reduction, Workspace& work);

}  // namespace keel::search::aggregation
