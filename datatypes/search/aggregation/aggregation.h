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
    Aggregation(std::shared_ptr<const Plan> plan, Execution& execution, Keyspace& keyspace)
        : plan_(std::move(plan)),
          reader_(execution.shared_reader()),
          lazy_free_(keyspace.search->lazy_free()),
          views_(keyspace.views),
          rows_(std::make_unique<Rows>(*plan_, execution)) {}
    ~Aggregation() {
        views_.retained_bytes -= retained_bytes_;
        retire(lazy_free_, std::move(rows_));
    }
    Aggregation(const Aggregation&) = delete;
    Aggregation& operator=(const Aggregation&) = delete;

    // Finds the matches, and unfreezes the index.
    Steps start(const Execution& execution) {
        KEEL_AWAIT(rows_->source.find_matches());
        is_partial_ = execution.is_partial();
        reader_->unfreeze();
        stages_memory_.measure([this] { return &rows_->pipeline.emplace(*plan_, rows_->source); });
    }
    // After each page of a cursor. Its memory does not count for maxmemory, or a reader could evict every key.
    void pause() {
        reader_->follow_changes();
        pipeline().clear_batch();
        views_.retained_bytes -= std::exchange(retained_bytes_, memory());
        views_.retained_bytes += retained_bytes_;
    }
    // For each later page of a cursor.
    void resume(Execution& execution) { rows_->source.resume(execution); }

    [[nodiscard]] const Plan& plan() const { return *plan_; }
    [[nodiscard]] const std::shared_ptr<Reader>& reader() const { return reader_; }
    [[nodiscard]] Pipeline& pipeline() { return *rows_->pipeline; }
    [[nodiscard]] std::size_t memory() const { return plan_->bytes + stages_memory_.bytes() + rows_->memory(); }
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
    ReadViewState& views_;
    std::unique_ptr<Rows> rows_;
    MemoryMeter stages_memory_;
    std::size_t retained_bytes_ = 0;
    bool is_partial_ = false;
};

}  // namespace keel::search::aggregation
