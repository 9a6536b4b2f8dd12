// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/sliced_replies.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "conf/settings/observation.h"
#include "server/server.h"

namespace keel {

class SlicedReplies::Job final : public ValuePin {
  public:
    Job(SlicedReplies& owner, Session& client, ReplyKind kind)
        : session(client), owner_(owner), kind_(kind), reply_(elements, client.reply.protocol()) {
        reply_.set_muted(client.reply.muted());
    }

    void begin(Database& db, const Entry* entry, absl::FunctionRef<Steps(SlicedOutput&)> start) {
        if (entry != nullptr) pin(db.read_views(), entry->value());
        steps_ = start(output_);
    }
    bool step() {
        if (steps_.step()) return true;
        unpin();
        return false;
    }
    void hurry() override { owner_.contended_.insert(pinned_value().payload); }
    void finish() override {
        steps_.finish();
        unpin();
    }
    [[nodiscard]] bool pins(const void* payload) const { return is_pinned() && pinned_value().payload == payload; }

    // The first byte of the reply, which does not depend on its length.
    void write_first_byte(Reply& out) {
        out.raw(header().substr(0, 1));
        written_bytes_ = 1;
    }
    [[nodiscard]] bool has_written() const { return written_bytes_ != 0; }
    [[nodiscard]] bool is_muted() const { return reply_.muted(); }
    void write_reply(Reply& out) {
        out.raw(header().substr(written_bytes_));
        out.output().append(std::move(elements));
    }

    void keep_request(const Call& call) {
        words_.assign(call.words.begin(), call.words.end());
        views_.assign(words_.begin(), words_.end());
        request = {.words = views_, .request_bytes = call.request_bytes};
    }

    Session& session;
    OutputBuffer elements;
    Call request;
    std::uint64_t ticks = 0;  // of all its steps

  private:
    [[nodiscard]] std::string header() const {
        OutputBuffer buffer;
        Reply reply{buffer, reply_.protocol()};
        switch (kind_) {
            case ReplyKind::array: reply.array(output_.length); break;
            case ReplyKind::map: reply.map(output_.length); break;
            case ReplyKind::set: reply.set(output_.length); break;
        }
        iovec piece{};
        static_cast<void>(buffer.gather(&piece, 1));
        return {static_cast<const char*>(piece.iov_base), piece.iov_len};
    }

    SlicedReplies& owner_;
    const ReplyKind kind_;
    Reply reply_;
    SlicedOutput output_{reply_};
    Steps steps_;
    std::size_t written_bytes_ = 0;
    std::vector<std::string> words_;
    std::vector<Bytes> views_;
};

SlicedReplies::SlicedReplies(Server& server)
    : server_(server), pacer_(server.clock, server.settings.debug.slice_delay_us) {}

SlicedReplies::~SlicedReplies() = default;

// With client-side caching, the invalidation of a key must not overtake the reply that it concerns.
bool SlicedReplies::accepts(const Context& cx) const {
    if (cx.caller->deny_blocking) return false;
    const Session& session = session_of(cx);
    return !session.closing && (session.tracker == nullptr || cx.command->first_key() == 0);
}

Status SlicedReplies::reply(Context& cx, ReplyKind kind, const Entry* entry,
                            absl::FunctionRef<Steps(SlicedOutput&)> start) {
    auto job = std::make_unique<Job>(*this, session_of(cx), kind);
    if (entry != nullptr && contended_.contains(entry->payload())) {
        suspend(cx, postponed_, std::move(job));
        return {};
    }
    const std::uint64_t started = CycleClock::ticks();
    job->begin(cx.db(), entry, start);
    SlicePacer first_slice{server_.clock, server_.settings.debug.slice_delay_us};
    if (!first_slice.run([&job] { return job->step(); })) {
        job->write_reply(cx.reply());
        return {};
    }
    job->ticks = CycleClock::ticks() - started;
    ++server_.stats.sliced_commands;
    suspend(cx, running_, std::move(job));
    return {};
}

// A QUORUM or STRONG read is confirmed when it ends, which proves nothing if the server was a replica in between.
void SlicedReplies::suspend(Context& cx, Jobs& jobs, std::unique_ptr<Job> job) {
    Session& session = session_of(cx);
    job->keep_request(*server_.dispatcher.running());
    server_.dispatcher.resolve(job->request);
    jobs.push_back(std::move(job));
    server_.waiters.suspend(session, {.reason = WaitReason::sliced_reply,
                                      .ends_on_role_change = session.holds_reply,
                                      .on_cancel = [this, id = session.id](bool) { cancel(id); }});
}

void SlicedReplies::cancel(std::uint64_t session_id) {
    for (Jobs* const jobs : {&running_, &postponed_}) {
        const auto found = std::ranges::find(*jobs, session_id, [](const auto& job) { return job->session.id; });
        if (found == jobs->end()) continue;
        ++server_.stats.sliced_commands_cancelled;
        OutputBuffer& elements = (*found)->elements;
        const std::size_t bytes = elements.memory_bytes();
        const auto garbage = std::make_shared<OutputBuffer>(std::move(elements));
        server_.lazy_free.submit(
            0, [garbage] { garbage->clear(); }, bytes);
        jobs->erase(found);
    }
}

bool SlicedReplies::run_slice(bool has_resumed_writers) {
    // Not twice in a row, or a stream of releases could starve the readers.
    has_yielded_ = has_resumed_writers && !has_yielded_;
    if (!has_yielded_) retry_postponed();
    if (running_.empty()) return true;
    Job& job = *running_.front();
    const std::uint64_t started = CycleClock::ticks();
    const bool has_more = pacer_.run([&job] { return job.step(); });
    job.ticks += CycleClock::ticks() - started;
    if (!has_more) {
        const std::unique_ptr<Job> done = std::move(running_.front());
        running_.pop_front();
        complete(*done);
        return true;
    }
    running_.splice(running_.end(), running_, running_.begin());
    job.session.waiting_bytes = job.elements.memory_bytes();
    if (job.session.ended) probe_connection(job);
    server_.clients.wrote_to(job.session);  // which also accounts for its memory
    return job.session.ended;
}

// The writers of a value that is no longer pinned have had their turn.
void SlicedReplies::retry_postponed() {
    if (contended_.empty() && postponed_.empty()) return;
    const auto is_read = [this](const void* payload) {
        return std::ranges::any_of(running_, [payload](const auto& job) { return job->pins(payload); });
    };
    if (std::erase_if(contended_, [&](const void* payload) { return !is_read(payload); }) == 0) return;
    for (std::size_t left = postponed_.size(); left > 0 && !postponed_.empty(); --left) {
        const std::unique_ptr<Job> job = std::move(postponed_.front());
        postponed_.pop_front();
        static_cast<void>(server_.waiters.retry(job->session.id, job->request));
    }
}

// The end of the input does not tell whether the client has gone, or has only shut down its sending side and waits for the
// reply. One that has gone answers any byte with a reset, which closes the connection and cancels the command.
void SlicedReplies::probe_connection(Job& job) {
    Session& session = job.session;
    const bool gets_other_output = session.subscribed() || session.tracker != nullptr || session.monitor;
    if (job.has_written() || job.is_muted() || session.holds_reply || gets_other_output) return;
    job.write_first_byte(session.reply);
}

void SlicedReplies::complete(Job& job) {
    Session& session = job.session;
    const std::uint64_t took_ns = CycleClock::ns(job.ticks);
    if (server_.call_recorder.wants(job.request, took_ns, job.elements.bytes()))
        server_.call_recorder.record(session, job.request, took_ns, job.elements.bytes(), /*was_sliced=*/true);
    session.sliced_ns = took_ns;
    server_.waiters.reply(session.id, [&](Reply& out) {
        job.write_reply(out);
        session.sliced_reply_end = session.output_end();
    });
}

}  // namespace keel
