// SPDX-License-Identifier: BSD-3-Clause
//
// Jobs and their results, as in docs/reference/connector-protocol.md.
#pragma once

#include "server/stores/store.h"

namespace keel::stores {

inline constexpr int kConnectorProtocol = 2;

// Takes up to `count` jobs for a connector, and writes the reply of STORE NEXT. `has_changes`: its option CHANGES.
void reply_jobs(Reply& out, Store& store, std::uint64_t connector, std::size_t count, bool has_changes);

struct JobResult {
    enum class Kind : std::uint8_t { value, fields, absent, fence, saved, fenced, failed, rejected } kind;
    std::span<const Bytes> words;
};
Result<JobResult> parse_job_result(Bytes name, std::span<const Bytes> words);

// Returns whether the result was used. An error is the connector's mistake.
Result<bool> apply_job_result(Store& store, std::uint64_t connector, std::uint64_t job, const JobResult& result);

}  // namespace keel::stores
