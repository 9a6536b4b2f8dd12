// SPDX-License-Identifier: BSD-3-Clause
//
// Aggregation: one run of a plan on an index. A cursor keeps it between commands. If it is large, it is freed in the
// background.
#pragma once

#include "datatypes/search/aggregation/index_source.h"
#include "datatypes/search/aggregation/pipeline.h"

namespace keel::search::aggregation {

class Aggregation {
  public:
    Aggregation(std::shared_ptr<const Plan> plan, Execution& execution, LazyFree& lazy_free)
        : plan_(std::move(plan)),
          reader_(execution.shared_reader()),
          lazy_free_(lazy_free),
          rows_(std::make_unique<Rows>(*plan_, execution)) {}
    ~Aggregation() { retire(lazy_free_, std::move(rows_)); }
    Aggregation(const Aggregation&) = delete;
    Aggregation& operator=(const Aggregation&) = delete;

    // Finds the matches, and unfreezes the index.
    Steps start(const Execution& execution) {
        KEEL_AWAIT(rows_->source.find_matches());
        is_partial_ = execution.is_partial();
        reader_->unfreeze();
        rows_->pipeline.emplace(*plan_, rows_->source);
    }
    // For each later page of a cursor.
    void resume(Execution& execution) { rows_->source.resume(execution); }

    [[nodiscard]] const Plan& plan() const { return *plan_; }
    [[nodiscard]] const std::shared_ptr<Reader>& reader() const { return reader_; }
    [[nodiscard]] Pipeline& pipeline() { return *rows_->pipeline; }
    [[nodiscard]] std::size_t memory() const { return rows_->memory(); }
    // Matching ended at the timeout.
    [[nodiscard]] bool is_partial() const { return is_partial_; }

  private:
    // They share values, so they are freed together.
    struct Rows {
        Rows(const Plan& plan, Execution& execution) : source(plan, execution) {}
        [[nodiscard]] std::size_t memory() const { return source.memory() + (pipeline ? pipeline->memory() : 0); }

        IndexSource source;
        std::optional<Pipeline> pipeline;
    };

    std::shared_ptr<const Plan> plan_;
    std::shared_ptr<Reader> reader_;
    LazyFree& lazy_free_;
    std::unique_ptr<Rows> rows_;
    bool is_partial_ = false;
};

}  // namespace keel::search::aggregation
