// SPDX-License-Identifier: BSD-3-Clause
//
// The table and its fence rows. A statement runs some time after it was sent, also if its sender has ended meanwhile.
#pragma once

#include <memory>
#include <utility>

#include "server/stores/store_writer.h"
#include "tests/server/stores/sim/ledger.h"

namespace keel::stores::model {

struct StoredFence {
    std::string token{};
    std::uint64_t batch = 0;
    std::string state{};
};

struct Statement {
    enum class Answer : std::uint8_t { none, done, fenced, rejected, failed };

    std::size_t shard = 0;
    StoreWriter::Job job{};  // a load has only the id
    bool is_load = false;
    KeyId key = 0;
    Versions rows{};  // to save, or as loaded
    std::vector<RowImage> images{};
    bool is_late = false;  // the server no longer waits for it
    Answer answer = Answer::none;
    StoredFence fence{};
};

class Table {
  public:
    Table(Run& run, Ledger& ledger) : run_(run), ledger_(ledger) {
        for (KeyId key = 0; key < kKeys; ++key) write_directly(key);
    }

    void write_directly(KeyId key) {
        rows_[key] = ledger_.add({.key = key, .is_delete = run_.one_in(4), .was_committed = true});
        run_.count("outside write", key, "=", rows_[key]);
        ledger_[rows_[key]].has_reached_column = true;
        has_row_[key] = !ledger_[rows_[key]].is_delete;
        columns_[key].fill(ledger_[rows_[key]].is_delete ? 0 : static_cast<std::uint32_t>(rows_[key]));
    }
    // Returns false if there is no row.
    bool update_column(KeyId key) {
        if (ledger_[rows_[key]].is_delete) return false;
        columns_[key][kApplicationColumn] = new_column_value();
        run_.count("outside update", key, "=", columns_[key][kApplicationColumn]);
        return true;
    }
    void send(const std::shared_ptr<Statement>& statement, std::int64_t at_us) {
        sent_.emplace(at_us, statement);
        if (run_.has_faults) delayed_until_us_ = std::max(delayed_until_us_, at_us);
    }
    // From the time of the faults. One of them may be a claim.
    [[nodiscard]] bool has_delayed_statements() const { return run_.now_us <= delayed_until_us_; }
    // The ledger learns of a TAKEOVER when it takes effect.
    void expect_takeover(const std::string& token, bool keeps_pending) { takeovers_[token] = keeps_pending; }
    // Since the last call.
    bool was_taken_over(std::size_t shard) { return std::exchange(was_taken_over_[shard], false); }
    void drop_constraint() { has_constraint_ = false; }

    void step() {
        if (run_.fault(700)) {
            down_until_us_ = run_.within(4 * kSecondUs);
            run_.count("outage", "until", down_until_us_ / 1000);
        }
        if (run_.fault(300)) has_constraint_ = !has_constraint_;
        for (; !sent_.empty() && sent_.begin()->first <= run_.now_us; sent_.erase(sent_.begin())) {
            const std::shared_ptr<Statement>& statement = sent_.begin()->second;
            if (statement.use_count() == 1) statement->is_late = true;
            statement->answer = execute(*statement);
        }
    }

    [[nodiscard]] Version row(KeyId key) const { return rows_[key]; }
    [[nodiscard]] const Columns& columns(KeyId key) const { return columns_[key]; }
    [[nodiscard]] const std::string& token(std::size_t shard) const { return fences_[shard].token; }

  private:
    using Answer = Statement::Answer;

    Answer execute(Statement& statement) {
        if (run_.has_faults && run_.now_us < down_until_us_) return Answer::failed;
        if (statement.job.is_save) return save(statement);
        if (statement.is_load) {
            statement.rows = {rows_[statement.key]};
            statement.images = {{columns_[statement.key]}};
        } else {
            if (statement.job.expected != statement.job.token) claim(statement);
            statement.fence = fences_[statement.shard];
        }
        return Answer::done;
    }

    void claim(const Statement& statement) {
        StoredFence& fence = fences_[statement.shard];
        if (fence.token != statement.job.expected) return run_.count("claim failed", statement.job.token);
        fence.token = statement.job.token;
        fence.batch = 0;
        run_.count(statement.is_late ? "late claim" : "claim", fence.token);
        if (const auto found = takeovers_.find(fence.token); found != takeovers_.end()) {
            ledger_.on_takeover(found->second);
            was_taken_over_[statement.shard] = true;
        }
    }

    Answer save(const Statement& statement) {
        StoredFence& fence = fences_[statement.shard];
        const StoreWriter::Job& job = statement.job;
        const bool has_token = job.token == fence.token;
        if (has_token ? job.batch <= fence.batch && run_.obeys(Rule::batch_needs_higher_number)
                      : run_.obeys(Rule::batch_needs_token)) {
            run_.count(has_token ? "old batch fenced" : "old token fenced", job.token);
            return Answer::fenced;
        }
        if (has_constraint_ &&
            std::ranges::any_of(statement.rows, [&](Version row) { return ledger_[row].is_invalid; }))
            return Answer::rejected;
        if (!is_in_valid_order(statement.rows)) return Answer::rejected;
        if (has_token) fence = {job.token, job.batch, stored_state(job.state, fence.state)};
        for (std::size_t i = 0; run_.scenario.has_hashes && i < statement.rows.size(); ++i)
            save_columns(ledger_[statement.rows[i]].key, statement.images[i]);
        run_.count(statement.is_late ? "late commit" : "commit", job.state);
        for (const Version row : statement.rows) {
            rows_[ledger_[row].key] = row;
            run_.trace("  row", ledger_[row].key, "=", row);
        }
        ledger_.on_commit(statement.rows);
        return Answer::done;
    }

    [[nodiscard]] bool is_in_valid_order(const Versions& rows) const {
        for (auto row = rows.begin(); row != rows.end(); ++row) {
            const Version needs = ledger_[*row].needs;
            if (needs != 0 && !ledger_[needs].was_committed && std::find(rows.begin(), row, needs) == row) return false;
        }
        return true;
    }

    std::uint32_t new_column_value() { return static_cast<std::uint32_t>(ledger_.add({})); }
    // An inserted row gets a default in the application's column.
    void save_columns(KeyId key, const RowImage& image) {
        Columns& row = columns_[key];
        const Columns before = row;
        const bool had_row = std::exchange(has_row_[key], !image.is_delete);
        for (std::size_t column = 0; column < row.size(); ++column) {
            if (!image.changed[column] && !image.is_delete) continue;
            row[column] = image.is_delete ? 0 : image.columns[column];
            ledger_[row[column]].has_reached_column = true;
        }
        if (image.is_delete) return;
        if (!had_row && row[kApplicationColumn] == 0) row[kApplicationColumn] = new_column_value();
        const bool is_intact = !had_row || before[kApplicationColumn] == row[kApplicationColumn];
        run_.check(is_intact || image.may_replace || run_.has_older_releases(), kDamagedColumn, key);
    }

    [[nodiscard]] std::string stored_state(const std::string& text, const std::string& previous) const {
        if (!run_.obeys(Rule::marker_generation)) {
            FenceState state = FenceState::parse(text).value_or(FenceState{});
            if (state.generation == 0) state.generation = FenceState::parse(previous).value_or(state).generation;
            return state.text();
        }
        if (run_.obeys(Rule::saved_offset) && run_.obeys(Rule::write_through_drops)) return text;
        const FenceState state = FenceState::parse(text).value_or(FenceState{});
        return FenceState{.ids = state.ids, .batch = state.batch}.text();
    }

    Run& run_;
    Ledger& ledger_;
    std::array<Version, kKeys> rows_{};
    std::array<Columns, kKeys> columns_{};
    std::array<bool, kKeys> has_row_{};
    std::array<StoredFence, 2> fences_{};
    std::multimap<std::int64_t, std::shared_ptr<Statement>> sent_;
    std::map<std::string, bool> takeovers_;
    std::array<bool, 2> was_taken_over_{};
    std::int64_t delayed_until_us_ = 0;
    std::int64_t down_until_us_ = 0;
    bool has_constraint_ = true;
};

}  // namespace keel::stores::model
