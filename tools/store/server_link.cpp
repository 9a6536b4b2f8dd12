// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/server_link.h"

#include "protocol/resp/request_writer.h"
#include "tools/client/fields.h"

namespace keel::connector {

namespace {

constexpr std::int64_t kServerTimeoutMs = 10'000;
// A larger batch saves round trips, but more keys wait behind a slow query.
constexpr Bytes kBatchSize = "16";
constexpr ErrorText kUnknownJob{"the server sent an unknown job"};

Result<WriteJob> take_write_job(std::vector<ReplyValue>& parts) {
    if (parts.size() >= 5 && parts[1].text == "fence")
        return WriteJob{FenceJob{.shard = parts[2].text, .expected = parts[3].text, .token = parts[4].text}};
    if (parts.size() < 7 || parts[1].text != "save") return kUnknownJob;
    SaveJob job{.shard = parts[2].text,
                .token = parts[3].text,
                .batch = std::to_string(parts[4].integer),
                .state = parts[5].text,
                .changes = {}};
    job.changes.reserve(parts[6].elements.size());
    for (ReplyValue& row : parts[6].elements) {
        if (row.elements.size() != 2 || row.elements[1].elements.size() % 2 != 0) return kUnknownJob;
        job.changes.push_back({std::move(row.elements[0].text), std::move(row.elements[1])});
    }
    return WriteJob{std::move(job)};
}

}  // namespace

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
    return StoreDescription{.prefix = client::field(reply, "prefix").text,
                            .is_hash = client::field(reply, "type").text == "hash",
                            .timeout_ms = client::field(reply, "timeout").integer,
                            .is_writable = is_writable};
}

Result<Jobs> ServerLink::next_jobs() {
    KEEL_TRY(ReplyValue reply, call({"STORE", "NEXT", store_, "COUNT", kBatchSize, "BLOCK", "1000"}));
    Jobs jobs;
    for (ReplyValue& job : reply.elements) {
        std::vector<ReplyValue>& parts = job.elements;
        if (parts.size() >= 3 && parts[1].text == "load") {
            jobs.ids.push_back(parts[0].integer);
            jobs.keys.push_back(std::move(parts[2].text));
        } else {
            KEEL_TRY(WriteJob write, take_write_job(parts));
            jobs.writes.emplace_back(parts[0].integer, std::move(write));
        }
    }
    return jobs;
}

void ServerLink::finish(std::int64_t id, const Outcome& outcome) {
    const std::string id_text = std::to_string(id);
    std::vector<Bytes> command{"STORE", "DONE", id_text};
    command.insert(command.end(), outcome.words.begin(), outcome.words.end());
    append_request(output_, command);
    ++unread_replies_;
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

Result<ReplyValue> ServerLink::call(const std::vector<Bytes>& command) {
    append_request(output_, command);
    flush();
    KEEL_TRY(written_);
    for (; unread_replies_ > 0; --unread_replies_) {
        KEEL_TRY(const ReplyValue done, connection_->receive());
        // ERR rejects the load. After another error, such as BUSY, the job may still be assigned to this connection.
        if (done.is_error() && !done.text.starts_with("ERR ")) return Error{"STORE DONE failed: " + done.text};
    }
    KEEL_TRY(ReplyValue reply, connection_->receive());
    if (reply.is_error()) return Error{fmt::format("STORE {} {} failed: {}", command[1], store_, reply.text)};
    return reply;
}

}  // namespace keel::connector
