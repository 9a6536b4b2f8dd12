// SPDX-License-Identifier: BSD-3-Clause
//
// ClientSet with I/O threads (io_threads.h): which receives and sends they get, and what becomes of the results.
//
//     turn N:      a socket is ready ─> lends_read ─> job ─┐
//     turn N + 1:  take_jobs <─ requests, parsed and resolved ─> run_returned ─> batch ─> output ─> lends_write ─> job ─┐
//     turn N + 2:  take_jobs ─> take_sent: the output that left is given up <──────────────────────────────────────────┘
//
// The loop does not wait for a job: it runs what others have brought meanwhile.
//
// Always true:
//   1. Of one connection at most one receive and one send are lent, with TLS one of the two. What comes to be done
//      meanwhile waits for its return: to be read (news), to be written (more_said).
//   2. Of a connection whose receive is lent nothing else is read or parsed, so its requests keep their order. It is
//      lent only while no input of it waits.
//   3. A connection that ends is freed, and its socket closed, after its last operation is back.
//   4. While a script runs for long (truth 9 of client_set.h), and when the process ends, nothing is lent.
//   5. Requests that run lie in their job, which is kept until the batch is over.
//   6. A lent send takes a few pieces, a write of the loop a whole share. So short output is lent only if one send takes all
//      of it, as its return wakes nobody. Long output is lent only for clients that asked for it: the others would fall
//      behind what is pushed to them.
#include <sched.h>

#include <algorithm>
#include <cerrno>

#include "conf/settings/clients.h"
#include "conf/settings/network.h"
#include "datatypes/encodings/prefetch.h"
#include "protocol/base/log.h"
#include "server/clients/client_set.h"
#include "server/metrics/stats.h"
#include "server/net/tls_channel.h"
#include "server/request/dispatch.h"

namespace keel {

namespace {
constexpr std::size_t kWorthThreads = 8;  // operations: for fewer the loop's own calls take no longer than a wake-up
constexpr std::size_t kLeastInJob = 8;
constexpr std::size_t kAhead = 4;  // operations, while one is looked at

void fetch(const void* connection) {
    if (connection != nullptr) prefetch_hot(*static_cast<const Connection*>(connection));
}

// The head of its first chunk of output, which is freed, stands before the bytes.
void fetch(const IoSend& sent) {
    fetch(sent.connection);
    prefetch(sent.pieces[0].iov_base);
}

// Another core wrote the requests.
void fetch(const IoJob& job, const IoReceive& got) {
    fetch(got.connection);
    if (got.call_count == 0) return;
    const Call* const call = &job.calls[got.first_call];
    prefetch_between(call, call + 1);
    prefetch(got.bytes);
}

bool gets_unasked_output(const Session& session) {
    return session.client_class != ClientClass::normal || session.subscribed() || session.monitor ||
           session.tracker != nullptr;
}
}  // namespace

// Between two turns, when the setting has changed.
void ClientSet::set_threads() {
    threads_wanted_ = settings_.network.io_threads;
    if (threads_ != nullptr) {
        settle();
        returned_.clear();  // their requests wait with the connections now
        returned_at_ = 0;
        epoll_ctl(epoll_, EPOLL_CTL_DEL, threads_->bell(), nullptr);
        threads_.reset();
    }
    lends_ = false;
    if (threads_wanted_ == 1) return;
    threads_ = std::make_unique<IoThreads>(static_cast<std::size_t>(threads_wanted_ - 1),
                                           [this](Call& call) { dispatcher_.resolve(call); });
    if (threads_->count() == 0) return threads_.reset();
    epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.ptr = this}};
    KEEL_CHECK(epoll_ctl(epoll_, EPOLL_CTL_ADD, threads_->bell(), &event) == 0);
}

// Their bell has only ended the wait: take_jobs() looks in any case.
void ClientSet::drop_threads_bell() {
    for (std::size_t i = 0; i < ready_count_; ++i) {
        if (is_threads_bell(ready_[i])) ready_[i--] = ready_[--ready_count_];
    }
}

// Few large turns cost the loop less than many small ones. So while many clients are served, it waits for the threads
// before it looks at sockets.
void ClientSet::wait_beside_threads(int most_ms) {
    const bool many = lends_ && most_ms != 0;
    if (many && lent_ > 0) {
        const int count = threads_->nap(epoll_, ready_);
        ready_count_ = static_cast<std::size_t>(std::max(count, 0));
        if (count < 0) wait_for_ready(0);
    } else if (many) {
        sched_yield();
        wait_for_ready(0);
    }
    if (ready_count_ == 0 && !(many && lent_ > 0)) {
        const bool any = wanted_back_ > 0 || !graves_.empty();
        const bool sleeps = most_ms != 0 && returned_.empty() && threads_->begin_sleep(any);
        wait_for_ready(sleeps ? most_ms : 0);
        threads_->end_sleep();
    }
    drop_threads_bell();
}

// ---- Lending ----

void ClientSet::begin_lending(std::size_t ready) {
    for (std::size_t i = 0; i < std::min(ready, kAhead); ++i) fetch(ready_[i].data.ptr);
    lends_ = settings_.network.io_threads_always_active || ready + lent_ >= kWorthThreads;
    job_size_ = std::clamp(ready / threads_->count(), kLeastInJob, IoJob::kMostReceives);
}

void ClientSet::fetch_next() const {
    if (ready_at_ + kAhead < ready_end_) fetch(ready_[ready_at_ + kAhead].data.ptr);
}

IoJob* ClientSet::job_to_fill(IoJob*& job) {
    if (job != nullptr) return job;
    job = threads_->new_job();
    if (job == nullptr) return nullptr;
    job->io_uring = settings_.network.io_uring;
    job->max_bulk_bytes = settings_.clients.max_bulk_bytes;
    return job;
}

void ClientSet::submit(IoJob*& job) {
    if (job != nullptr) threads_->submit(std::exchange(job, nullptr));
}

// True: nothing is left to be done here, as a thread receives for it.
bool ClientSet::lends_read(Connection& connection) {
    if (connection.reading || (connection.sending && connection.tls != nullptr)) {
        connection.news = true;
        if (connection.sending) want_back(connection);
        return true;
    }
    if (!lends_ || busy_ || stopped_ || !reads_shared(connection)) return false;
    IoJob* const job = job_to_fill(receives_);
    if (job == nullptr) return false;
    job->receives.push_back(IoReceive{.connection = &connection,
                                      .fd = connection.fd,
                                      .tells = connection.unix_socket,
                                      .parses = connection.authenticated && connection.parser.at_start(),
                                      .tls = connection.tls.get()});
    connection.reading = true;
    ++lent_;
    if (job->receives.size() >= job_size_) submit(receives_);
    return true;
}

// False: its output is a thread's for now, and it is written again when it is back.
bool ClientSet::may_write(Connection& connection) {
    if (!connection.sending && !(connection.reading && connection.tls != nullptr)) return true;
    want_back(connection);
    return false;
}

// The loop goes on with it as soon as its operation is over.
void ClientSet::want_back(Connection& connection) {
    if (!std::exchange(connection.more_said, true)) ++wanted_back_;
}

void ClientSet::lend_writes() {
    const bool worth = !busy_ && !stopped_ &&
                       (settings_.network.io_threads_always_active || to_write_.size() + lent_ >= kWorthThreads);
    std::size_t left = 0;
    for (std::size_t i = 0; i < to_write_.size(); ++i) {
        Connection& connection = *to_write_[i];
        if (!connection.buried && (!may_write(connection) || (worth && lends_write(connection))))
            connection.output_queued = false;
        else
            to_write_[left++] = &connection;
    }
    to_write_.resize(left);
    submit(sends_);
    threads_->wake();
}

// Where more is to be done than sending, the loop does it: what is about to end, or waits for the disk. See also 6.
bool ClientSet::lends_write(Connection& connection) {
    if (connection.close_after_reply || connection.ended || connection.ending || connection.output.empty())
        return false;
    if (!connection.reply_marks.empty() && may_go(connection) < connection.output.bytes()) return false;
    if (connection.tls != nullptr && (!connection.tls->established() || connection.tls->unsent())) return false;
    check_output(connection);
    if (connection.closing) return false;
    connection.output_peak_bytes = std::max(connection.output_peak_bytes, connection.output.bytes());
    // What goes beyond is sent after its return.
    const std::size_t most = connection.tls != nullptr ? TlsChannel::kSealBytes : kShareBytes;
    const bool large = connection.output.bytes() > kShortReply;
    if (large ? gets_unasked_output(connection) : connection.output.chunk_count() > IoBatch::kMostPieces) return false;
    IoJob* own = nullptr;  // a large one delays no other
    IoJob*& job = large ? own : sends_;
    const bool first = job == nullptr;
    if (job_to_fill(job) == nullptr) return false;
    if (first) job->rings = job->large = large;
    IoSend& send = job->sends.emplace_back(&connection, connection.fd, connection.tls.get());
    send.piece_count = static_cast<std::uint32_t>(connection.output.gather(send.pieces.data(), send.pieces.size()));
    for (std::size_t i = 0; i < send.piece_count; ++i) {
        send.pieces[i].iov_len = std::min(send.pieces[i].iov_len, most - send.bytes);
        send.bytes += send.pieces[i].iov_len;
    }
    if (connection.parked != Parked::no) job->rings = true;  // it goes on as soon as this is sent
    connection.sending = true;
    ++lent_;
    if (large || job->sends.size() == IoJob::kMostSends) submit(job);
    return true;
}

// ---- Returns ----

// Returns how many sends are over.
std::size_t ClientSet::take_jobs() {
    std::size_t count = 0;
    while (IoJob* const job = threads_->take_finished()) {
        count += job->sends.size();
        for (std::size_t i = 0; i < std::min(job->sends.size(), kAhead); ++i) fetch(job->sends[i]);
        for (std::size_t i = 0; i < std::min(job->receives.size(), kAhead); ++i) fetch(*job, job->receives[i]);
        for (std::size_t i = 0; i < job->sends.size(); ++i) {
            if (i + kAhead < job->sends.size()) fetch(job->sends[i + kAhead]);
            take_sent(job->sends[i]);
        }
        if (job->receives.empty())
            threads_->free_job(job);
        else
            returned_.push_back(job);
    }
    return count;
}

void ClientSet::take_sent(const IoSend& sent) {
    Connection& connection = *sent.connection;
    connection.sending = false;
    --lent_;
    ++stats_.threaded_writes;
    if (std::exchange(connection.more_said, false)) --wanted_back_;
    if (connection.buried) return;
    if (std::exchange(connection.news, false)) read_again(connection);
    const bool is_whole = sent.result == static_cast<int>(sent.bytes);
    if (running_ != nullptr && (is_whole || sent.result > 0 || sent.result == -EAGAIN)) {
        // While a script runs: what else is there may have to wait (write_early).
        ++stats_.writes;
        if (sent.result > 0) note_sent(connection, static_cast<std::size_t>(sent.result));
        return wrote_to(connection);
    }
    if (!is_whole) {
        connection.sent_ahead = sent.result;
        return write(connection);
    }
    ++stats_.writes;
    note_sent(connection, sent.bytes);
    const bool is_over = connection.output.empty() && connection.parked == Parked::no && !connection.writes &&
                         !connection.close_after_reply && !connection.ended && !sent.tls_unsent;
    if (is_over) [[likely]]
        return;
    go_on(connection);
    wrote_to(connection);
}

// What threads have received, in the turn after it.
void ClientSet::run_returned() {
    while (returned_at_ < returned_.size()) {
        IoJob& job = *returned_[returned_at_];
        if (receive_at_ == job.receives.size()) {
            ++returned_at_;
            receive_at_ = 0;
            continue;
        }
        const std::size_t at = receive_at_++;
        if (at + kAhead < job.receives.size()) fetch(job, job.receives[at + kAhead]);
        take_returned(job, job.receives[at]);
    }
    run_batch();
    for (IoJob* job : returned_) threads_->free_job(job);
    returned_.clear();
    returned_at_ = 0;
}

void ClientSet::take_returned(IoJob& job, const IoReceive& got) {
    Connection& connection = *got.connection;
    take_receive(connection, got);
    if (connection.buried) return end_receive(connection);
    if (share_spent() || !reads_shared(connection)) [[unlikely]] {
        keep_received(connection, {got.bytes, got.result});
    } else {
        std::size_t bytes = 0;
        ++stats_.reads;
        if (received(connection, got.result, -got.result, IoJob::kReadBytes, bytes))
            run_parsed(connection, job, got, {got.bytes, bytes});
    }
    end_receive(connection);
}

// It is the loop's again.
void ClientSet::take_receive(Connection& connection, const IoReceive& got) {
    connection.reading = false;
    --lent_;
    ++stats_.threaded_reads;
    if (connection.buried) return;
    connection.more_behind = connection.more_behind || got.was_cut;
    const bool failed = got.result == -EPROTO;
    if (connection.tls != nullptr && (got.tls_has_news || failed || connection.hung_up)) note_tls(connection, failed);
}

void ClientSet::end_receive(Connection& connection) {
    if (std::exchange(connection.news, false)) read_again(connection);
    if (!std::exchange(connection.more_said, false)) return;
    --wanted_back_;
    wrote_to(connection);
}

// The requests of one receive, which a thread has found, and what stands behind the last whole one.
void ClientSet::run_parsed(Connection& connection, IoJob& job, const IoReceive& got, Bytes input) {
    const Session& session = connection;
    std::size_t taken = 0;
    busy_with_ = &connection;
    stats_.count_parse_pass(got.call_count);
    for (std::uint32_t i = 0; i < got.call_count; ++i) {
        if (session.parked != Parked::no || session.closing || session.close_after_reply || stopped_) break;
        const Call& call = job.calls[got.first_call + i];
        prefetch(call.words.data());
        batch_.push_back(Item{&connection, call.first_word, call.words.size(), call});
        taken = static_cast<std::size_t>(call.raw.data() - input.data()) + call.raw.size();
        if (batch_.size() < kBatch) continue;
        if (run_batch_before(input.substr(taken))) continue;
        taken = input.size();
        break;
    }
    busy_with_ = nullptr;
    if (taken < input.size()) process(connection, input.substr(taken));
}

// In the middle of a turn, or at the end of the process: everything is the loop's again. What was received waits with its
// connections.
void ClientSet::settle() {
    if (threads_ == nullptr) return;
    submit(receives_);
    submit(sends_);
    threads_->wake();
    threads_->finish_all();
    take_jobs();
    keep_returned();
}

void ClientSet::keep_returned() {
    for (; returned_at_ < returned_.size(); ++returned_at_, receive_at_ = 0) {
        IoJob& job = *returned_[returned_at_];
        while (receive_at_ < job.receives.size()) {
            const IoReceive& got = job.receives[receive_at_++];
            take_receive(*got.connection, got);
            if (!got.connection->buried) keep_received(*got.connection, {got.bytes, got.result});
            end_receive(*got.connection);
        }
    }
}

}  // namespace keel
