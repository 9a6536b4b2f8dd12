// SPDX-License-Identifier: BSD-3-Clause
//
// What the server counts, for INFO. CONFIG RESETSTAT starts most of it anew.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/bytes.h"

namespace keel {

// A rate from samples of a growing counter: the mean of the last 16 samples, one each 100 ms.
class Rate {
  public:
    void sample(std::int64_t now_us, std::uint64_t counter) {
        if (last_us_ != 0 && now_us > last_us_) {
            const double seconds = static_cast<double>(now_us - last_us_) / 1e6;
            const std::uint64_t grown = counter >= last_ ? counter - last_ : 0;
            samples_[at_++ % samples_.size()] = static_cast<double>(grown) / seconds;
        }
        last_us_ = now_us;
        last_ = counter;
    }
    [[nodiscard]] double per_second() const {
        double sum = 0;
        for (const double sample : samples_) sum += sample;
        return sum / static_cast<double>(samples_.size());
    }
    void reset() { *this = Rate{}; }

  private:
    std::array<double, 16> samples_{};
    std::size_t at_ = 0;
    std::int64_t last_us_ = 0;
    std::uint64_t last_ = 0;
};

// Where the loop's time goes, in nanoseconds, always on.
struct LoopTimes {
    std::uint64_t cycles = 0;
    std::uint64_t cycles_with_input = 0;
    std::uint64_t read_ns = 0;     // receiving, parsing, looking up, gates
    std::int64_t clients_us = 0;  // for the requests of clients, in the current iteration only
    std::uint64_t execute_ns = 0;  // running commands
    std::uint64_t record_ns = 0;   // telling others what commands changed
    std::uint64_t write_ns = 0;    // sending
    std::uint64_t expire_ns = 0;   // removing due keys
    std::uint64_t cron_ns = 0;
    std::uint64_t turn_ns = 0;     // all of the above, in turns that served a client
    std::uint64_t longest_ns = 0;  // the longest turn
    std::uint64_t most_commands = 0;  // in one turn
};

struct ConsistencyStats {
    struct Level {
        std::uint64_t requests = 0;
        std::uint64_t wait_us = 0;
        std::uint64_t uncertain = 0;
    };
    std::uint64_t requests = 0;     // of all levels
    std::array<Level, 3> levels{};  // by ConsistencyLevel; EVENTUAL requests are not counted here
    std::uint64_t lease_reads = 0;
    std::uint64_t stale_reads = 0;
    std::uint64_t stale_reads_refused = 0;
    std::uint64_t sessions_lost = 0;
    std::uint64_t evictable_writes = 0;
};

struct Stats {
    std::uint64_t connections_received = 0;
    std::uint64_t connections_rejected = 0;
    std::uint64_t commands = 0;
    std::uint64_t bytes_in = 0;
    std::uint64_t bytes_out = 0;
    std::uint64_t bytes_from_primary = 0;  // part of bytes_in
    std::uint64_t bytes_to_replicas = 0;   // part of bytes_out
    std::uint64_t reads = 0;
    std::uint64_t writes = 0;
    std::uint64_t threaded_reads = 0;   // part of reads
    std::uint64_t threaded_writes = 0;  // part of writes
    std::uint64_t batch_waits = 0;      // io-batch-wait-us
    std::uint64_t error_replies = 0;
    std::uint64_t evicted_clients = 0;
    std::uint64_t sliced_commands = 0;
    std::uint64_t sliced_commands_cancelled = 0;
    std::uint64_t worker_queries = 0;
    std::uint64_t write_delays = 0;
    std::uint64_t output_limit_disconnections = 0;
    std::uint64_t query_limit_disconnections = 0;
    std::uint64_t acl_denied_auth = 0;
    std::uint64_t acl_denied_command = 0;
    std::uint64_t acl_denied_key = 0;
    std::uint64_t acl_denied_channel = 0;
    std::uint64_t acl_denied_database = 0;
    std::uint64_t acl_denied_certificate = 0;
    std::uint64_t dirty = 0;  // changes since the last save
    std::uint64_t peak_memory = 0;
    std::int64_t peak_memory_ms = 0;  // Unix time
    std::uint64_t prefetch_batches = 0;
    std::uint64_t prefetch_entries = 0;
    std::uint64_t parse_passes = 0;  // over the input of one client
    std::uint64_t pipelines = 0;     // passes that found a request
    std::uint64_t pipelined_requests = 0;
    std::uint64_t slow_commands = 0;
    std::uint64_t slow_commands_us = 0;
    std::uint64_t slowest_command_us = 0;
    std::map<std::string, std::uint64_t, std::less<>> errors;  // by code, for errorstats
    LoopTimes loop;
    ConsistencyStats consistency;
    Rate commands_rate;
    Rate bytes_in_rate;
    Rate bytes_out_rate;
    Rate from_primary_rate;
    Rate to_replicas_rate;
    Rate cycles_rate;

    // Counts an error reply by its code (the first word of its text). The number of codes is bounded, since a
    // script can make them up.
    void count_error(Bytes text);
    void count_parse_pass(std::uint64_t requests) {
        ++parse_passes;
        pipelines += requests != 0 ? 1 : 0;
        pipelined_requests += requests;
    }
    // CONFIG RESETSTAT. Peak memory and `dirty` stay.
    void reset();
};

}  // namespace keel
