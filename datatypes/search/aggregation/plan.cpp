// SPDX-License-Identifier: BSD-3-Clause
//
// Checks the invariants of a Plan.
#include "datatypes/search/aggregation/plan.h"

namespace keel::search::aggregation {
namespace {

// Visits the operations in order.
class ColumnCheck {
  public:
    explicit ColumnCheck(std::size_t column_count) : written_in_(column_count) {}

    [[nodiscard]] bool is_valid() const { return is_valid_; }
    void read(ColumnId column) { require(column < written_in_.size() && written_in_[column] == scope_); }
    void read_each(const auto& items) {
        for (const auto& item : items) read(item.column);
    }

    void operator()(const Limit&) {}
    void operator()(const Filter& filter) { read(filter.column); }
    void operator()(const Sort& sort) { read_each(sort.keys); }
    void operator()(const Rank& rank) { write(rank.column); }

    void operator()(const Load& load) {
        require(load.inputs.empty() || scope_ == kDocumentScope);
        for (const Input& input : load.inputs) write(input.column);
    }

    void operator()(const Apply& apply) {
        for (const ColumnId operand : apply.operands) read(operand);
        write(apply.column);
    }

    void operator()(const Fuse& fuse) {
        for (const Fuse::List& list : fuse.lists) {
            read(list.operand);
            read(list.rank);
            write(list.score);
        }
        write(fuse.column);
        write(fuse.is_listed);
    }

    void operator()(const Group& group) {
        (*this)(group.load);
        for (const ColumnId operand : group.operands) read(operand);
        for (const Reduction& reduction : group.reductions) {
            if (reduction.kind != Reduction::Kind::count && reduction.kind != Reduction::Kind::collect)
                read(reduction.operand);
            read_each(reduction.order);
            read_each(reduction.collected);
        }
        ++scope_;
        for (const ColumnId column : group.key_columns) write(column);
        for (const Reduction& reduction : group.reductions) write(reduction.column);
    }

  private:
    static constexpr std::size_t kDocumentScope = 1;

    void require(bool holds) { is_valid_ = is_valid_ && holds; }
    void write(ColumnId column) {
        require(column < written_in_.size() && written_in_[column] == 0);
        if (is_valid_) written_in_[column] = scope_;
    }

    std::vector<std::size_t> written_in_;  // by column: a scope, or 0
    std::size_t scope_ = kDocumentScope;   // each Group begins the next one
    bool is_valid_ = true;
};

}  // namespace

bool has_valid_columns(const Plan& plan) {
    ColumnCheck check{plan.column_count};
    for (const Operation& operation : plan.operations) std::visit(check, operation);
    check.read_each(plan.outputs);
    if (plan.document) check.read(*plan.document);
    return check.is_valid();
}

}  // namespace keel::search::aggregation
