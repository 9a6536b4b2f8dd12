// SPDX-License-Identifier: BSD-3-Clause
//
// Jobs and their results, as in docs/reference/connector-protocol.md.
#pragma once

#include "server/stores/store.h"

namespace keel::stores {

inline constexpr int kConnectorProtocol = 2;

// The options of STORE NEXT.
struct JobFormat {
    bool has_changes = false;
    bool has_traces = false;
};

// Takes up to `count` jobs for a connector, and writes the reply of STORE NEXT.
void reply_jobs(Reply& out, Store& store, std::uint64_t connector, std::size_t count, JobFormat format);

struct JobResult {
    enum class Kind : std::uint8_t { value, fields, absent, fence, saved, fenced, failed, rejected } kind;
    std::span<const Bytes> words;
    DatabaseTime database{};
};
Result<JobResult> parse_job_result(Bytes name, std::span<const Bytes> words);

// Returns whether the result was used. An error is the connector's mistake.
Result<bool> apply_job_result(Store& store, std::uint64_t connector, std::uint64_t job, const JobResult& result);

}  // namespace keel::stores
