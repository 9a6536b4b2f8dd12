// SPDX-License-Identifier: BSD-3-Clause
//
// The connector beside one server. It loses, delays and repeats jobs, restarts, and loses its LISTEN connection.
#pragma once

#include <list>

#include "tests/server/stores/sim/store_host.h"

namespace keel::stores::model {

class Connector {
  public:
    Connector(Run& run, Table& table, StoreHost& host, std::size_t shard)
        : run_(run), table_(table), host_(host), shard_(shard) {}

    void notify(KeyId key) {
        if (is_listening_) notifications_.emplace(run_.within(run_.one_in(4) ? kSecondUs : 10 * kStepUs), key);
    }
    // Whether the server has received all invalidations of the key.
    [[nodiscard]] bool is_up_to_date(KeyId key) const {
        if (!run_.others_write(key) && !run_.scenario.has_hashes) return true;
        return is_listening_ && std::ranges::none_of(notifications_, [key](const auto& n) { return n.second == key; });
    }
    void on_promotion() {
        load_failures_ = save_failures_ = {};
        notifications_.clear();
    }

    void step() {
        if (run_.fault(800)) restart();
        if (run_.has_faults && run_.now_us < down_until_us_) return;
        listen();
        open_.remove_if([this](const OpenJob& job) { return try_to_finish(job); });
        for (const LoadQueue::Job& job : host_.loads().take(id_, 4, run_.now_us))
            send({.job = {.id = job.id}, .is_load = true, .key = key_named(job.key)});
        if (!host_.writer().has_job(run_.now_us)) return;
        Statement statement{.shard = shard_};
        host_.take_job(id_, statement);
        if (!run_.obeys(Rule::fence_checked) && !statement.job.is_save && host_.writer().has_fence())
            return host_.writer().on_row({statement.job.token, saved_state_}, run_.now_us);
        if (!statement.rows.empty() && !unsplit_.empty()) statement.rows = unsplit_;
        send(statement);
    }

  private:
    using Answer = Statement::Answer;
    struct OpenJob {
        std::shared_ptr<Statement> statement;
        std::int64_t reply_us;
        bool is_repeated;
    };
    struct FailureStreak {
        std::int64_t count = 0;
        std::int64_t since_us = 0;
    };

    void restart() {
        run_.count("connector restart");
        host_.loads().on_connector_lost(id_);
        host_.writer().on_connector_lost(id_++, run_.now_us);
        open_.clear();
        lose_listen();
        down_until_us_ = run_.within(kSecondUs);
    }
    void lose_listen() {
        run_.count("LISTEN lost");
        is_listening_ = false;
        notifications_.clear();
    }
    void listen() {
        if (run_.fault(400)) lose_listen();
        if (!is_listening_ && run_.one_in(30)) {
            is_listening_ = true;
            if (run_.obeys(Rule::stale_after_lost_listen)) host_.invalidate_all();
        }
        while (!notifications_.empty() && notifications_.begin()->first <= run_.now_us)
            host_.invalidate(notifications_.extract(notifications_.begin()).mapped());
    }

    std::int64_t delay_us() {
        if (run_.fault(30)) return run_.within(4 * kTimeoutUs) - run_.now_us;
        return run_.within(run_.fault(8) ? kTimeoutUs / 2 : 2 * kStepUs) - run_.now_us;
    }
    void send(const Statement& statement) {
        if (run_.fault(80)) return run_.count("job lost");
        const auto attempt = std::make_shared<Statement>(statement);
        const std::int64_t at_us = run_.now_us + delay_us();
        // The database connection breaks, but the first attempt still runs.
        const bool is_broken = run_.fault(12);
        if (is_broken)
            table_.send(std::make_shared<Statement>(statement), run_.within(run_.one_in(2) ? 5 * kStepUs : kSecondUs));
        if (is_broken && run_.one_in(2))
            attempt->answer = Answer::failed;
        else
            table_.send(attempt, at_us);
        open_.push_back({attempt, at_us + delay_us(), is_broken});
    }

    bool try_to_finish(const OpenJob& job) {
        Statement& statement = *job.statement;
        const std::uint64_t id = statement.job.id;
        if (!host_.loads().is_running(id, id_) && !host_.writer().is_running(id, id_)) return true;
        if (statement.answer == Answer::none || run_.now_us < job.reply_us) return false;
        if (job.is_repeated && statement.answer == Answer::rejected) statement.answer = Answer::failed;
        check_retry_rate(statement);
        statement.is_load ? finish_load(statement) : finish_write(statement);
        return true;
    }
    // After the failures that open the breaker, about one attempt a second remains.
    void check_retry_rate(const Statement& statement) {
        FailureStreak& streak = statement.is_load ? load_failures_ : save_failures_;
        if (streak.count == 0) streak.since_us = run_.now_us;
        streak.count = statement.answer == Answer::failed ? streak.count + 1 : 0;
        const std::int64_t burst = statement.is_load ? 5 * std::int64_t{kKeys} : 6;
        run_.check(streak.count <= burst + (run_.now_us - streak.since_us) / (kSecondUs * 3 / 4), kRetryStorm);
    }
    void finish_load(const Statement& statement) {
        LoadQueue& loads = host_.loads();
        if (statement.answer == Answer::failed) return loads.on_failure(statement.job.id, "down", run_.now_us);
        if (!loads.on_answer(statement.job.id, run_.now_us)) return run_.count("load invalidated");
        host_.on_loaded(statement.key, statement.rows.front(), statement.images.front().columns);
        loads.finish(statement.job.id, {});
    }
    void finish_write(const Statement& statement) {
        StoreWriter& writer = host_.writer();
        if (statement.answer == Answer::failed) {
            writer.on_failure("down", run_.now_us - (run_.obeys(Rule::backoff) ? 0 : kSecondUs));
            if (writer.is_breaker_open()) run_.count("breaker open");
        } else if (statement.answer == Answer::fenced) {
            writer.on_fenced(run_.now_us);
        } else if (statement.answer == Answer::rejected) {
            run_.count(statement.rows.size() > 2 ? "batch split" : "batch rejected");
            if (!run_.obeys(Rule::rejected_batch_split)) unsplit_ = statement.rows;
            writer.on_rejected("constraint", run_.now_us);
        } else if (statement.job.is_save) {
            saved_state_ = statement.job.state;
            writer.on_saved(run_.now_us);
        } else {
            writer.on_row({statement.fence.token, statement.fence.state}, run_.now_us);
        }
    }

    Run& run_;
    Table& table_;
    StoreHost& host_;
    const std::size_t shard_;
    std::uint64_t id_ = 1;
    std::list<OpenJob> open_;
    std::multimap<std::int64_t, KeyId> notifications_;
    bool is_listening_ = true;
    std::int64_t down_until_us_ = 0;
    FailureStreak load_failures_;
    FailureStreak save_failures_;
    std::string saved_state_;  // for a control: reported instead of the row's
    Versions unsplit_;         // for a control: sent instead of the smaller batches
};

}  // namespace keel::stores::model
