// SPDX-License-Identifier: BSD-3-Clause
//
// All client connections: owns them from accept to close, and orders the work of an event-loop iteration (a turn).
//
//     wait:   ClientSockets
//     turn:   ready sockets, then the RunQueue ─> InputReader ─> RequestBatch ─> WriteQueue
//     flush:  WriteQueue ─> OutputWriter; ClientLimits evicts; closed connections are freed
//
// Each of these classes states its own invariants; README.md lists all of them. A part uses only the parts that are
// declared before it below (HeldOutput also gets two callbacks), and closes connections through the Sessions interface.
//
// Invariants:
//   1. A connection that ends during a turn is marked closing, and freed when the turn is over. By then no part holds
//      a pointer to it (bury, free_buried).
//   2. It is freed, and its socket closed, only after its last operation on an I/O thread has completed.
//   3. No connection is freed during a slow script (busy_responder.h): the turn is not over.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "conf/settings_view.h"
#include "server/clients/busy_responder.h"
#include "server/clients/client_limits.h"
#include "server/clients/client_sockets.h"
#include "server/clients/connection.h"
#include "server/clients/held_output.h"
#include "server/clients/input_reader.h"
#include "server/clients/io_completions.h"
#include "server/clients/io_offload.h"
#include "server/clients/output_writer.h"
#include "server/clients/request_batch.h"
#include "server/clients/run_queue.h"
#include "server/clients/turn_budget.h"
#include "server/clients/write_queue.h"
#include "server/clients/unix_sockets.h"
#include "server/core/shares.h"
#include "server/session/sessions.h"

namespace keel {

class Dispatcher;
class LazyFree;
class Poller;
struct Stats;

// A connection as the listener hands it over. The addresses are as CLIENT LIST shows them.
struct Accepted {
    int fd;
    std::string peer;
    std::string local;
    bool unix_socket = false;
    bool loopback = false;
    std::unique_ptr<TlsChannel> tls;  // null: plain
    Bytes refusal{};  // what it is told instead of being served, once its TLS stands; lives as long as the process
    ClientPort port = ClientPort::own;
    Bytes via{};  // see ConnectionSink::Incoming
};

class ClientSet final : public Sessions {
  public:
    ClientSet(Poller& poller, Dispatcher& dispatcher, const SettingsView& settings, Stats& stats, const Clock& clock,
              LazyFree& lazy_free, RequestTracer& tracer);
    ~ClientSet();

    // Takes over an accepted, non-blocking socket.
    Session& adopt(Accepted accepted);

    // Waits until a connection is ready or a bell rings, at most `most_ms` (0: not at all), and notes which connections
    // are, for turn(). True: a bell rang.
    bool wait(int most_ms);
    // One turn, at the moment `now_ms`: everything that is ready, and sessions that were woken. Returns how many
    // connections had something to do.
    std::size_t turn(std::int64_t now_ms);
    // See busy_responder.h. `recorded`: up to there the stream of changes was handed on (CommandStream). True: a bell rang.
    bool serve_while_busy(std::uint64_t recorded) { return busy_.serve(recorded); }
    // The stretch of others' requests is over: the script goes on, or has ended.
    void end_busy() { busy_.end(); }
    [[nodiscard]] bool threads_active() const { return offload_.active(); }
    // There is something to do without waiting: sessions that were woken, that sent more than one read took, or that
    // had no share in the turn.
    [[nodiscard]] bool has_more() const { return !run_queue_.empty() || !write_queue_.empty(); }
    // Writes what sessions have to say, frees those that ended. To be called at the end of each turn, and after
    // anything that may have written to a session.
    void flush();

    // ---- For commands ----

    [[nodiscard]] std::size_t count() const { return by_id_.size() - graves_.size(); }
    [[nodiscard]] const UnixSockets& unix_sockets() const { return unix_sockets_; }
    // Closes clients that hung up before now, without waiting for the turn that would notice it. To be called while Asio
    // is polled, when a newcomer finds no place.
    void close_gone();
    // Closes a throttled client that has hung up, and drops its requests. Such clients would otherwise fill
    // `maxclients` if their user times out and reconnects.
    void close_abandoned();
    // Whether the session's client has closed its connection, and may have done so long before the current request runs.
    [[nodiscard]] static bool has_left_while_waiting(const Session& session) {
        if (session.share.of == nullptr) return false;
        const auto& connection = static_cast<const Connection&>(session);
        return session.is_unreachable || (connection.has_waited && (connection.hung_up || session.ended));
    }
    // For the session of a connection: whether its input waits for the event loop.
    [[nodiscard]] static bool is_queued(const Session& session) { return static_cast<const Connection&>(session).resumed; }

    // ---- Sessions ----

    [[nodiscard]] Session* find(std::uint64_t id) const override;
    void each(absl::FunctionRef<void(Session&)> visit) const override;
    [[nodiscard]] std::uint64_t reserve_id() override { return next_id_++; }
    using Sessions::close;
    void close(Session& session, bool politely) override;
    void wrote_to(Session& session) override {
        if (session.client_class == ClientClass::replica) write_queue_.flag_replica();
        write_queue_.add(connection_of(session));
    }
    void pushed_to(Session& session) override;
    [[nodiscard]] bool is_sending(Session& session) const override { return connection_of(session).sending; }
    void wake(Session& session) override;
    void wake_all(Parked why) override;
    [[nodiscard]] Shares& shares() override { return shares_; }
    void assign_share(Session& session) override { shares().assign(session); }
    [[nodiscard]] bool admits_connection_of(const std::string& user, const Session& session) override {
        return shares().admit_connection(user, &session);
    }
    [[nodiscard]] const Shares& shares() const { return shares_; }

    // ---- Limits: see client_limits.h ----

    static constexpr std::size_t kOutputUncounted = ClientLimits::kOutputUncounted;
    void check_output(Session& session) { limits_.check_output(session); }
    void check_input(Session& session) { limits_.check_input(session, 0); }
    [[nodiscard]] TurnBudget& budget() { return budget_; }
    void evict_clients() { limits_.evict_clients(); }
    [[nodiscard]] std::size_t memory_bytes() const { return limits_.memory_bytes(); }
    [[nodiscard]] OversizedRequests& oversized() { return limits_.oversized(); }
    [[nodiscard]] std::size_t idle_bytes() const { return limits_.idle_bytes(); }
    bool close_largest(std::uint64_t bytes) override;
    void on_closed_for_memory(std::function<void()> note) { limits_.on_closed_for_memory(std::move(note)); }
    void set_pool(std::uint64_t pool_bytes, bool is_short) {
        limits_.set_pool(pool_bytes, is_short);
        budget_.set_pool(pool_bytes, is_short);
    }
    [[nodiscard]] std::size_t recent_max_input() const { return limits_.recent_max_input(); }
    [[nodiscard]] std::size_t recent_max_output() const { return limits_.recent_max_output(); }

    // ---- For the server ----

    [[nodiscard]] HeldReplies& held_replies() { return held_; }
    void cron(std::int64_t now_ms);

    // The process is to end: no request runs any more, in this turn either.
    void stop();
    // The end: writes what waits for at most `budget_us`, as far as clients take it, and reads nothing more.
    void drain(std::int64_t budget_us);

    // Told of each session when it comes, when it ends, and once more before it is freed: the rest of an EXEC in which
    // it ended may have entered it somewhere.
    void set_on_open(std::function<void(Session&)> hook) { on_open_ = std::move(hook); }
    void set_on_close(std::function<void(Session&)> hook) { on_close_ = std::move(hook); }
    // Told when a session's TLS stands, before anything that it sent runs, with the names that its certificate may be a
    // user by.
    void set_on_secured(InputReader::OnSecured hook) { reader_.set_on_secured(std::move(hook)); }

  private:
    [[nodiscard]] static bool is_gone(const Connection& connection);
    void serve_handshakes(std::size_t count_before);
    void free_buried();
    void free_output(Connection& connection);
    void bury(Connection& connection);
    void hang_up(Connection& connection);

    const SettingsView settings_;
    Stats& stats_;
    const Clock& clock_;
    LazyFree& lazy_free_;
    std::uint64_t next_id_ = 1;
    ConnectionMap by_id_;
    std::vector<Connection*> graves_;  // closed, but not freed yet
    UnixSockets unix_sockets_;
    std::function<void(Session&)> on_open_;
    std::function<void(Session&)> on_close_;

    Shares shares_;
    TurnBudget budget_;
    RunQueue run_queue_;
    WriteQueue write_queue_;
    ClientSockets sockets_;
    ClientLimits limits_;
    HeldOutput held_;
    IoOffload offload_;
    OutputWriter writer_;
    RequestBatch batch_;
    InputReader reader_;
    IoCompletions completions_;
    BusyResponder busy_;
};

}  // namespace keel
