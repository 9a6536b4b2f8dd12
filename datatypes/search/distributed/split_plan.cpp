// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/distributed/split_plan.h"

#include <algorithm>
#include <set>

namespace keel::search::aggregation {

namespace {

// Finds the columns that operations read, but do not write. It visits them from the last to the first.
struct NeededColumns {
    void operator()(const Load&) {}
    void operator()(const Limit&) {}
    void operator()(const Filter& filter) { columns.insert(filter.column); }
    void operator()(const Rank& rank) { columns.erase(rank.column); }
    void operator()(const Sort& sort) { read(sort.keys); }

    void operator()(const Apply& apply) {
        columns.erase(apply.column);
        columns.insert(apply.operands.begin(), apply.operands.end());
    }

    void operator()(const Fuse& fuse) {
        columns.erase(fuse.column);
        columns.erase(fuse.is_listed);
        for (const Fuse::List& list : fuse.lists) {
            columns.erase(list.score);
            columns.insert({list.operand, list.rank});
        }
    }

    void operator()(const Group& group) {
        columns = {group.operands.begin(), group.operands.end()};
        for (const Reduction& reduction : group.reductions) {
            if (reduction.kind != Reduction::Kind::count && reduction.kind != Reduction::Kind::collect)
                columns.insert(reduction.operand);
            if (group.phase != Group::Phase::merge) read(reduction.order);
            read(reduction.collected);
        }
    }

    void read(const auto& items) {
        for (const auto& item : items) columns.insert(item.column);
    }

    std::set<ColumnId> columns;
};

bool works_on_single_rows(const Operation& operation) {
    return std::holds_alternative<Load>(operation) || std::holds_alternative<Apply>(operation) ||
           std::holds_alternative<Filter>(operation);
}

// Returns the shard's half. Its results get new columns.
Group split_group(Group& group, std::size_t& column_count) {
    Group partial = group;
    partial.phase = Group::Phase::partial;
    for (ColumnId& column : partial.key_columns) column = column_count++;
    group.phase = Group::Phase::merge;
    group.load = {};
    group.operands = partial.key_columns;
    for (std::size_t i = 0; i < group.reductions.size(); ++i) {
        Reduction& reduction = group.reductions[i];
        reduction.operand = partial.reductions[i].column = column_count++;
        if (reduction.kind == Reduction::Kind::count) reduction.kind = Reduction::Kind::sum;
    }
    return partial;
}

// Appends what a shard can do of the operation.
void push_down(Operation& operation, Plan& plan, std::vector<Operation>& shard) {
    if (Sort* const sort = std::get_if<Sort>(&operation)) {
        if (sort->count != kAllRows) shard.emplace_back(*sort);
        if (plan.query.nearest) sort->count = plan.query.nearest->count;  // such a plan begins by sorting by distance
    } else if (const Limit* const limit = std::get_if<Limit>(&operation)) {
        // Without any row, the coordinator's stages would not run, and could not correct the total.
        shard.emplace_back(
            Limit{.count = std::max<std::size_t>(limit->offset + limit->count, 1), .reads_all = limit->reads_all});
    } else if (Group* const group = std::get_if<Group>(&operation)) {
        if (std::ranges::count(group->reductions, Reduction::Kind::collect, &Reduction::kind) == 0)
            shard.emplace_back(split_group(*group, plan.column_count));
    }
}

Load remove_loads(std::vector<Operation>& operations) {
    Load all;
    for (Operation& operation : operations) {
        Group* const group = std::get_if<Group>(&operation);
        if (Load* const load = group != nullptr ? &group->load : std::get_if<Load>(&operation))
            std::ranges::move(std::exchange(load->inputs, {}), std::back_inserter(all.inputs));
    }
    std::erase_if(operations, [](const Operation& operation) { return std::holds_alternative<Load>(operation); });
    return all;
}

struct ShardHalf {
    std::vector<Operation> operations;
    std::set<ColumnId> sent;
};

ShardHalf remove_shard_half(Plan& plan) {
    std::vector<Operation>& rest = plan.operations;
    const auto end = std::ranges::find_if_not(rest, works_on_single_rows);
    std::vector<Operation> shard{std::make_move_iterator(rest.begin()), std::make_move_iterator(end)};
    rest.erase(rest.begin(), end);
    if (!rest.empty()) push_down(rest.front(), plan, shard);
    if (Load later = remove_loads(rest); !later.inputs.empty()) shard.emplace_back(std::move(later));

    NeededColumns needed;
    needed.read(plan.outputs);
    if (plan.document) needed.columns.insert(*plan.document);
    for (auto at = rest.rbegin(); at != rest.rend(); ++at) std::visit(needed, *at);
    return {std::move(shard), std::move(needed.columns)};
}

}  // namespace

Plan plan_for_shard(Plan plan) {
    ShardHalf half = remove_shard_half(plan);
    plan.operations = std::move(half.operations);
    plan.cursor.reset();
    plan.document.reset();
    plan.outputs.clear();
    for (const ColumnId column : half.sent) plan.outputs.push_back({"", column});
    return plan;
}

Plan plan_for_coordinator(Plan plan) {
    const ShardHalf half = remove_shard_half(plan);
    Load load;
    for (const ColumnId column : half.sent)
        load.inputs.push_back(
            {.kind = column == plan.document ? Input::Kind::document : Input::Kind::path, .column = column});
    plan.operations.emplace(plan.operations.begin(), std::move(load));
    return plan;
}

}  // namespace keel::search::aggregation
