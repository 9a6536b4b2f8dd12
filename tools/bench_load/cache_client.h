// SPDX-License-Identifier: BSD-3-Clause
//
// One worker of a web application with a cache-aside cache. It serves one request at a time, in up to two round trips:
//
//     MGET of 1 to 20 keys  ->  one pipeline: SET EX for each miss, and in one request of 20 a DEL
//
// The value and the TTL of a key depend only on its rank, so every hit is compared with the value that was stored.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/bench_load/application_client.h"

namespace keel::bench {

// Zipf's law with the exponent 0.99, as in YCSB.
class ZipfDistribution {
  public:
    static constexpr std::uint64_t kPoints = std::uint64_t{1} << 48;

    explicit ZipfDistribution(std::size_t ranks) : cumulative_(ranks) {
        double sum = 0;
        for (std::size_t i = 0; i < ranks; ++i) cumulative_[i] = sum += std::pow(static_cast<double>(i + 1), -0.99);
    }

    // Maps a uniform number below kPoints to a rank. Rank 0 is the most frequent.
    std::uint64_t rank_at(std::uint64_t point) const {
        const double target = static_cast<double>(point) / static_cast<double>(kPoints) * cumulative_.back();
        return static_cast<std::uint64_t>(std::ranges::lower_bound(cumulative_, target) - cumulative_.begin());
    }

  private:
    std::vector<double> cumulative_;
};

class CacheClient final : public ApplicationClient {
  public:
    CacheClient(const ZipfDistribution& popularity, std::size_t requests, std::uint64_t seed, Results& results)
        : ApplicationClient(seed, results), popularity_(popularity), requests_left_(requests) {}

  private:
    enum class Step : std::uint8_t { idle, array_header, elements, writes };

    static std::string key_of(std::uint64_t rank) { return "cache:product:" + std::to_string(scramble(rank) >> 16); }

    static std::string_view value_of(std::uint64_t rank) {
        const std::uint64_t percentile = scramble(rank) % 100;
        const std::size_t min_bytes = percentile < 70 ? 32 : percentile < 95 ? 256 : 2048;
        return sample_text(rank, min_bytes + (scramble(rank) >> 32) % (7 * min_bytes));
    }

    static std::uint64_t ttl_seconds_of(std::uint64_t rank) {
        const std::uint64_t bits = scramble(~rank);
        return bits % 10 == 0 ? 1 + (bits >> 32) % 3 : 300 + (bits >> 32) % 3300;
    }

    bool has_open_request() const override { return step_ != Step::idle; }

    void start_requests(std::string& out) override {
        if (has_open_request() || requests_left_ == 0) return;
        --requests_left_;
        ranks_.resize(1 + random_below(20));
        append_array_header(out, 1 + ranks_.size());
        append_bulk(out, "MGET");
        for (std::uint64_t& rank : ranks_) {
            rank = popularity_.rank_at(random_below(ZipfDistribution::kPoints));
            append_bulk(out, key_of(rank));
        }
        misses_.clear();
        elements_read_ = 0;
        step_ = Step::array_header;
        sent_ = SteadyClock::now();
    }

    void handle_reply(std::string_view reply, std::string& out) override {
        if (step_ == Step::array_header) {
            expect(reply.starts_with('*') && first_line(reply).substr(1) == std::to_string(ranks_.size()), "MGET",
                   reply);
            step_ = Step::elements;
            return;
        }
        if (!(step_ == Step::elements ? handle_element(reply, out) : handle_write_reply(reply))) return;
        if (step_ == Step::writes && open_sets_ == 0 && !has_open_del_) {
            results().record_success(sent_);
            step_ = Step::idle;
        }
    }

    bool handle_element(std::string_view reply, std::string& out) {
        const std::uint64_t rank = ranks_[elements_read_++];
        if (reply == "$-1\r\n") {
            ++results().misses;
            misses_.push_back(rank);
        } else {
            if (!expect(has_value(reply, value_of(rank)), "MGET", reply)) return false;
            ++results().hits;
        }
        if (elements_read_ == ranks_.size()) send_writes(out);
        return true;
    }

    void send_writes(std::string& out) {
        for (const std::uint64_t rank : misses_)
            append_command(out, {"SET", key_of(rank), value_of(rank), "EX", std::to_string(ttl_seconds_of(rank))});
        open_sets_ = misses_.size();
        has_open_del_ = random_below(20) == 0;
        if (has_open_del_) append_command(out, {"DEL", key_of(ranks_.front())});
        step_ = Step::writes;
    }

    bool handle_write_reply(std::string_view reply) {
        if (open_sets_ > 0) {
            --open_sets_;
            return expect(reply == "+OK\r\n", "SET", reply);
        }
        has_open_del_ = false;
        return expect(reply == ":0\r\n" || reply == ":1\r\n", "DEL", reply);
    }

    const ZipfDistribution& popularity_;
    std::size_t requests_left_;
    Step step_ = Step::idle;
    std::vector<std::uint64_t> ranks_;
    std::vector<std::uint64_t> misses_;
    std::size_t elements_read_ = 0;
    std::size_t open_sets_ = 0;
    bool has_open_del_ = false;
    SteadyClock::time_point sent_;
};

}  // namespace keel::bench
