// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/key_copier.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>

#include "datatypes/keyspace/slot.h"
#include "protocol/base/single_line.h"
#include "protocol/base/words.h"
#include "protocol/resp/request_writer.h"
#include "tools/backup/interrupt.h"
#include "tools/backup/requests.h"

namespace keel::backup {

namespace {

Error lost_connection(const Destination::Node& node, const Error& cause) {
    return Error{fmt::format("lost the connection to {}: {}", node.address.text(), cause.text())};
}

Status send_output(Destination::Node& node, std::string& output) {
    const Status written = node.connection->write(output);
    output.clear();
    return written ? Status{} : lost_connection(node, written.error());
}

}  // namespace

Status KeyCopier::copy_keys(std::int64_t database, std::vector<std::string> names) {
    std::vector<Key> keys;
    keys.reserve(names.size());
    for (std::string& name : names) keys.push_back({std::move(name)});
    KEEL_TRY(copy_batch(database, std::move(keys)));
    return retries_.empty() ? Status{} : finish(database);
}

Status KeyCopier::finish(std::int64_t database) {
    constexpr int kMaxAttempts = 300;
    KEEL_TRY(read_replies());
    for (int attempt = 0; !retries_.empty(); ++attempt) {
        if (attempt == kMaxAttempts) return Error{"the destination keeps answering " + retry_reason_};
        if (!sleep_unless(g_interrupted, attempt > 2 ? 100 : 0)) return kInterrupted;
        KEEL_TRY(copy_batch(database, std::exchange(retries_, {})));
        KEEL_TRY(read_replies());
    }
    return {};
}

Status KeyCopier::copy_batch(std::int64_t database, std::vector<Key> keys) {
    std::string requests;
    for (const Key& key : keys) {
        append_request(requests, {"PEXPIRETIME", key.name});
        append_request(requests, {"DUMP", key.name});
    }
    KEEL_TRY(source_.write(requests));
    KEEL_TRY(read_replies());
    for (Key& key : keys) {
        const client::Address& address = key.importer ? *key.importer : destination_.primary_of(key.name);
        KEEL_TRY(Destination::Node* const node, destination_.node(address, database));
        KEEL_TRY(forward_key(std::move(key), *node, pipelines_[node]));
    }
    for (auto& [node, pipeline] : pipelines_) {
        KEEL_TRY(send_output(*node, pipeline.output));
    }
    return {};
}

Status KeyCopier::read_replies() {
    for (auto& [node, pipeline] : std::exchange(pipelines_, {})) {
        for (Key& key : pipeline.keys) {
            Result<ReplyValue> reply = node->connection->receive();
            if (reply && key.importer) reply = node->connection->receive();  // the first one answers ASKING
            if (!reply) return lost_connection(*node, reply.error());
            KEEL_TRY(handle_reply(std::move(key), *node, *reply));
        }
    }
    return {};
}

Status KeyCopier::forward_key(Key key, Destination::Node& node, Pipeline& pipeline) {
    KEEL_TRY(const ReplyValue expiry, source_.receive());
    KEEL_TRY(const std::string head, await_line(source_, g_interrupted));
    if (head == "$-1") return {};  // it has just expired
    const auto size = parse_unsigned(Bytes{head}.substr(1));
    if (expiry.is_error() || !size) return Error{fmt::format("cannot dump key {}: {}", quoted(key.name), head)};

    std::string& output = pipeline.output;
    if (key.importer) append_request(output, {"ASKING"});
    const std::string expires_at = integer_text(std::max<std::int64_t>(expiry.integer, 0));
    fmt::format_to(std::back_inserter(output), "*{}\r\n$7\r\nRESTORE\r\n${}\r\n{}\r\n${}\r\n{}\r\n{}\r\n",
                   replace_ ? 6 : 5, key.name.size(), key.name, expires_at.size(), expires_at, head);
    for (std::uint64_t remaining = *size + 2; remaining > 0;) {
        if (source_.input().empty()) {
            KEEL_TRY(source_.read_more());
        }
        const Bytes piece = source_.input().substr(0, remaining);
        output += piece;
        source_.consume(piece.size());
        remaining -= piece.size();
        if (output.size() < 64 * 1024) continue;
        if (const Status sent = send_output(node, output); !sent)
            return Error{fmt::format(
                "{}, while sending key {} of {} bytes (see proto-max-bulk-len and client-query-buffer-limit)",
                sent.error().text(), quoted(key.name.substr(0, 200)), *size)};
    }
    output += replace_ ? "$6\r\nABSTTL\r\n$7\r\nREPLACE\r\n" : "$6\r\nABSTTL\r\n";
    pipeline.keys.push_back(std::move(key));
    return {};
}

Status KeyCopier::handle_reply(Key key, const Destination::Node& node, const ReplyValue& reply) {
    const Bytes code = Bytes{reply.text}.substr(0, reply.text.find(' '));
    if (!reply.is_error() || code == "BUSYKEY") {
        ++(reply.is_error() ? counts_.existing : counts_.restored);
        return {};
    }
    if (code == "ERR" || code == "NOPERM") {
        report_failure(key.name, reply.text);
        return {};
    }
    key.importer.reset();
    if (code == "MOVED" || code == "ASK") {
        const std::string endpoint = reply.text.substr(reply.text.rfind(' ') + 1);
        KEEL_TRY(const client::Address other,
                 client::parse_address(endpoint.starts_with(':') && !endpoint.starts_with("::")
                                           ? node.address.host + endpoint
                                           : endpoint));
        if (code == "ASK")
            key.importer = other;
        else
            destination_.move_slot(slot_of(key.name), other);
    } else if (code != "TRYAGAIN" && code != "CLUSTERDOWN" && code != "LOADING" && code != "BUSY") {
        return Error{fmt::format("{} refuses RESTORE: {}", node.address.text(), reply.text)};
    }
    retry_reason_ = reply.text;
    retries_.push_back(std::move(key));
    return {};
}

void KeyCopier::report_failure(Bytes key, Bytes error) {
    if (++counts_.failed <= 20)
        fmt::print(stderr, "Cannot restore key {}: {}\n", quoted(key.substr(0, 200)), single_line(error));
}

Status KeyCopier::copy_libraries() {
    KEEL_TRY(const ReplyValue libraries, request(source_, {"FUNCTION", "LIST", "WITHCODE"}));
    for (const ReplyValue& library : libraries.elements) {
        client::Command load{"FUNCTION", "LOAD", client::field(library, "library_code").text};
        if (replace_) load.insert(load.end() - 1, "REPLACE");
        for (const client::Address& primary : destination_.primaries()) {
            KEEL_TRY(Destination::Node* const node, destination_.node(primary, 0));
            KEEL_TRY(const ReplyValue reply, node->connection->send(load));
            if (!reply.is_error()) counts_.libraries.insert(reply.text);
            if (reply.is_error() && (replace_ || !reply.text.ends_with("already exists")))
                return Error{fmt::format("{} refuses FUNCTION LOAD: {}", primary.text(), reply.text)};
        }
    }
    return {};
}

}  // namespace keel::backup
