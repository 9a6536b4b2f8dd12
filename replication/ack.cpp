// SPDX-License-Identifier: BSD-3-Clause
#include "replication/ack.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>

#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "protocol/resp/request_writer.h"

namespace keel::repl {

std::string Ack::request() const {
    const std::string offset_text = std::to_string(offset - queued_bytes);
    const std::string queued_text = std::to_string(queued_bytes);
    const std::string on_disk_text = std::to_string(on_disk.value_or(0));
    const std::string epoch_text = std::to_string(epoch);
    const std::string archived_text = archived_ms == 0 ? std::string{} : std::to_string(archived_ms);
    absl::InlinedVector<Bytes, 13> words{"REPLCONF", "ACK", offset_text};
    const auto add = [&words](Bytes name, Bytes value) {
        words.push_back(name);
        words.push_back(value);
    };
    if (on_disk) add("FACK", on_disk_text);
    if (epoch != 0) add("EPOCH", epoch_text);
    if (promises_lease) add("LEASE", "1");
    if (wants_heartbeat) add("HEARTBEAT", "1");
    if (archived_ms != 0) add("keel-archived", archived_text);
    if (!echo_requests.empty()) add("ECHO", echo_requests);
    if (queued_bytes != 0) add("QUEUED", queued_text);
    std::string out;
    append_request(out, std::span<const Bytes>{words.data(), words.size()});
    return out;
}

std::optional<Ack> Ack::parse(std::span<const Bytes> arguments) {
    const auto offset = arguments.empty() ? std::nullopt : parse_integer(arguments[0]);
    if (!offset || *offset < 0) return std::nullopt;
    Ack ack{.offset = static_cast<std::uint64_t>(*offset)};
    for (std::size_t i = 1; i + 1 < arguments.size(); i += 2) {
        const Bytes name = arguments[i];
        const auto number =
            static_cast<std::uint64_t>(std::max<std::int64_t>(parse_integer(arguments[i + 1]).value_or(0), 0));
        if (equal_nocase(name, "fack"))
            ack.on_disk = number;
        else if (equal_nocase(name, "epoch"))
            ack.epoch = number;
        else if (equal_nocase(name, "lease"))
            ack.promises_lease = number == 1;
        else if (equal_nocase(name, "heartbeat"))
            ack.wants_heartbeat = number == 1;
        else if (equal_nocase(name, "keel-archived"))
            ack.archived_ms = static_cast<std::int64_t>(number);
        else if (equal_nocase(name, "echo"))
            add_echo_requests(ack.echo_requests, arguments[i + 1]);
        else if (equal_nocase(name, "queued"))
            ack.queued_bytes = number;
    }
    ack.offset += ack.queued_bytes;
    return ack;
}

void add_echo_requests(std::string& list, Bytes requests) {
    constexpr std::size_t kMaxBytes = std::size_t{16} * 1024;
    const bool is_printable =
        std::all_of(requests.begin(), requests.end(), [](char c) { return c > ' ' && c < '\x7f'; });
    if (requests.empty() || !is_printable || list.size() + requests.size() >= kMaxBytes) return;
    if (!list.empty()) list += ',';
    list += requests;
}

}  // namespace keel::repl
