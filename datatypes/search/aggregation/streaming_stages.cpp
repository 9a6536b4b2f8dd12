// SPDX-License-Identifier: BSD-3-Clause
//
// The stages that keep no rows: the scan of the matches, LOAD, APPLY, FILTER, LIMIT, and those of FT.HYBRID.
#include <algorithm>
#include <numeric>

#include "datatypes/search/aggregation/hybrid.h"
#include "datatypes/search/aggregation/stage.h"
#include "protocol/base/check.h"

namespace keel::search::aggregation {
namespace {

// Returns the number of rows that were dropped.
template <typename IsKept>
std::size_t keep_rows(Batch& batch, IsKept is_kept) {
    std::vector<std::size_t> kept;
    kept.reserve(batch.size);
    for (std::size_t row = 0; row < batch.size; ++row) {
        if (is_kept(row)) kept.push_back(row);
    }
    const auto compact = [&](auto& items) {
        KEEL_DCHECK(items.empty() || items.size() == batch.size);  // the invariant of Batch
        if (items.size() <= kept.size()) return;
        for (std::size_t row = 0; row < kept.size(); ++row) items[row] = std::move(items[kept[row]]);
        items.resize(kept.size());
    };
    compact(batch.matches);
    for (Column& column : batch.columns) compact(column);
    return std::exchange(batch.size, kept.size()) - kept.size();
}

class ScanStage final : public Stage {
  public:
    explicit ScanStage(Workspace& work) : work_(work), count_(work.source.match_count()) {
        work.total = work.source.total();
    }

    [[nodiscard]] bool has_ended() const override { return next_ == count_; }

    Steps pull(std::size_t max_rows) override {
        Batch& batch = work_.batch;
        batch.size = work_.start_batch(std::min(max_rows, count_ - next_));
        batch.matches.resize(batch.size);
        std::iota(batch.matches.begin(), batch.matches.end(), static_cast<MatchId>(next_));
        next_ += batch.size;
        return {};
    }

  private:
    Workspace& work_;
    std::size_t count_;
    std::size_t next_ = 0;
};

// Runs transform(), which returns Steps, on each batch.
template <typename Transform>
class TransformStage final : public Stage {
  public:
    TransformStage(Stage& input, Workspace& work, Transform transform)
        : input_(input), work_(work), transform_(std::move(transform)) {}

    [[nodiscard]] bool has_ended() const override { return input_.has_ended(); }

    Steps pull(std::size_t max_rows) override {
        KEEL_AWAIT(input_.pull(max_rows));
        KEEL_DCHECK(work_.batch.size <= max_rows);  // invariant 1 of Stage
        if (work_.meter_values(work_.batch.size)) co_await kEndOfStep;
        if (work_.batch.size != 0) KEEL_AWAIT(transform_());
    }

  private:
    Stage& input_;
    Workspace& work_;
    Transform transform_;
};

template <typename Transform>
StagePointer make_transform_stage(Stage& input, Workspace& work, Transform transform) {
    return std::make_unique<TransformStage<Transform>>(input, work, std::move(transform));
}

Steps evaluate_rows(const Apply& apply, Workspace& work) {
    expression::Evaluator evaluator;
    std::vector<Column>& columns = work.batch.columns;
    for (std::size_t row = 0; row < work.batch.size; ++row) {
        auto result =
            evaluator.evaluate(apply.formula, [&](std::size_t at) { return columns[apply.operands[at]][row]; });
        if (!result) co_await work.fail(result.error());
        columns[apply.column].push_back(result->is_missing() ? Value::null() : *std::move(result));
        if (work.meter.add(evaluator.cost())) co_await kEndOfStep;
    }
}

class LimitStage final : public Stage {
  public:
    LimitStage(const Limit& limit, Stage& input, Workspace& work)
        : limit_(limit),
          rest_(limit),
          input_(input),
          work_(work),
          input_total_(work.total),
          output_total_(work.total) {}

    [[nodiscard]] bool has_ended() const override {
        return input_.has_ended() || (rest_.count == 0 && !rest_.reads_all);
    }

    Steps pull(std::size_t max_rows) override {
        return limit_.bounds_total ? pull_and_count(max_rows) : pull_rows(max_rows);
    }

  private:
    // The earlier stages lower the total of the input, and the later ones that of the output.
    Steps pull_and_count(std::size_t max_rows) {
        const std::size_t dropped_later = output_total_ - std::exchange(work_.total, input_total_);
        KEEL_AWAIT(pull_rows(max_rows));
        input_total_ = work_.total;
        output_total_ = has_ended() ? limit_.count - rest_.count
                                    : std::min(limit_.count, input_total_ - std::min(input_total_, limit_.offset));
        work_.total = output_total_ - dropped_later;
    }

    Steps pull_rows(std::size_t max_rows) {
        if (rest_.offset == 0 && rest_.count != 0) {
            KEEL_AWAIT(input_.pull(std::min(max_rows, rest_.count)));
            rest_.count -= work_.batch.size;
        } else {
            KEEL_AWAIT(input_.pull(rest_.offset == 0 ? kAllRows : rest_.offset));
            rest_.offset -= std::min(rest_.offset, work_.batch.size);
            work_.batch.clear();
        }
    }

    Limit limit_;
    Limit rest_;
    Stage& input_;
    Workspace& work_;
    std::size_t input_total_;
    std::size_t output_total_;
};

}  // namespace

StagePointer make_scan_stage(Workspace& work) { return std::make_unique<ScanStage>(work); }

StagePointer make_liveness_stage(Stage& input, Workspace& work) {
    return make_transform_stage(input, work, [&work] {
        const auto is_live = [&](std::size_t row) { return !work.source.is_deleted(work.batch.matches[row]); };
        if (!work.batch.matches.empty() && work.source.may_have_deletions())
            work.total -= keep_rows(work.batch, is_live);
        return Steps{};
    });
}

StagePointer make_stage(const Load& load, Stage& input, Workspace& work) {
    return make_transform_stage(input, work, [&] { return work.source.load(load.inputs, work.batch); });
}

StagePointer make_stage(const Apply& apply, Stage& input, Workspace& work) {
    // A pipeline must share no value with its plan: they may be freed on different threads.
    Apply copy = apply;
    for (Value& constant : copy.formula.constants) {
        if (constant.is_string()) constant = Value{constant.string()};
    }
    return make_transform_stage(input, work, [&work, own = std::move(copy)] { return evaluate_rows(own, work); });
}

StagePointer make_stage(const Filter& filter, Stage& input, Workspace& work) {
    return make_transform_stage(input, work, [&] {
        Column& conditions = work.batch.columns[filter.column];
        work.total -= keep_rows(work.batch, [&](std::size_t row) { return conditions[row].is_true(); });
        conditions.clear();
        return Steps{};
    });
}

StagePointer make_stage(const Rank& rank, Stage& input, Workspace& work) {
    return make_transform_stage(input, work, [&, count = 0.0]() mutable {
        for (std::size_t row = 0; row < work.batch.size; ++row) work.batch.columns[rank.column].emplace_back(++count);
        return Steps{};
    });
}

StagePointer make_stage(const Fuse& fuse, Stage& input, Workspace& work) {
    return make_transform_stage(input, work, [&] {
        for (std::size_t row = 0; row < work.batch.size; ++row) fuse_row(fuse, work.batch.columns, row);
        return Steps{};
    });
}

StagePointer make_stage(const Limit& limit, Stage& input, Workspace& work) {
    return std::make_unique<LimitStage>(limit, input, work);
}

}  // namespace keel::search::aggregation
