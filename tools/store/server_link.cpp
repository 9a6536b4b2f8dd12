// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/server_link.h"

#include "protocol/resp/request_writer.h"
#include "tools/client/fields.h"

namespace keel::connector {

namespace {

constexpr std::int64_t kServerTimeoutMs = 10'000;
// A larger batch saves round trips, but more keys wait behind a slow query.
constexpr Bytes kBatchSize = "16";

}  // namespace

Result<ServerLink> ServerLink::open(const Endpoint& server, const std::string& store) {
    ServerLink link;
    link.store_ = store;
    KEEL_TRY(link.connection_, server.connect(kServerTimeoutMs));
    return link;
}

Result<StoreDescription> ServerLink::describe() {
    KEEL_TRY(const ReplyValue reply, call({"STORE", "DESCRIBE", store_}));
    if (client::field(reply, "mode").text != "read-through") return Error{"only read-through stores are supported"};
    return StoreDescription{.prefix = client::field(reply, "prefix").text,
                            .is_hash = client::field(reply, "type").text == "hash",
                            .timeout_ms = client::field(reply, "timeout").integer};
}

Result<Jobs> ServerLink::next_jobs() {
    KEEL_TRY(ReplyValue reply, call({"STORE", "NEXT", store_, "COUNT", kBatchSize, "BLOCK", "1000"}));
    Jobs jobs;
    for (ReplyValue& job : reply.elements) {
        if (job.elements.size() < 3 || job.elements[1].text != "load") return Error{"the server sent an unknown job"};
        jobs.ids.push_back(job.elements[0].integer);
        jobs.keys.push_back(std::move(job.elements[2].text));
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
