// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/client_info.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>

#include "datatypes/command/registry.h"
#include "protocol/base/user_data.h"
#include "server/session/session.h"

namespace keel {

std::string client_flags(const Session& session) {
    std::string out;
    if (session.monitor)
        out += 'O';
    else if (session.client_class == ClientClass::replica)
        out += 'S';
    if (session.client_class == ClientClass::primary) out += 'M';
    if (session.subscribed()) out += 'P';
    if (session.in_transaction()) out += 'x';
    if (session.parked != Parked::no && session.parked != Parked::output) out += 'b';
    if (session.parked == Parked::throttled) out += 'L';
    if (session.tracker) out += 't';
    if (session.tracker && session.tracker->broken) out += 'R';
    if (session.tracker && session.tracker->broadcast) out += 'B';
    if (session.transaction && session.transaction->broken) out += 'd';
    if (session.close_after_reply) out += 'c';
    if (session.closing) out += 'A';
    if (session.unix_socket) out += 'U';
    if (session.reads_replica) out += 'r';
    if (session.import_source) out += 'I';
    if (session.import_slots != nullptr) out += 'i';
    if (session.is_slot_export) out += 'E';
    if (session.no_evict) out += 'e';
    if (session.no_touch) out += 'T';
    return out.empty() ? "N" : out;
}

std::optional<ClientClass> client_class_of(Bytes word) {
    if (equal_nocase(word, "normal")) return ClientClass::normal;
    if (equal_nocase(word, "slave") || equal_nocase(word, "replica")) return ClientClass::replica;
    if (equal_nocase(word, "pubsub")) return ClientClass::pubsub;
    if (equal_nocase(word, "master") || equal_nocase(word, "primary")) return ClientClass::primary;
    return std::nullopt;
}

namespace {

// Output that fits the first chunk is what Redis calls the reply buffer, all beyond it the reply list.
struct OutputFigures {
    std::size_t buffer_size, buffer_used, list_chunks, list_bytes;
};

OutputFigures output_figures(const OutputBuffer& output) {
    if (output.chunk_count() <= 1 && output.memory_bytes() <= OutputBuffer::kFirstChunk) {
        return {output.memory_bytes(), output.bytes(), 0, 0};
    }
    return {0, 0, output.chunk_count(), output.memory_bytes()};
}

}  // namespace

std::string client_line(const Session& session, std::int64_t now_ms, bool for_log, std::uint64_t stream_bytes,
                        std::size_t max_name_bytes) {
    const auto shown = [for_log, max_name_bytes](Bytes name) {
        name = name.substr(0, max_name_bytes);
        return for_log ? user_data(name) : std::string{name};
    };
    const auto seconds_since = [now_ms](std::int64_t then_ms) {
        return std::max<std::int64_t>(now_ms - then_ms, 0) / 1000;
    };
    const OutputFigures out = output_figures(session.output);
    std::string line;
    line.reserve(512);
    line += fmt::format("id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} capa={} db={}", session.id,
                        session.peer_address, session.local_address, session.fd, shown(session.name),
                        seconds_since(session.created_ms), seconds_since(session.last_used_ms), client_flags(session),
                        session.understands_redirect ? "r" : "", session.db_index);
    line += fmt::format(" sub={} psub={} ssub={} multi={} watch={}", session.channels, session.patterns,
                        session.shard_channels,
                        session.in_transaction() ? static_cast<std::int64_t>(session.transaction->queue.size()) : -1,
                        session.transaction ? session.transaction->watched.size() : 0);
    line += fmt::format(" qbuf={} qbuf-free={} argv-mem={} multi-mem={}", session.input_bytes,
                        session.input_capacity - std::min(session.input_bytes, session.input_capacity),
                        session.argument_bytes + session.waiting_bytes,
                        session.transaction ? session.transaction->memory_bytes() : 0);
    line += fmt::format(" rbs={} rbp={} obl={} oll={} omem={} tot-mem={}", out.buffer_size, session.output_peak_bytes,
                        out.buffer_used, out.list_chunks, out.list_bytes + session.held_bytes + stream_bytes,
                        session.memory_bytes() + stream_bytes);
    line += fmt::format(
        " events={}{} cmd={} user={} redir={} resp={}", session.reads ? "r" : "", session.writes ? "w" : "",
        session.last_command == nullptr ? Bytes{"NULL"} : session.last_command->name(), shown(session.user_name()),
        session.tracker ? static_cast<std::int64_t>(session.tracker->redirect) : -1, session.reply.protocol());
    line += fmt::format(" lib-name={} lib-ver={} tot-net-in={} tot-net-out={} tot-cmds={}", shown(session.lib_name),
                        shown(session.lib_ver), session.bytes_in, session.bytes_out, session.commands);
    OutputBuffer::ReferencedBytes referenced;
    session.output.add_referenced_bytes(referenced);
    line += fmt::format(" omem-shared={} omem-unshared={}", referenced.total, referenced.sole_owner);
    if (session.move && !session.move->via.empty()) line += " via=" + session.move->via;
    return line;
}

}  // namespace keel
