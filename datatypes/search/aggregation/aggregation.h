// SPDX-License-Identifier: BSD-3-Clause
//
// Aggregation: one run of a plan on an index, or on the rows of shards. A cursor keeps it between commands. If it is
// large, it is freed in the background.
#pragma once

#include "datatypes/search/aggregation/index_source.h"
#include "datatypes/search/aggregation/pipeline.h"

namespace keel::search::aggregation {

class Aggregation {
  public:
    Aggregation(std::shared_ptr<const Plan> plan, Execution& execution, Keyspace& keyspace)
        : Aggregation(std::move(plan), nullptr, nullptr, keyspace) {
        auto source = std::make_unique<IndexSource>(*plan_, execution);
        index_source_ = source.get();
        rows_->source = std::move(source);
        reader_ = execution.shared_reader();
    }
    // The source refers to `storage`.
    Aggregation(std::shared_ptr<const Plan> plan, std::unique_ptr<Source> source, std::shared_ptr<const void> storage,
                Keyspace& keyspace)
        : plan_(std::move(plan)),
          storage_(std::move(storage)),
          lazy_free_(keyspace.search->lazy_free()),
          views_(keyspace.views),
          rows_(std::make_unique<Rows>(std::move(source))) {}
    ~Aggregation() {
        views_.retained_bytes -= retained_bytes_;
        retire(lazy_free_, std::move(rows_));
    }
    Aggregation(const Aggregation&) = delete;
    Aggregation& operator=(const Aggregation&) = delete;

    // The reader must be frozen.
    Steps find_matches() { return index_source_ != nullptr ? index_source_->find_matches() : Steps{}; }

    // After find_matches(). It unfreezes the index.
    void start(const Execution& execution) {
        is_partial_ = execution.is_partial();
        if (reader_ != nullptr) reader_->unfreeze();
        stages_memory_.measure([&] { return &rows_->pipeline.emplace(*plan_, *rows_->source, execution.profile); });
    }

    // After each page of a cursor. Its memory does not count for maxmemory, or a reader could evict every key.
    void pause() {
        if (reader_ != nullptr) reader_->follow_changes();
        pipeline().clear_batch();
        views_.retained_bytes -= std::exchange(retained_bytes_, memory());
        views_.retained_bytes += retained_bytes_;
    }
    // For each later page of a cursor.
    void resume(Execution& execution) {
        if (index_source_ != nullptr) index_source_->resume(execution);
    }

    [[nodiscard]] const Plan& plan() const { return *plan_; }
    [[nodiscard]] const std::shared_ptr<Reader>& reader() const { return reader_; }
    [[nodiscard]] Pipeline& pipeline() { return *rows_->pipeline; }
    [[nodiscard]] std::size_t memory() const { return plan_->bytes + stages_memory_.bytes() + rows_->memory(); }
    // Matching ended at the timeout.
    [[nodiscard]] bool is_partial() const { return is_partial_; }

  private:
    // They share values, so they are freed together.
    struct Rows {
        explicit Rows(std::unique_ptr<Source> rows) : source(std::move(rows)) {}
        [[nodiscard]] std::size_t memory() const { return source->memory() + (pipeline ? pipeline->memory() : 0); }

        std::unique_ptr<Source> source;
        std::optional<Pipeline> pipeline;
    };

    std::shared_ptr<const Plan> plan_;
    std::shared_ptr<const void> storage_;
    std::shared_ptr<Reader> reader_;  // this and the next are null on a coordinator
    IndexSource* index_source_ = nullptr;
    LazyFree& lazy_free_;
    ReadViewState& views_;
    std::unique_ptr<Rows> rows_;
    MemoryMeter stages_memory_;
    std::size_t retained_bytes_ = 0;
    bool is_partial_ = false;
};

}  // namespace keel::search::aggregation
