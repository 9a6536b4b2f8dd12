// SPDX-License-Identifier: BSD-3-Clause
//
// GROUPBY. Groups are numbered, and returned, in the order of their first rows. The stage first finds the groups of a
// whole batch, and then each reducer makes one pass over its column.
//
// A row whose keys are lists belongs to one group for each combination of their items.
//
// Statistics by one tag, or of all rows, have a fast path on RawColumns. A batch with a new tag takes the general path,
// which reveals the group of its code.
#include <algorithm>

#include "datatypes/search/aggregation/reducer.h"

namespace keel::search::aggregation {
namespace {

constexpr std::size_t kRawCellCost = 4;

class GroupStage final : public Stage {
  public:
    GroupStage(const Group& group, Stage& input, Workspace& work) : group_(group), input_(input), work_(work) {
        for (const Reduction& reduction : group.reductions) reducers_.push_back(make_reducer(reduction, work));
        may_use_raw_ = choose_raw_columns();
    }

    [[nodiscard]] bool has_ended() const override { return input_.has_ended() && next_ == index_.size(); }

    Steps pull(std::size_t max_rows) override {
        while (!input_.has_ended()) {
            KEEL_AWAIT(input_.pull(kAllRows));
            const std::span<const MatchId> matches = work_.batch.matches;
            const bool has_codes = may_use_raw_ && !matches.empty() && work_.source.load_raw(matches, raw_);
            if (!has_codes || !add_raw_batch()) KEEL_AWAIT(add_batch(has_codes));
            if (work_.meter.add(kRawCellCost * work_.batch.size * (1 + reducers_.size()))) co_await kEndOfStep;
        }
        if (next_ == 0) work_.total = index_.size();
        work_.batch.size = work_.start_batch(std::min<std::size_t>(max_rows, index_.size() - next_));
        for (std::size_t row = 0; row < work_.batch.size; ++row) KEEL_AWAIT(emit(next_++));
    }

  private:
    [[nodiscard]] std::size_t key_count() const { return group_.operands.size(); }
    [[nodiscard]] const Column& operand(std::size_t key) const { return work_.batch.columns[group_.operands[key]]; }

    // key_at(i) returns each key.
    template <typename KeyAt>
    std::uint32_t find_or_add(KeyAt key_at) {
        const std::size_t count = key_count();
        std::uint64_t hash = 0;
        for (std::size_t key = 0; key < count; ++key) hash = expression::extend_hash(hash, key_at(key).hash());
        const std::uint32_t found = index_.find(hash, [&](std::uint32_t group) {
            for (std::size_t key = 0; key < count; ++key) {
                if (keys_[group * count + key] != key_at(key)) return false;
            }
            return true;
        });
        return found != kNoPosition ? found : add_group(hash, key_at);
    }

    template <typename KeyAt>
    [[gnu::noinline]] std::uint32_t add_group(std::uint64_t hash, KeyAt key_at) {
        for (std::size_t key = 0; key < key_count(); ++key)
            keys_.push_back(key_at(key).exists() ? key_at(key) : Value::null());
        for (const auto& reducer : reducers_) reducer->add_group();
        return index_.insert(hash);
    }

    // Assigns the rows before the first list.
    void assign_scalar_rows() {
        for (std::uint32_t row = 0; row < work_.batch.size; ++row) {
            const auto key_at = [this, row](std::size_t key) -> const Value& { return operand(key)[row]; };
            for (std::size_t key = 0; key < key_count(); ++key) {
                if (key_at(key).is_list()) return;
            }
            members_.emplace_back() = {row, find_or_add(key_at)};
        }
    }

    // Returns false if the fast path cannot be used.
    bool choose_raw_columns() {
        const auto find_input = [this](ColumnId column) {
            const auto found = std::ranges::find(group_.load.inputs, column, &Input::column);
            return found == group_.load.inputs.end() ? nullptr : &*found;
        };
        for (const Reduction& reduction : group_.reductions) {
            if (reduction.kind == Reduction::Kind::count) continue;
            const Input* input = find_input(reduction.operand);
            if (input == nullptr) return false;
            raw_.operands.insert({reduction.operand, {input}});
        }
        if (key_count() == 1) raw_.key = find_input(group_.operands.front());
        return (key_count() == 0 || raw_.key != nullptr) && std::ranges::all_of(reducers_, &Reducer::accepts_raw);
    }

    // Returns false, and adds nothing, if a code is new.
    bool add_raw_batch() {
        raw_groups_.resize(raw_.codes.size());
        for (std::uint32_t* next = raw_groups_.data(); const std::uint32_t code : raw_.codes) {
            if (code >= groups_by_code_.size() || groups_by_code_[code] == kNoPosition) return false;
            *next++ = groups_by_code_[code];
        }
        for (const auto& reducer : reducers_) reducer->add_raw(raw_groups_, raw_);
        return true;
    }

    void learn_codes() {
        constexpr std::uint32_t kMaxCode = 32768;
        for (const Member member : members_) {
            const std::uint32_t code = raw_.codes[member.row];
            if (code > kMaxCode) continue;
            if (code >= groups_by_code_.size()) groups_by_code_.resize(code + 1, kNoPosition);
            groups_by_code_[code] = member.group;
        }
    }

    Steps add_batch(bool has_codes) {
        KEEL_AWAIT(work_.source.load(group_.load.inputs, work_.batch));
        assign_scalar_rows();
        if (has_codes) learn_codes();
        if (work_.meter_values(members_.size() * (1 + key_count()))) co_await kEndOfStep;
        for (auto row = static_cast<std::uint32_t>(members_.size()); row < work_.batch.size; ++row) {
            combination_.assign(key_count(), 0);
            do {
                assign_combination(row);
                if (members_.size() >= work_.batch_rows) KEEL_AWAIT(reduce_members());
                if (work_.meter_values(key_count() + reducers_.size())) co_await kEndOfStep;
            } while (advance_combination(row));
        }
        KEEL_AWAIT(reduce_members());
    }

    void assign_combination(std::uint32_t row) {
        const Value none;
        const auto key_at = [&](std::size_t key) -> const Value& {
            const Value& value = operand(key)[row];
            if (!value.is_list()) return value;
            return value.items().empty() ? none : value.items()[combination_[key]];
        };
        members_.push_back({row, find_or_add(key_at)});
    }

    // Returns false after the last one.
    bool advance_combination(std::uint32_t row) {
        for (std::size_t key = key_count(); key-- > 0;) {
            const Value& value = operand(key)[row];
            if (value.is_list() && ++combination_[key] < value.items().size()) return true;
            combination_[key] = 0;
        }
        return false;
    }

    Steps reduce_members() {
        for (const auto& reducer : reducers_) {
            KEEL_AWAIT(group_.phase == Group::Phase::merge ? reducer->merge(members_) : reducer->add(members_));
            if (work_.meter_values(members_.size())) co_await kEndOfStep;
        }
        members_.clear();
    }

    Steps emit(std::uint32_t group) {
        constexpr std::size_t kLongListItems = 32;
        std::vector<Column>& columns = work_.batch.columns;
        for (std::size_t key = 0; key < key_count(); ++key) {
            columns[group_.key_columns[key]].push_back(std::move(keys_[group * key_count() + key]));
        }
        for (std::size_t i = 0; i < reducers_.size(); ++i) {
            Value& result = columns[group_.reductions[i].column].emplace_back(Value::null());
            KEEL_AWAIT(group_.phase == Group::Phase::partial ? reducers_[i]->save(group, result)
                                                             : reducers_[i]->finish(group, result));
            // Lists share their items, so nesting can double their size without using memory.
            if (result.bytes() > kMaxAggregationBytes) co_await work_.fail(kAggregationTooLarge);
            if (result.is_list() && result.items().size() > kLongListItems) long_lists_.push_back(result);
        }
        if (work_.meter_values(key_count() + reducers_.size())) co_await kEndOfStep;
    }

    const Group& group_;
    Stage& input_;
    Workspace& work_;
    HashIndex index_;
    PagedVector<Value> keys_;  // key_count() for each group
    std::vector<std::unique_ptr<Reducer>> reducers_;
    std::vector<Member> members_;           // not yet reduced
    std::vector<std::size_t> combination_;  // for each key, a position in its list
    PagedVector<Value> long_lists_;         // so that they are freed with the pipeline, not with a batch
    std::uint32_t next_ = 0;

    bool may_use_raw_ = false;
    RawColumns raw_;
    std::vector<std::uint32_t> groups_by_code_;
    std::vector<std::uint32_t> raw_groups_;  // by row
};

}  // namespace

StagePointer make_stage(const Group& group, Stage& input, Workspace& work) {
    return std::make_unique<GroupStage>(group, input, work);
}

}  // namespace keel::search::aggregation
