// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/busy_responder.h"

#include <sys/epoll.h>

#include <array>

#include "server/clients/client_limits.h"
#include "server/clients/client_sockets.h"
#include "server/clients/input_reader.h"
#include "server/clients/io_completions.h"
#include "server/clients/io_offload.h"
#include "server/clients/output_writer.h"
#include "server/clients/request_batch.h"
#include "server/clients/run_queue.h"
#include "server/clients/write_queue.h"
#include "server/request/dispatch.h"
#include "server/session/sessions.h"

namespace keel {

bool BusyResponder::serve(std::uint64_t recorded) {
    deps_.completions.finish_all();
    deps_.offload.set_paused(true);
    active_ = true;
    recorded_ = recorded;
    write_all_early();
    answer_batch();
    // epoll will not report the remaining events of this iteration again.
    while (const auto event = deps_.reader.take_next_event()) on_ready(*connection_of(*event), event->events);
    answer_run_queue();
    return answer_new_events();
}

void BusyResponder::end() {
    active_ = false;
    deps_.offload.set_paused(false);
}

// The reply to a write of this iteration, and all output behind it, waits until that write is recorded.
void BusyResponder::write_early(Connection& connection) {
    deps_.write_queue.add(connection);
    if (connection.written_to <= recorded_) deps_.writer.write(connection);
}

// Includes replies from before the script. Clients that get pushes are skipped: a message may reveal a write.
void BusyResponder::write_all_early() {
    for (std::size_t i = 0; i < deps_.write_queue.size(); ++i) {
        Connection& connection = deps_.write_queue[i];
        const bool gets_pushes =
            connection.client_class != ClientClass::normal || connection.tracker || connection.monitor;
        if (!gets_pushes && !deps_.batch.is_using(connection) && !connection.buried) write_early(connection);
    }
}

void BusyResponder::answer_batch() {
    deps_.batch.take_other_requests([this](Connection& connection, Call& call) {
        deps_.dispatcher.execute_while_busy(connection, call);
        write_early(connection);
    });
    // From here on, the client whose input was being parsed is treated like any other.
    Connection* const interrupted = deps_.batch.take_interrupted_input();
    if (interrupted != nullptr && !interrupted->buried && interrupted->parked == Parked::no)
        answer_pending_input(*interrupted);
}

void BusyResponder::answer_run_queue() {
    for (Connection* connection : deps_.run_queue.snapshot()) {
        if (connection->buried || deps_.batch.is_using(*connection) || connection->parked != Parked::no) continue;
        if (connection->resumed) answer_pending_input(*connection);
        if (!connection->buried && connection->rereads && (connection->events & EPOLLIN) != 0) read(*connection);
    }
}

// Returns whether a wake-up descriptor of the Poller was among them.
bool BusyResponder::answer_new_events() {
    std::array<epoll_event, 64> buffer;
    bool poller_has_work = false;
    for (const epoll_event& event : deps_.sockets.poll(buffer, 0)) {
        if (Connection* const connection = connection_of(event))
            on_ready(*connection, event.events);
        else
            poller_has_work = true;
    }
    return poller_has_work;
}

void BusyResponder::on_ready(Connection& connection, std::uint32_t ready) {
    if (connection.buried) return;
    if ((ready & (EPOLLRDHUP | EPOLLPRI)) != 0) note_behind(connection, ready);
    const bool reads = (connection.events & EPOLLIN) != 0;
    if (deps_.batch.is_using(connection)) {
        if ((ready & EPOLLOUT) != 0) deps_.write_queue.add(connection);
        if (reads) return deps_.run_queue.read_again(connection);
        connection.ending = connection.ending || (ready & EPOLLRDHUP) != 0;
        return deps_.write_queue.add(connection);
    }
    if ((ready & (EPOLLERR | EPOLLHUP)) != 0 && (ready & EPOLLIN) == 0) {
        if (!connection.has_postponed_requests()) return deps_.sessions.close(connection);
        connection.ended = true;
    }
    if ((ready & EPOLLIN) != 0) return read(connection);
    if ((ready & EPOLLRDHUP) != 0) connection.ending = true;
    write_early(connection);
}

void BusyResponder::read(Connection& connection) {
    // Clients that are parked, are sending a large argument or do not read their output are served later.
    if (connection.parked != Parked::no || !connection.parser.wanted().empty())
        return deps_.run_queue.read_again(connection);
    if (connection.output.bytes() >= deps_.limits.max_output(connection)) return deps_.run_queue.read_again(connection);
    const bool received = deps_.reader.receive_pending(connection);
    if (connection.buried) return;
    if (received)
        answer_pending_input(connection);
    else
        deps_.limits.note_input(connection);
}

void BusyResponder::answer_pending_input(Connection& connection) {
    Session& session = connection;
    RequestParser& parser = connection.parser;
    const Bytes input = connection.input.bytes();
    std::size_t taken = 0;
    while (session.parked == Parked::no && !session.closing && !session.close_after_reply && !deps_.batch.stopped()) {
        if (session.output.bytes() >= deps_.limits.max_output(connection)) {
            deps_.run_queue.wake(connection);  // the rest runs after the script, or once the output is read
            break;
        }
        parser.limits().authenticated = session.authenticated;
        parser.limits().max_bulk_bytes = deps_.limits.max_bulk_bytes();
        const auto outcome = parser.next(input.substr(taken), words_);
        taken += parser.consumed();
        if (outcome == RequestParser::Outcome::error) {
            taken = input.size();
            deps_.batch.reply_protocol_error(connection);
        }
        if (outcome != RequestParser::Outcome::complete) break;
        Call call{.words = words_.view(parser.request().first, parser.request().count)};
        deps_.dispatcher.resolve(call);
        deps_.dispatcher.execute_while_busy(session, call);
        words_.clear();
    }
    words_.clear();
    connection.input.take(taken);
    deps_.limits.note_input(connection);
    if (!connection.buried) write_early(connection);
    if (connection.buried) connection.input.clear();
}

}  // namespace keel
