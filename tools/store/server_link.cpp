// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/server_link.h"

#include <algorithm>

#include "protocol/base/check.h"
#include "protocol/resp/request_writer.h"
#include "tools/client/fields.h"

namespace keel::connector {

namespace {

constexpr std::int64_t kServerTimeoutMs = 10'000;
// A larger batch saves round trips, but more keys wait behind a slow query.
constexpr Bytes kBatchSize = "16";
constexpr ErrorText kUnknownJob{"the server sent an unknown job"};

// OpenTelemetry's db.system.name.
Bytes system_name(Driver driver) {
    if (driver == Driver::sqlite) return "sqlite";
    return driver == Driver::postgres ? "postgresql" : "redis";
}

Result<SaveJob> read_save_job(FlatReply& reply, std::vector<Bytes>& values) {
    SaveJob job;
    job.shard = reply.text();
    job.token = reply.text();
    job.batch = std::to_string(reply.integer());
    job.state = reply.text();
    job.changes.resize(reply.array());
    values.reserve(reply.item_count());  // so that the spans stay valid
    const auto read_texts = [&](std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) values.push_back(reply.text());
        return std::span{values}.last(count);
    };
    for (Change& change : job.changes) {
        const std::size_t size = reply.array();
        if (size != 2 && size != 4) return kUnknownJob;
        change.key = reply.text();
        change.values = read_texts(reply.is_at_text() ? 1 : reply.array());
        if (size == 2) continue;
        change.changed = read_texts(reply.array());
        change.kind = reply.integer() == 0 ? Change::Kind::update : Change::Kind::create;
    }
    return job;
}

Status read_job(Jobs& jobs) {
    FlatReply& reply = jobs.reply;
    const std::size_t size = reply.array();
    const std::int64_t id = reply.integer();
    const Bytes kind = reply.text();
    const auto text = [&reply] { return std::string{reply.text()}; };
    if (kind == "load" && (size == 3 || size == 4)) {
        jobs.ids.push_back(id);
        jobs.keys.push_back(text());
    } else if (kind == "fence" && size == 5) {
        jobs.writes.emplace_back(id, FenceJob{.shard = text(), .expected = text(), .token = text()});
    } else if (kind == "save" && (size == 7 || size == 8)) {
        KEEL_TRY(SaveJob job, read_save_job(reply, jobs.values));
        jobs.writes.emplace_back(id, std::move(job));
    } else {
        return kUnknownJob;
    }
    const bool has_traceparent = size == 4 || size == 8;
    if (has_traceparent && !reply.text().empty()) jobs.traced_ids.push_back(id);
    return {};
}

}  // namespace

Status read_jobs(Jobs& jobs) {
    for (std::size_t count = jobs.reply.array(); count > 0; --count) {
        KEEL_TRY(read_job(jobs));
    }
    if (!jobs.reply.was_read_exactly()) return kUnknownJob;
    KEEL_CHECK(jobs.ids.size() == jobs.keys.size());
    return {};
}

Result<ServerLink> ServerLink::open(const Endpoint& server, const std::string& store) {
    ServerLink link;
    link.store_ = store;
    KEEL_TRY(link.connection_, server.connect(kServerTimeoutMs));
    return link;
}

Result<StoreDescription> ServerLink::describe() {
    KEEL_TRY(const ReplyValue reply, call({"STORE", "DESCRIBE", store_}));
    const std::string mode = client::field(reply, "mode").text;
    const bool is_writable = mode == "write-through" || mode == "write-behind";
    if (!is_writable && mode != "read-through") return Error{"the store has an unknown mode; upgrade keel-store"};
    asks_for_changes_ = is_writable && client::field(reply, "protocol").integer >= 2;
    asks_for_traces_ = client::field(reply, "traces").integer >= 1;
    if (const ReplyValue& kept = client::field(reply, "schema"); kept.kind == ReplyValue::Kind::integer)
        schema_ = kept.integer;
    return StoreDescription{.prefix = client::field(reply, "prefix").text,
                            .is_hash = client::field(reply, "type").text == "hash",
                            .timeout_ms = client::field(reply, "timeout").integer,
                            .is_writable = is_writable,
                            .sends_changes = asks_for_changes_};
}

Result<Jobs> ServerLink::next_jobs(std::int64_t schema, const Backend* backend) {
    std::vector<Bytes> command{"STORE", "NEXT", store_, "COUNT", kBatchSize, "BLOCK", "1000", "CHANGES"};
    if (!asks_for_changes_) command.pop_back();
    if (asks_for_traces_) command.emplace_back("TRACES");
    std::string digest;
    if (schema_ && (schema_ != schema || has_sent_columns_ != (backend != nullptr))) {
        schema_ = schema;
        has_sent_columns_ = backend != nullptr;
        digest = std::to_string(schema);
        command.insert(command.end(), {"SCHEMA", digest});
        if (backend != nullptr) {
            command.emplace_back("COLUMNS");
            for (const Bytes column : backend->columns()) command.push_back(column);
        }
    }
    KEEL_TRY(send(command));
    Jobs jobs;
    if (const Status received = jobs.reply.receive(*connection_); !received)
        return Error{fmt::format("STORE DONE or STORE NEXT {} failed: {}", store_, received.error().text())};
    KEEL_TRY(read_jobs(jobs));
    traced_ids_ = jobs.traced_ids;
    job_began_ = std::chrono::steady_clock::now();
    return jobs;
}

// An error, such as BUSY, arrives in place of the next reply. It ends the connection, which releases its jobs.
void ServerLink::finish(std::int64_t id, const Outcome& outcome, Driver driver) {
    const std::string id_text = std::to_string(id);
    std::vector<Bytes> command{"STORE", "DONE", id_text, "QUIET"};
    std::string took_us;
    if (!traced_ids_.empty()) {
        const auto now = std::chrono::steady_clock::now();
        took_us = std::to_string((now - std::exchange(job_began_, now)) / std::chrono::microseconds{1});
        if (std::ranges::count(traced_ids_, id) != 0)
            command.insert(command.end(), {"TOOK", system_name(driver), took_us});
    }
    command.insert(command.end(), outcome.words.begin(), outcome.words.end());
    append_request(output_, command);
}

void ServerLink::flush() {
    const std::string output = std::exchange(output_, {});
    if (written_) written_ = connection_->write(output);
}

Status ServerLink::invalidate(std::span<const std::string> keys) {
    std::vector<Bytes> command{"STORE", "INVALIDATE", store_};
    command.insert(command.end(), keys.begin(), keys.end());
    KEEL_TRY(call(command));
    return {};
}

Status ServerLink::send(const std::vector<Bytes>& command) {
    append_request(output_, command);
    flush();
    return written_;
}

Result<ReplyValue> ServerLink::call(const std::vector<Bytes>& command) {
    KEEL_TRY(send(command));
    KEEL_TRY(ReplyValue reply, connection_->receive());
    if (reply.is_error()) return Error{fmt::format("STORE {} {} failed: {}", command[1], store_, reply.text)};
    return reply;
}

}  // namespace keel::connector
