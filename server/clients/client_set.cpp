// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/client_set.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "conf/settings/observation.h"
#include "datatypes/keyspace/lazy_free.h"
#include "protocol/base/clock.h"
#include "server/metrics/cycle_clock.h"
#include "server/metrics/stats.h"
#include "server/net/poller.h"
#include "server/net/tls_channel.h"

namespace keel {

ClientSet::ClientSet(Poller& poller, Dispatcher& dispatcher, const SettingsView& settings, Stats& stats, const Clock& clock,
                     LazyFree& lazy_free, RequestTracer& tracer)
    : settings_(settings),
      stats_(stats),
      clock_(clock),
      lazy_free_(lazy_free),
      shares_(*this, clock),
      budget_(stats, settings.debug.iteration_budget_us),
      sockets_(poller.epoll_descriptor(), settings, stats, clock),
      limits_({*this, by_id_, settings, stats, clock}),
      held_({*this, by_id_, write_queue_, stats, clock, tracer, [this] { completions_.finish_all(); },
             [this](Connection& connection) { writer_.write(connection); }}),
      offload_({sockets_, write_queue_, limits_, held_, dispatcher, settings, clock}),
      writer_({*this, sockets_, write_queue_, run_queue_, budget_, limits_, held_, offload_, stats}),
      batch_({*this, dispatcher, run_queue_, write_queue_, budget_, limits_, shares_, settings, stats, clock}),
      reader_({*this, sockets_, run_queue_, write_queue_, budget_, limits_, offload_, batch_, settings, stats}),
      completions_({offload_, reader_, batch_, writer_, run_queue_, write_queue_, budget_, stats}),
      busy_({*this, dispatcher, sockets_, run_queue_, write_queue_, limits_, offload_, completions_, reader_, batch_,
             writer_}) {}

ClientSet::~ClientSet() {
    offload_.join_threads();
    for (const auto& [id, connection] : by_id_) ::close(connection->fd);
}

Session& ClientSet::adopt(Accepted accepted) {
    const std::uint64_t id = next_id_++;
    RequestLimits limits;
    limits.max_bulk_bytes = settings_.clients.max_bulk_bytes;
    const bool tls = accepted.tls != nullptr;
    auto owned = std::make_unique<Connection>(id, accepted.fd, std::move(accepted.tls), limits,
                                              TurnBudget::kConnectionBytes);
    Connection& connection = *owned;
    Session& session = connection;
    session.peer_address = std::move(accepted.peer);
    session.local_address = std::move(accepted.local);
    session.unix_socket = accepted.unix_socket;
    if (session.unix_socket) unix_sockets_.note_open();
    session.loopback = accepted.loopback;
    session.tls = tls;
    session.port = accepted.port;
    if (accepted.port == ClientPort::primary)
        session.move = std::make_unique<MoveState>(MoveState{.via = std::string{accepted.via}});
    session.output.set_bounded(true);
    connection.output_mark = std::min(connection.output_mark, limits_.high_water(connection));
    connection.refusal = accepted.refusal;
    session.created_ms = session.last_used_ms = clock_.wall_ms();
    if (on_open_) on_open_(session);
    shares_.assign(session);
    by_id_.emplace(id, std::move(owned));
    limits_.account(connection);
    if (!sockets_.add(connection)) close(session);
    ++stats_.connections_received;
    return session;
}

Session* ClientSet::find(std::uint64_t id) const {
    const auto found = by_id_.find(id);
    if (found == by_id_.end() || found->second->closing) return nullptr;
    return found->second.get();
}

void ClientSet::each(absl::FunctionRef<void(Session&)> visit) const {
    for (const auto& [id, connection] : by_id_) {
        if (!connection->closing) visit(*connection);
    }
}

void ClientSet::pushed_to(Session& session) {
    wrote_to(session);
    if (session.output.has_overflowed() && !session.closing) [[unlikely]]
        return limits_.close_for_memory(connection_of(session));
    limits_.check_output(session);
}

// The reply of a blocked or sliced command has not passed the checks of RequestBatch.
void ClientSet::wake(Session& session) {
    Connection& connection = connection_of(session);
    const bool has_late_reply = session.parked == Parked::no;
    connection.has_waited = true;
    if (has_late_reply && session.has_ceiling) [[unlikely]]
        shares_.charge_late_reply(session);
    if (!has_late_reply || session.output.bytes() < limits_.high_water(connection)) return run_queue_.wake(connection);
    session.parked = Parked::output;
    write_queue_.add(connection);  // the writer resumes it
}

void ClientSet::wake_all(Parked why) {
    for (const auto& [id, connection] : by_id_) {
        if (connection->parked == why) wake(*connection);
    }
}

// ---- A turn ----

bool ClientSet::wait(int most_ms) {
    if (offload_.needs_resize()) [[unlikely]] {
        completions_.finish_and_forget();
        offload_.resize();
        most_ms = 0;  // what the old threads brought back is still to be served
    }
    sockets_.clear_ready();
    if (offload_.has_threads())
        offload_.wait(most_ms, !graves_.empty(), completions_.received_jobs() > 0);
    else if (settings_.network.io_batch_wait_us > 0)
        sockets_.wait_for_batch(most_ms);
    else
        sockets_.wait(most_ms);
    return sockets_.drop_poller_wakeups();
}

std::size_t ClientSet::turn(std::int64_t now_ms) {
    budget_.set_now(now_ms);
    stats_.loop.clients_us = 0;
    const std::size_t sent = offload_.has_threads() ? completions_.collect() : 0;
    const std::size_t returned = completions_.received_jobs();
    const std::span<const epoll_event> ready = sockets_.take_ready();
    if ((ready.size() + returned == 0 && !has_more()) || batch_.stopped()) return sent;
    const std::uint64_t started = CycleClock::ticks();
    const std::uint64_t executed_before = stats_.loop.execute_ns + stats_.loop.record_ns;
    const std::uint64_t passes_before = stats_.parse_passes;

    const std::span<Connection* const> queued = run_queue_.begin_turn(shares_.has_several_users());
    const std::size_t handshakes_before = run_queue_.handshake_count();
    budget_.set_contended(run_queue_.is_contended());
    budget_.refill();
    if (offload_.has_threads()) offload_.begin_turn(ready);
    reader_.serve_ready(ready);
    offload_.submit_receives();
    if (returned > 0) completions_.run_received();

    std::size_t served = 0;
    for (; served < queued.size(); ++served) {
        // New input, each replica and the queued clients have a budget each, so the first client always makes progress.
        if (served <= run_queue_.replicas()) {
            batch_.run();
            run_queue_.end_new_input();
            budget_.refill();
        }
        if (queued[served]->resumed) batch_.run();  // it would lose its place if it were postponed again
        if (budget_.spent()) break;
        reader_.serve_queued(*queued[served]);
    }
    if (queued.empty()) budget_.refill();  // for the last batch of new input
    offload_.submit_receives();
    batch_.run();
    run_queue_.end_turn(served);
    if (run_queue_.handshake_count() != 0) [[unlikely]]
        serve_handshakes(handshakes_before);

    const std::uint64_t took = CycleClock::ns(CycleClock::ticks() - started);
    const std::uint64_t executed = stats_.loop.execute_ns + stats_.loop.record_ns - executed_before;
    stats_.loop.clients_us = static_cast<std::int64_t>(took / 1000);
    stats_.loop.read_ns += took > executed ? took - executed : 0;
    if (stats_.parse_passes != passes_before) ++stats_.loop.cycles_with_input;
    return served + ready.size() + returned + sent;
}

// They have a budget of their own, so that neither they nor the connected clients can starve the others.
// After a burst of them, the events of connected clients may still wait in the kernel, and go first.
[[gnu::noinline]] void ClientSet::serve_handshakes(std::size_t count_before) {
    constexpr std::size_t kBurst = 128;
    if (run_queue_.handshake_count() >= count_before + kBurst) return;
    budget_.refill();
    for (std::size_t left = run_queue_.handshake_count(); left > 0 && !budget_.spent(); --left) {
        if (Connection* const connection = run_queue_.take_handshake()) reader_.serve_handshake(*connection);
    }
    offload_.submit_receives();
    batch_.run();
}

void ClientSet::flush() {
    if (busy_.active()) return busy_.write_all_early();  // in the middle of a turn: no connection is freed
    writer_.write_queued();
    limits_.evict_clients();
    free_buried();
}

void ClientSet::cron(std::int64_t now_ms) {
    limits_.cron(now_ms);
    offload_.cron();
    unix_sockets_.sweep(256);
}

// ---- Closing connections ----

void ClientSet::close(Session& session, bool politely) {
    Connection& connection = connection_of(session);
    if (politely && !session.closing) {
        session.close_after_reply = true;
        return wrote_to(session);
    }
    if (!session.closing) {
        session.closing = true;
        if (on_close_) on_close_(session);
    }
    bury(connection);
}

void ClientSet::bury(Connection& connection) {
    if (connection.buried) return;
    connection.buried = true;
    limits_.release(connection);
    shares_.release(connection);
    sockets_.remove(connection);
    batch_.remove(connection);
    run_queue_.remove(connection);
    graves_.push_back(&connection);
    if (!busy_.active()) return;
    // It is freed when the script is over. Neither its peer nor memory and descriptors need wait for that.
    hang_up(connection);
    free_output(connection);
    connection.output.clear();
}

bool ClientSet::close_largest(std::uint64_t bytes) {
    const std::size_t earlier = graves_.size();
    if (!limits_.close_largest(bytes)) return false;
    for (Connection* const connection : std::span{graves_}.subspan(earlier)) {
        if (!connection->sending) free_output(*connection);
    }
    return true;
}

void ClientSet::hang_up(Connection& connection) {
    if (connection.tls != nullptr) connection.tls->say_goodbye(connection.fd);
    if (connection.unix_socket) unix_sockets_.note_close(connection.fd);
    ::close(std::exchange(connection.fd, -1));
}

void ClientSet::free_buried() {
    if (graves_.empty()) [[likely]]
        return;
    write_queue_.remove_closed();
    held_.remove_closed();
    std::size_t lent = 0;
    // on_close_ may close other connections. Those are still in the queues, and are freed by the next call.
    const std::size_t count = graves_.size();
    for (std::size_t i = 0; i < count; ++i) {
        Connection* const connection = graves_[i];
        if (connection->reading || connection->sending) {
            graves_[lent++] = connection;
            continue;
        }
        if (on_close_) on_close_(*connection);
        if (connection->fd >= 0) hang_up(*connection);
        free_output(*connection);
        by_id_.erase(connection->id);
    }
    graves_.erase(graves_.begin() + static_cast<std::ptrdiff_t>(lent),
                  graves_.begin() + static_cast<std::ptrdiff_t>(count));
}

// What a client did not read may be gigabytes, whose freeing takes tenths of a second.
void ClientSet::free_output(Connection& connection) {
    constexpr std::size_t kMuch = 1024 * 1024;
    const std::size_t bytes = connection.output.memory_bytes();
    if (bytes < kMuch) [[likely]]
        return;
    lazy_free_.submit(
        1, [owned = std::make_shared<OutputBuffer>(std::move(connection.output))] {}, bytes);
}

// It has nothing left, and its peer has hung up. Who only closed its sending side gets the answers to what it sent before.
bool ClientSet::is_gone(const Connection& connection) {
    char byte = 0;
    return has_nothing_left(connection) && ::recv(connection.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

void ClientSet::close_gone() {
    if (batch_.is_running()) return;  // in the middle of a turn, which sees to them itself
    completions_.finish_all();
    for (const epoll_event& event : sockets_.ready()) {
        Connection* const connection = connection_of(event);
        if (connection != nullptr && (event.events & EPOLLRDHUP) != 0 && is_gone(*connection)) close(*connection);
    }
    std::array<epoll_event, 256> fresh;
    for (const epoll_event& event : sockets_.poll(fresh, 0)) {
        if (event.data.ptr == nullptr) continue;  // a bell for Asio, which runs now
        auto& connection = *connection_of(event);
        if (connection.buried) continue;
        const bool hung_up = (event.events & EPOLLRDHUP) != 0;
        if (hung_up && is_gone(connection)) {
            close(connection);
            continue;
        }
        // Nobody tells of these again: the next turn has to look.
        if (hung_up) note_behind(connection, event.events);
        if ((event.events & EPOLLIN) != 0)
            run_queue_.read_again(connection);
        else
            connection.ending = connection.ending || hung_up;
        if ((event.events & ~EPOLLIN) != 0) wrote_to(connection);
    }
}

void ClientSet::close_abandoned() {
    if (batch_.is_running()) return;
    Session* abandoned = shares_.last_throttled([](Session& session) { return connection_of(session).hung_up; });
    if (abandoned == nullptr && shares_.has_ceilings()) {  // a sliced read waits for the ceiling in its lane
        each([&abandoned](Session& session) {
            const bool is_throttled = session.is_slicing && session.has_ceiling && session.share.of->may_be_in_debt();
            if (is_throttled && connection_of(session).hung_up) abandoned = &session;
        });
    }
    if (abandoned != nullptr) close(*abandoned);
}

// ---- The end ----

void ClientSet::stop() {
    batch_.stop();
    offload_.stop();
}

void ClientSet::drain(std::int64_t budget_us) {
    completions_.finish_all();
    held_.set_committed({});  // no acknowledgement is read any more
    flush();
    const std::int64_t end_us = clock_.steady_us() + budget_us;
    for (;;) {
        bool waiting = false;
        for (const auto& [id, connection] : by_id_) {
            const bool has_output = connection->has_output() && !connection->closing;
            waiting = waiting || has_output;
            if (!connection->buried) sockets_.watch(*connection, has_output ? std::uint32_t{EPOLLOUT} : 0U);
        }
        const std::int64_t left_us = end_us - clock_.steady_us();
        if (!waiting || left_us <= 0) return;
        std::array<epoll_event, 256> ready;
        for (const epoll_event& event : sockets_.poll(ready, static_cast<int>(left_us / 1000) + 1)) {
            if (event.data.ptr == nullptr) continue;  // a bell: it is not heard any more
            auto& connection = *connection_of(event);
            if ((event.events & EPOLLOUT) != 0)
                wrote_to(connection);
            else
                close(connection);
        }
        flush();
    }
}

}  // namespace keel
