// SPDX-License-Identifier: BSD-3-Clause
//
// What a collector's response means for a batch, according to "OTLP/HTTP Response" in the OTLP specification.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "protocol/base/result.h"

namespace keel::otlp {

struct Response {
    unsigned status = 0;
    std::string retry_after{};
    std::string content_type{};
    std::string body{};
};

struct Outcome {
    bool is_retryable = false;
    std::int64_t retry_after_s = 0;  // at most an hour
    std::uint64_t rejected_spans = 0;
    std::string message{};  // for the log; empty after a full success without a warning
};

// An error stands for a request without a response. `now_s` is the Unix time. A response can repeat the request,
// so the message has `secrets` redacted.
[[nodiscard]] Outcome outcome_of(const Result<Response>& response, std::uint64_t sent_spans, std::int64_t now_s,
                                 std::span<const std::string> secrets);

}  // namespace keel::otlp
