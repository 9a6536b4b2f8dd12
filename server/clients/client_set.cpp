// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/client_set.h"

#include <absl/cleanup/cleanup.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "conf/settings/memory.h"
#include "conf/settings/tls.h"
#include "datatypes/encodings/used_memory.h"
#include "datatypes/keyspace/lazy_free.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/user_data.h"
#include "protocol/resp/errors.h"
#include "server/metrics/cycle_clock.h"
#include "server/metrics/stats.h"
#include "server/net/poller.h"
#include "server/net/tls_channel.h"
#include "server/request/dispatch.h"
#include "server/session/client_info.h"

namespace keel {

namespace {

// A request as multibulk, for one that has to wait behind its session.
void encode(std::span<const Bytes> words, std::string& out) {
    out += '*' + std::to_string(words.size()) + "\r\n";
    for (const Bytes word : words) {
        out += '$' + std::to_string(word.size()) + "\r\n";
        out += word;
        out += "\r\n";
    }
}

std::size_t encoded_bytes(std::span<const Bytes> words) {
    const auto digits = [](std::size_t n) { return integer_text(static_cast<std::int64_t>(n)).size(); };
    std::size_t bytes = 3 + digits(words.size());
    for (const Bytes word : words) bytes += 5 + digits(word.size()) + word.size();
    return bytes;
}

}  // namespace

ClientSet::ClientSet(Poller& poller, Dispatcher& dispatcher, const SettingsView& settings, Stats& stats, const Clock& clock,
                     LazyFree& lazy_free)
    : dispatcher_(dispatcher),
      settings_(settings),
      stats_(stats),
      clock_(clock),
      lazy_free_(lazy_free),
      epoll_(poller.epoll_descriptor()),
      shared_(kSharedBytes) {
    batch_.reserve(kBatch);
}

ClientSet::~ClientSet() {
    threads_.reset();
    for (const auto& [id, connection] : by_id_) ::close(connection->fd);
}

Connection& ClientSet::of(Session& session) { return static_cast<Connection&>(session); }

Session& ClientSet::adopt(Accepted accepted) {
    const std::uint64_t id = next_id_++;
    RequestLimits limits;
    limits.max_bulk_bytes = settings_.clients.max_bulk_bytes;
    const bool tls = accepted.tls != nullptr;
    auto owned = std::make_unique<Connection>(id, accepted.fd, std::move(accepted.tls), limits, kShareBytes);
    Connection& connection = *owned;
    Session& session = connection;
    session.peer_address = std::move(accepted.peer);
    session.local_address = std::move(accepted.local);
    session.unix_socket = accepted.unix_socket;
    session.loopback = accepted.loopback;
    session.tls = tls;
    connection.refusal = accepted.refusal;
    session.created_ms = session.last_used_ms = clock_.wall_ms();
    if (on_open_) on_open_(session);
    by_id_.emplace(id, std::move(owned));
    account(connection);
    connection.events = EPOLLIN | EPOLLRDHUP;
    epoll_event event{.events = connection.events | EPOLLPRI | EPOLLET, .data = {.ptr = &connection}};
    if (epoll_ctl(epoll_, EPOLL_CTL_ADD, accepted.fd, &event) != 0) close(session);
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

// ---- A turn ----

// Adds to those that are ready.
void ClientSet::wait_for_ready(int most_ms) {
    const int count =
        epoll_wait(epoll_, ready_.data() + ready_count_, static_cast<int>(ready_.size() - ready_count_), most_ms);
    ready_count_ += static_cast<std::size_t>(std::max(count, 0));
}

void ClientSet::wait_for_batch(int most_ms) {
    const std::int64_t wait_us = batch_wait_.next_us(clock_.steady_us(), settings_.network.io_batch_wait_us);
    if (wait_us > 0 && most_ms != 0) {
        // Linux lets the sleep of a thread last 50 us longer, unless it is told otherwise.
        if (stats_.batch_waits++ == 0) prctl(PR_SET_TIMERSLACK, 1UL);
        const timespec time{0, wait_us * 1000};
        nanosleep(&time, nullptr);
    }
    wait_for_ready(most_ms);
    for (const epoll_event& event : std::span{ready_.data(), ready_count_}) {
        if (event.data.ptr != nullptr) batch_wait_.note(static_cast<Connection*>(event.data.ptr)->arrivals);
    }
}

bool ClientSet::wait(int most_ms) {
    if (threads_wanted_ != settings_.network.io_threads) [[unlikely]] {
        set_threads();
        most_ms = 0;  // what the old threads brought back is still to be served
    }
    ready_count_ = 0;
    if (threads_ != nullptr)
        wait_beside_threads(most_ms);
    else if (settings_.network.io_batch_wait_us > 0)
        wait_for_batch(most_ms);
    else
        wait_for_ready(most_ms);
    bool rang = false;
    for (std::size_t i = 0; i < ready_count_;) {
        if (ready_[i].data.ptr != nullptr) [[likely]] {
            ++i;
            continue;
        }
        rang = true;
        ready_[i] = ready_[--ready_count_];
    }
    return rang;
}

std::size_t ClientSet::turn(std::int64_t now_ms) {
    turn_ms_ = now_ms;
    const std::size_t sent = threads_ != nullptr ? take_jobs() : 0;
    const std::size_t returned = returned_.size();
    const std::size_t count = std::exchange(ready_count_, 0);
    if ((count + returned == 0 && !has_more()) || stopped_) return sent;
    const std::uint64_t started = CycleClock::ticks();
    const std::uint64_t executed_before = stats_.loop.execute_ns + stats_.loop.record_ns;
    const std::uint64_t passes_before = stats_.parse_passes;

    // Taken out first: whoever is left over below, or comes to wait meanwhile, stands behind them.
    serving_.clear();
    serving_.swap(waiting_);
    begin_share();
    if (threads_ != nullptr) begin_lending(count);
    ready_at_ = 0;
    ready_end_ = count;
    ahead_end_ = 0;
    while (ready_at_ < ready_end_) {
        if (!has_ahead()) receive_ahead();
        if (ready_at_ == ready_end_) break;  // a script that ran for long had them answered meanwhile
        if (lends_) fetch_next();
        const epoll_event event = ready_[ready_at_];
        const Received ahead = ahead_[ready_at_++];
        if (event.data.ptr != nullptr) on_ready(*static_cast<Connection*>(event.data.ptr), event.events, ahead);
    }
    submit(receives_);
    if (returned > 0) run_returned();
    begin_share();
    std::size_t served = 0;
    for (; served < serving_.size() && !share_spent(); ++served) serve(*serving_[served]);
    submit(receives_);
    run_batch();
    waiting_.insert(waiting_.begin(), serving_.begin() + static_cast<std::ptrdiff_t>(served), serving_.end());
    serving_.clear();
    // Whoever ended meanwhile is freed before the next turn.
    std::erase_if(waiting_, [](const Connection* connection) { return connection->buried; });
    const std::uint64_t took = CycleClock::ns(CycleClock::ticks() - started);
    const std::uint64_t executed = stats_.loop.execute_ns + stats_.loop.record_ns - executed_before;
    stats_.loop.read_ns += took > executed ? took - executed : 0;
    if (stats_.parse_passes != passes_before) ++stats_.loop.cycles_with_input;
    return served + count + returned + sent;
}

void ClientSet::begin_share() {
    share_ns_end_ = stats_.loop.execute_ns + kTurnNs;
    share_bytes_end_ = stats_.bytes_in + kTurnBytesIn;
}

bool ClientSet::share_spent() const {
    return stats_.loop.execute_ns >= share_ns_end_ || stats_.bytes_in >= share_bytes_end_;
}

// One of those who wait for their turn.
void ClientSet::serve(Connection& connection) {
    if (connection.buried) return;
    const bool resumes = std::exchange(connection.resumed, false);
    const bool rereads = std::exchange(connection.rereads, false);
    if (resumes) {
        process_own(connection);
        if (connection.ended) wrote_to(connection);
    }
    // One that is not read from now is told of what it has when it is watched again.
    if (rereads && !connection.buried && (connection.events & EPOLLIN) != 0) read(connection);
}

// Without input that waits, and without another way to read.
bool ClientSet::reads_shared(Connection& connection) {
    return connection.input.empty() && connection.parked == Parked::no && !connection.resumed &&
           connection.parser.wanted().empty();
}

// Those that are ready next: up to kReadsAhead reads at once, into the shared buffer.
void ClientSet::receive_ahead() {
    const std::size_t end = std::min(ready_end_, ready_at_ + kReadsAhead);
    const bool batched = end - ready_at_ >= kWorthBatching && !lends_ && batches_io();
    if (batched) {
        if (batch_.empty()) shared_used_ = 0;
        if (kSharedBytes - shared_used_ < (end - ready_at_) * kReadStride) {
            run_batch();
            shared_used_ = 0;
            if (ready_at_ == ready_end_) return;
        }
    }
    ahead_end_ = end;
    for (std::size_t i = ready_at_; i < ahead_end_; ++i) ahead_[i].at = nullptr;
    if (!batched) return;
    for (std::size_t i = ready_at_; i < ahead_end_; ++i) {
        auto* const connection = static_cast<Connection*>(ready_[i].data.ptr);
        if (connection == nullptr || (ready_[i].events & EPOLLIN) == 0 || connection->buried) continue;
        if (connection->tls != nullptr || connection->reading || !reads_shared(*connection)) continue;
        ahead_[i].at = shared_.data() + shared_used_;
        shared_used_ += kReadStride;
        io_.receive(connection->fd, {ahead_[i].at, kReadBytes}, connection->unix_socket);
    }
    if (io_.size() == 0) return;
    const std::span<const int> results = io_.run();
    std::size_t next = 0;
    for (std::size_t i = ready_at_; i < ahead_end_; ++i) {
        if (ahead_[i].at == nullptr) continue;
        if (io_.was_cut(next)) static_cast<Connection*>(ready_[i].data.ptr)->more_behind = true;
        ahead_[i].result = results[next++];
        if (ahead_[i].result == IoBatch::kNotDone) ahead_[i].at = nullptr;
    }
}

void ClientSet::take_received(Connection& connection, const Received& ahead) {
    // Meanwhile others' requests ran: the turn may be used up, or this session be told to wait.
    if (share_spent() || !reads_shared(connection)) [[unlikely]]
        return keep_received(connection, ahead);
    std::size_t got = 0;
    ++stats_.reads;
    if (received(connection, ahead.result, -ahead.result, kReadBytes, got)) process(connection, {ahead.at, got});
}

// For later, as input that waits.
void ClientSet::keep_received(Connection& connection, const Received& ahead) {
    std::size_t got = 0;
    ++stats_.reads;
    if (!received(connection, ahead.result, -ahead.result, kReadBytes, got)) return;
    connection.input.append({ahead.at, got});
    note_input(connection);
    if (connection.parked == Parked::no) wake(connection);
}

void ClientSet::note_behind(Connection& connection, std::uint32_t ready) {
    connection.hung_up = connection.hung_up || (ready & EPOLLRDHUP) != 0;
    connection.more_behind = true;
}

void ClientSet::on_ready(Connection& connection, std::uint32_t ready, const Received& ahead) {
    if (connection.buried) return;
    if ((ready & (EPOLLERR | EPOLLHUP)) != 0 && (ready & EPOLLIN) == 0) return close(connection);
    if ((ready & EPOLLOUT) != 0) wrote_to(connection);
    if ((ready & (EPOLLRDHUP | EPOLLPRI)) != 0) [[unlikely]]
        note_behind(connection, ready);
    if (ahead.at != nullptr) return take_received(connection, ahead);
    if ((ready & EPOLLIN) != 0) return share_spent() ? read_again(connection) : read(connection);
    // The peer closed its sending side while we do not read from it, because it has much to read first.
    if ((ready & EPOLLRDHUP) == 0) return;
    connection.ending = true;
    wrote_to(connection);
}

void ClientSet::read(Connection& connection) {
    if (threads_ != nullptr && lends_read(connection)) return;
    // It had its share, and goes on by itself with what it sent: more than that may wait in the socket.
    const bool had_share = connection.parked == Parked::output && connection.output_queued;
    if (connection.resumed || had_share) return read_again(connection);
    ++stats_.reads;
    if (const auto room = connection.parser.wanted(); !room.empty()) return read_large(connection, room);
    if (!connection.input.empty() || connection.parked != Parked::no) return read_own(connection);
    read_shared(connection);
}

// False: nothing came, or the connection ended.
bool ClientSet::receive(Connection& connection, char* to, std::size_t room, std::size_t& got) {
    const ssize_t result =
        connection.tls == nullptr ? connection.receive({to, room}) : receive_tls(connection, {to, room});
    return received(connection, result, errno, room, got);
}

bool ClientSet::received(Connection& connection, ssize_t result, int failure, std::size_t room, std::size_t& got) {
    if (result <= 0) {
        if (result < 0 && failure == EINTR) read_again(connection);
        if (result < 0 && (failure == EAGAIN || failure == EINTR)) return false;
        // Who waits for something has gone; who has much to read may only have said all it wants.
        const bool waits = connection.parked == Parked::paused || connection.parked == Parked::blocked;
        if (result < 0 || waits) {
            // What was read before the connection broke runs: the client may not even have wanted replies.
            if (running_ == nullptr && connection.input.empty()) run_batch();
            close(connection);
        } else {
            connection.ended = true;
            wrote_to(connection);  // which closes it once it has nothing left to do:
            if (running_ == nullptr && connection.input.empty()) {
                run_batch();  // mostly now, so that requests behind this one don't count it (INFO, PUBLISH)
                if (has_nothing_left(connection)) close(connection);
            }
        }
        return false;
    }
    got = static_cast<std::size_t>(result);
    connection.bytes_in += got;
    connection.last_used_ms = turn_ms_;
    stats_.bytes_in += got;
    // A read that came back short has emptied the socket, but for the end that may stand behind it, and where it was cut.
    if (got == room || connection.more_behind) [[unlikely]] {
        if (got < room) connection.more_behind = connection.hung_up;
        read_again(connection);
    }
    return true;
}

// Handshakes and keys cost more than bytes tell: what they took is part of the turn's share.
ssize_t ClientSet::receive_tls(Connection& connection, std::span<char> room) {
    const std::uint64_t started = CycleClock::ticks();
    const ssize_t result = connection.receive(room);
    const int failure = errno;
    share_ns_end_ -= std::min(share_ns_end_, CycleClock::ns(CycleClock::ticks() - started));
    note_tls(connection, result < 0 && failure == EPROTO);
    errno = failure;
    return result;
}

// What else became of a receive.
void ClientSet::note_tls(Connection& connection, bool failed) {
    TlsChannel& tls = *connection.tls;
    if (failed) {
        log_warning("Error {} a client connection: {} (addr={} laddr={})",
                    tls.established() ? "reading from" : "accepting", tls.error(), connection.peer_address,
                    connection.local_address);
    }
    // A part of a record came: behind it may stand the rest, or the end.
    if (tls.more() || (tls.took() && connection.hung_up)) read_again(connection);
    if (tls.unsent()) wrote_to(connection);
    if (tls.take_established()) {
        if (!connection.refusal.empty()) {
            connection.reply.error(Error{std::string{connection.refusal}});
            connection.close_after_reply = true;
        } else if (on_secured_) {
            on_secured_(connection, tls.peer_names(settings_.tls.auth_clients_user));
        }
        wrote_to(connection);
    }
}

void ClientSet::read_again(Connection& connection) {
    if (connection.rereads || connection.buried) return;
    enqueue(connection);
    connection.rereads = true;
}

void ClientSet::enqueue(Connection& connection) {
    if (!connection.resumed && !connection.rereads) waiting_.push_back(&connection);
}

void ClientSet::read_shared(Connection& connection) {
    if (batch_.empty() && !has_ahead()) shared_used_ = 0;
    if (kSharedBytes - shared_used_ < kReadBytes) {
        if (has_ahead()) return read_own(connection);  // others' reads lie there
        run_batch();
        shared_used_ = 0;
    }
    char* const to = shared_.data() + shared_used_;
    std::size_t got = 0;
    if (!receive(connection, to, kReadBytes, got)) return;
    shared_used_ += got;
    process(connection, {to, got});
}

void ClientSet::read_own(Connection& connection) {
    // A client that waits for memory must not take more of it meanwhile; of a stranger little is kept in any case.
    const bool stranger_sent_enough = !connection.known && connection.input.size() >= kUnknownBytes;
    if (connection.parked == Parked::room || (connection.parked != Parked::no && stranger_sent_enough)) {
        connection.unread = true;  // wake() has it read
        return;
    }
    std::size_t got = 0;
    const bool came = receive(connection, connection.input.room(kReadBytes), kReadBytes, got);
    connection.input.filled(got);
    if (!came) return note_input(connection);
    if (connection.parked == Parked::no) process_own(connection);
    note_input(connection);
}

void ClientSet::read_large(Connection& connection, std::span<char> room) {
    std::size_t got = 0;
    if (!receive(connection, room.data(), room.size(), got)) return;
    connection.parser.filled(got);
    if (connection.parser.wanted().empty()) process(connection, {});
    note_input(connection);
}

// `input` lies in the shared buffer (or is empty): what is not used up moves to the connection.
void ClientSet::process(Connection& connection, Bytes input) {
    busy_with_ = &connection;
    const std::size_t taken = gather(connection, input);
    busy_with_ = nullptr;
    keep_rest(connection, input.substr(taken));
}

void ClientSet::process_own(Connection& connection) {
    // The batch looks into these bytes until it has run; meanwhile requests may be taken back into input.
    PendingInput own = std::exchange(connection.input, {});
    busy_with_ = &connection;
    std::size_t taken = gather(connection, own.bytes());
    if (!run_batch_before(own.bytes().substr(taken))) taken = own.size();
    busy_with_ = nullptr;
    own.take(taken);
    own.put_back(connection.input.bytes());
    connection.input = std::move(own);
    if (taken >= kReadBytes && !connection.input.empty() && connection.parked == Parked::no) wake(connection);
    limit_large_unknown(connection);
    keep_rest(connection, {});
}

// Adds the requests of `input` to the batch; returns how many bytes they took. Ends early where the session can't go
// on, and after about one read's worth: the rest waits for the next turn.
std::size_t ClientSet::gather(Connection& connection, Bytes input) {
    Session& session = connection;
    RequestParser& parser = connection.parser;
    std::size_t taken = 0;
    std::uint64_t requests = 0;
    const absl::Cleanup count = [&] { stats_.count_parse_pass(requests); };
    while (session.parked == Parked::no && !session.closing && !session.close_after_reply && !stopped_) {
        const std::size_t start = taken;
        parser.limits().authenticated = session.authenticated;
        parser.limits().max_bulk_bytes = settings_.clients.max_bulk_bytes;
        const auto outcome = parser.next(input.substr(taken), words_);
        taken += parser.consumed();
        if (outcome == RequestParser::Outcome::complete) {
            ++requests;
            const Request& request = parser.request();
            Item& item = batch_.emplace_back(Item{&connection, request.first, request.count, {}});
            item.call.request_bytes = request.raw.size();
            item.call.raw = request.raw;
            if (request.raw.empty()) [[unlikely]] {
                item.call.request_bytes = encoded_bytes(words_.view(request.first, request.count));
                item.call.is_oversized = connection.oversized_bytes != 0;
                oversized_.keep_for_batch(connection.oversized_bytes);
                set_large(connection, 0);
            }
            // AUTH lifts limits for what follows it: a stranger's requests run one by one.
            if (batch_.size() == kBatch || !session.authenticated) {
                if (!run_batch_before(input.substr(taken))) return input.size();
                if (!session.known && session.parked == Parked::no && session.output.bytes() >= kUnknownBytes)
                    session.parked = Parked::output;  // write() closes it, unless its socket takes some
            }
            if (taken >= kReadBytes) break;
            continue;
        }
        if (outcome == RequestParser::Outcome::error) {
            run_batch();
            if (session.parked != Parked::no) {  // the error's turn comes after what waits before it
                if (parser.failed()) parser.reset();
                return start;
            }
            protocol_error(connection);
            return input.size();
        }
        const auto large = parser.large_argument();
        if (!large || *large > settings_.clients.query_buffer_limit_bytes) break;
        run_batch();  // a session that parks now keeps its input as bytes
        if (session.parked != Parked::no || session.closing) break;
        if (must_wait_with_large(connection, *large)) {
            dispatcher_.wait_for_room(session);
            break;
        }
        LargeBlock block{*large, sizeof(Block)};
        set_large(connection, connection.large_bytes + block.allocated_bytes());
        parser.adopt(std::move(block), input.substr(taken));
        return input.size();
    }
    return taken;
}

// See upload_queue.h. A request that has one large argument already does not wait for another.
bool ClientSet::must_wait_with_large(Connection& connection, std::size_t bytes) {
    const std::uint64_t limit = settings_.memory.max_bytes;
    const std::int64_t now_ms = clock_.steady_us() / 1000;
    if (limit != 0 && connection.large_bytes == 0 && used_memory() + bytes > limit - limit / 16)
        return !uploads_.may_begin(connection.id, bytes, limit / 32, now_ms);
    uploads_.leave(connection.id, now_ms);
    return false;
}

void ClientSet::set_large(Connection& connection, std::size_t bytes) {
    uploads_.changed(std::exchange(connection.large_bytes, bytes), bytes);
    oversized_.set_held(connection.oversized_bytes, bytes, settings_.memory.max_bytes);
}

void ClientSet::keep_rest(Connection& connection, Bytes rest) {
    if (connection.closing || connection.close_after_reply) {
        rest = {};
        connection.input.clear();
    }
    if (!rest.empty()) {
        connection.input.append(rest);
        limit_large_unknown(connection);
    }
    note_input(connection);
}

void ClientSet::limit_large_unknown(Connection& connection) {
    const auto counts = [](const Connection& one) {
        return !one.known && one.parked == Parked::no && one.input.size() >= kLargeUnknown;
    };
    if (!counts(connection) || std::exchange(connection.large_unknown, true)) return;
    large_unknown_.push_back(connection.id);
    if (large_unknown_.size() <= kMostLargeUnknown) return;
    Session* const oldest = find(large_unknown_.front());
    large_unknown_.pop_front();
    if (oldest == nullptr) return;
    of(*oldest).large_unknown = false;
    if (!counts(of(*oldest))) return;
    log_verbose("Closing a client that has not authenticated, as many hold large requests that are unfinished: {}",
                client_log_line(*oldest, clock_.wall_ms()));
    close(*oldest);
}

void ClientSet::note_input(Connection& connection) {
    if (connection.closing) return;
    Session& session = connection;
    session.input_bytes = connection.input.size();
    session.input_capacity = connection.input.capacity();
    session.argument_bytes = connection.parser.memory_bytes();
    account(connection);
    const std::size_t held = session.input_bytes + session.argument_bytes;
    recent_max_input_ = std::max(recent_max_input_, held);
    if (held != 0) check_input(session, held);
}

void ClientSet::check_input(Session& session, std::size_t unparsed_bytes) {
    if (session.closing) return;
    const std::size_t held = unparsed_bytes + (session.transaction ? session.transaction->queue.argument_bytes() : 0);
    if (held <= settings_.clients.query_buffer_limit_bytes || session.client_class == ClientClass::primary) return;
    ++stats_.query_limit_disconnections;
    log_warning("Closing client that reached max query buffer length: {} ({} bytes)",
                client_log_line(session, clock_.wall_ms()), held);
    close(session);
}

void ClientSet::account(Connection& connection) {
    if (connection.buried) return;
    if (connection.tls != nullptr && !connection.reading && !connection.sending) [[unlikely]]
        connection.transport_bytes = connection.tls->memory_bytes();
    const std::size_t now = connection.memory_bytes();
    memory_bytes_ += now - connection.accounted;
    connection.accounted = now;
}

void ClientSet::protocol_error(Connection& connection) {
    Session& session = connection;
    const Error& error = connection.parser.error();
    log_verbose("Protocol error ({}) from client: {}", user_data(error.text()),
                client_log_line(session, clock_.wall_ms()));
    session.reply.error(error);
    stats_.count_error(error.text());
    session.close_after_reply = true;
    wrote_to(session);
}

// ---- Batches ----

void ClientSet::fetch_ahead() {
    ++stats_.prefetch_batches;
    stats_.prefetch_entries += batch_.size();
    for (const Item& item : batch_) dispatcher_.want_key(item.call, *item.connection);
    dispatcher_.prefetch_keys();
    bool members = false;
    for (Item& item : batch_) members = dispatcher_.prefetch_value(item.call, *item.connection) || members;
    if (!members) return;
    for (const int stage : {1, 2}) {
        for (const Item& item : batch_) dispatcher_.prefetch_member(item.call, stage);
    }
}

void ClientSet::run_batch() {
    // A client that has ended since it was read: nothing of it runs any more.
    std::erase_if(batch_, [](const Item& item) { return item.connection == nullptr; });
    if (batch_.empty()) return;
    for (Item& item : batch_) {
        if (item.call.list != nullptr) continue;  // an I/O thread has done this
        item.call.words = words_.view(item.first_word, item.word_count);
        item.call.list = &words_;
        item.call.first_word = item.first_word;
        item.call.stays = true;
        dispatcher_.resolve(item.call);
    }
    if (batch_.size() > 1) fetch_ahead();
    dispatcher_.begin_laps();
    for (std::size_t i = 0; i < batch_.size(); ++i) {
        Connection* connection = batch_[i].connection;
        if (connection == nullptr || stopped_) continue;
        Session& session = *connection;
        if (session.closing || session.close_after_reply) continue;
        running_at_ = i;
        running_ = connection;
        const Ran ran = dispatcher_.execute(session, batch_[i].call);
        running_ = nullptr;
        wrote_to(session);
        if (ran == Ran::parked) {
            take_back(*connection, i);
            continue;
        }
        if (session.parked == Parked::no) check_output(*connection);
        if (session.parked == Parked::no && session.output.bytes() >= connection->output_mark) [[unlikely]]
            session.parked = Parked::output;
        if (session.parked != Parked::no) [[unlikely]] {
            take_back(*connection, i + 1);
            if (session.parked == Parked::output && share_spent()) put_off(i + 1);
        }
        // The peer closed its sending side before the command came to run: nobody tells us of its going any more.
        if (session.parked == Parked::blocked && connection->ended) close(session);
    }
    dispatcher_.end_batch();
    batch_.clear();
    words_.clear();
    oversized_.end_batch();
}

// In the middle of the input of the one that is being read: `rest` is what no request of was taken yet. False: a script
// that ran for long has kept that in the connection, to have it answered.
bool ClientSet::run_batch_before(Bytes rest) {
    rest_ = rest;
    run_batch();
    return std::exchange(rest_, std::nullopt).has_value();
}

// The requests of this connection from item `from` on wait behind it, in front of what it holds already.
void ClientSet::take_back(Connection& connection, std::size_t from) {
    std::string waiting;
    bool found = false;
    bool first_is_large = false;
    for (std::size_t i = from; i < batch_.size(); ++i) {
        if (batch_[i].connection != &connection) continue;
        batch_[i].connection = nullptr;
        if (!std::exchange(found, true)) {  // of a large argument no copy is made
            first_is_large =
                connection.parser.put_back(*batch_[i].call.list, batch_[i].first_word, batch_[i].word_count);
            if (first_is_large) {
                set_large(connection, connection.parser.large_argument_bytes());
                continue;
            }
        }
        encode(batch_[i].call.words, waiting);
    }
    if (!found) return;
    if (!waiting.empty()) connection.input.put_back(waiting);
    if (!first_is_large) connection.parser.reset();
    note_input(connection);
}

// Large replies have used the turn up: what is left of the batch waits for the next one.
void ClientSet::put_off(std::size_t from) {
    for (std::size_t i = from; i < batch_.size(); ++i) {
        Connection* connection = batch_[i].connection;
        if (connection == nullptr) continue;
        if (connection->parked == Parked::no) connection->parked = Parked::output;
        take_back(*connection, i);
        wrote_to(*connection);  // which lets it go on
    }
}

void ClientSet::wake(Session& session) {
    Connection& connection = of(session);
    session.parked = Parked::no;
    if (std::exchange(connection.unread, false)) [[unlikely]]
        read_again(connection);
    if (connection.resumed || connection.buried) return;
    enqueue(connection);
    connection.resumed = true;
}

void ClientSet::wake_all(Parked why) {
    for (const auto& [id, connection] : by_id_) {
        if (connection->parked == why) wake(*connection);
    }
}

// ---- Time ----

void ClientSet::cron(std::int64_t now_ms) {
    // All sessions once a second at ten calls a second, at least 5 a call.
    const std::size_t share = std::max<std::size_t>(by_id_.size() / 10, 5);
    const std::int64_t idle_limit_ms = std::int64_t{settings_.clients.idle_timeout_s} * 1000;
    auto at = by_id_.lower_bound(cron_at_);
    for (std::size_t i = 0; i < share && !by_id_.empty(); ++i) {
        if (at == by_id_.end()) at = by_id_.begin();
        Connection& connection = *at->second;
        Session& session = connection;
        ++at;
        if (session.closing) continue;
        check_output(connection);
        if (is_overdue(connection, now_ms)) {
            log_verbose("Closing a client that has not authenticated, nor finished what it began: {}",
                        client_log_line(session, clock_.wall_ms()));
            close(session);
            continue;
        }
        const bool waits_for_us = session.parked != Parked::no && session.parked != Parked::output;
        const bool may_idle =
            session.client_class == ClientClass::normal && !waits_for_us && !session.subscribed() && !session.monitor;
        if (idle_limit_ms > 0 && may_idle && now_ms - session.last_used_ms > idle_limit_ms) {
            log_verbose("Closing idle client");
            close(session);
        }
    }
    cron_at_ = at == by_id_.end() ? 0 : at->first;
    if (threads_ != nullptr) threads_->rest();
    recent_max_input_ = recent_max_input_ * 7 / 8;
    recent_max_output_ = recent_max_output_ * 7 / 8;
}

// Whether a client that has not authenticated keeps memory taken for too long: by half a TLS handshake, half a request, or
// replies that it does not read. Its requests may wait for reasons of ours, too.
bool ClientSet::is_overdue(Connection& connection, std::int64_t now_ms) {
    if (connection.reading || connection.sending) return false;
    const bool shakes_hands = connection.tls != nullptr && !connection.tls->established();
    if (connection.known && !shakes_hands) return false;
    const bool began = shakes_hands || !connection.input.empty() || connection.has_output();
    if (!began || connection.parked == Parked::paused) {
        connection.began_ms = 0;
        return false;
    }
    if (connection.began_ms == 0) connection.began_ms = now_ms;
    return now_ms - connection.began_ms > kUnknownPatienceMs;
}

void ClientSet::evict_clients() {
    const std::uint64_t limit = settings_.clients.max_memory.of(settings_.memory.max_bytes);
    if (limit == 0 || memory_bytes_ <= limit) return;
    std::vector<Connection*> largest;
    for (const auto& [id, connection] : by_id_) {
        account(*connection);
        const bool exempt = connection->closing || connection->no_evict ||
                            connection->client_class == ClientClass::replica ||
                            connection->client_class == ClientClass::primary;
        if (!exempt) largest.push_back(connection.get());
    }
    std::sort(largest.begin(), largest.end(),
              [](const Connection* a, const Connection* b) { return a->accounted > b->accounted; });
    std::size_t total = memory_bytes_;
    for (Connection* connection : largest) {
        if (total <= limit) return;
        log_notice("Evicting client: {}", client_log_line(*connection, clock_.wall_ms()));
        ++stats_.evicted_clients;
        total -= connection->accounted;
        close(*connection);
    }
}

// ---- The end ----

void ClientSet::drain(std::int64_t budget_us) {
    settle();
    flush();
    const std::int64_t end_us = clock_.steady_us() + budget_us;
    for (;;) {
        bool waiting = false;
        for (const auto& [id, connection] : by_id_) {
            const bool has_output = connection->has_output() && !connection->closing;
            waiting = waiting || has_output;
            if (!connection->buried) watch(*connection, has_output ? std::uint32_t{EPOLLOUT} : 0U);
        }
        const std::int64_t left_us = end_us - clock_.steady_us();
        if (!waiting || left_us <= 0) return;
        std::array<epoll_event, 256> ready;
        const int count =
            epoll_wait(epoll_, ready.data(), static_cast<int>(ready.size()), static_cast<int>(left_us / 1000) + 1);
        for (int i = 0; i < count; ++i) {
            auto& event = ready[static_cast<std::size_t>(i)];
            if (event.data.ptr == nullptr || is_threads_bell(event)) continue;  // a bell: it is not heard any more
            auto& connection = *static_cast<Connection*>(event.data.ptr);
            if ((event.events & EPOLLOUT) != 0)
                wrote_to(connection);
            else
                close(connection);
        }
        flush();
    }
}

}  // namespace keel
