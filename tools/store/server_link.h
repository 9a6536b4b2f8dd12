// SPDX-License-Identifier: BSD-3-Clause
//
// A connection to keel for one store, with the STORE commands (docs/reference/connector-protocol.md).
// After an Error it must be discarded. The server then hands its unfinished jobs out again.
#pragma once

#include <chrono>
#include <optional>

#include "tools/store/flat_reply.h"
#include "tools/store/writer.h"

namespace keel::connector {

struct Jobs {
    // The loads, as parallel arrays.
    std::vector<std::int64_t> ids;
    std::vector<std::string> keys;
    std::vector<std::pair<std::int64_t, WriteJob>> writes;
    std::vector<std::int64_t> traced_ids;  // of the jobs that are part of a trace
    // What the changes refer to.
    FlatReply reply;
    std::vector<Bytes> values;
};

// Reads the jobs from `jobs.reply`, the reply to STORE NEXT.
[[nodiscard]] Status read_jobs(Jobs& jobs);

class ServerLink {
  public:
    [[nodiscard]] static Result<ServerLink> open(const Endpoint& server, const std::string& store);

    [[nodiscard]] Result<StoreDescription> describe();
    // Follows describe(). The digest of the schema with which the cached rows were loaded, or 0 if it is unknown.
    [[nodiscard]] std::int64_t schema() const { return schema_.value_or(0); }
    // Follows describe(). Empty after a second without jobs. The server keeps `schema` for the next connector.
    // `backend` has the columns, and is null while the database is down.
    [[nodiscard]] Result<Jobs> next_jobs(std::int64_t schema, const Backend* backend);
    // Only buffers the request, until flush() or the next command. Jobs run in order, so a traced one is reported with the
    // time since the previous result.
    void finish(std::int64_t id, const Outcome& outcome, Driver driver);
    // The next command reports a failure.
    void flush();
    // Takes full keys. Without any, the whole store becomes stale.
    [[nodiscard]] Status invalidate(std::span<const std::string> keys);

  private:
    // Also reads the replies that precede the command's own.
    Status send(const std::vector<Bytes>& command);
    Result<ReplyValue> call(const std::vector<Bytes>& command);

    std::unique_ptr<client::Connection> connection_;
    std::string store_;
    bool asks_for_changes_ = false;
    bool asks_for_traces_ = false;
    std::optional<std::int64_t> schema_;    // none if the server is of an earlier release
    std::optional<bool> has_sent_columns_;  // with the last SCHEMA; none before the first
    std::vector<std::int64_t> traced_ids_;
    std::chrono::steady_clock::time_point job_began_;
    std::string output_;
    Status written_;
};

}  // namespace keel::connector
