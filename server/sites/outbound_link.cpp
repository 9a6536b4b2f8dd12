// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/outbound_link.h"

#include "server/core/scheduler.h"
#include "server/session/sessions.h"
#include "server/sites/peer_connection.h"

namespace keel::sites {

void write_frame(const Dependencies& deps, Session& client, Bytes frame) {
    constexpr std::size_t kMarginBytes = std::size_t{64} << 10;  // the output is counted in whole allocations
    client.output_allowance = client.output.memory_bytes() + 2 * frame.size() + kMarginBytes;
    client.no_evict = true;
    client.reply.bulk(frame);
    client.last_used_ms = deps.keyspace.now();  // for `timeout`
    deps.clients.wrote_to(client);
}

Session* OutboundLink::session() const {
    Session* const session = deps_.clients.find(session_id_);
    return session == nullptr || session->close_after_reply ? nullptr : session;
}

std::uint64_t OutboundLink::buffer_bytes() const {
    const Session* const client = session();
    return read_ahead_.memory_bytes() + (client != nullptr ? client->output.memory_bytes() : 0);
}

std::int64_t OutboundLink::next_work_us(const JournalMark& durable, std::int64_t now_us) const {
    constexpr std::size_t kMaxUnsentBytes = std::size_t{256} << 10;
    const Session* const client = session();
    if (client == nullptr || client->output.bytes() > kMaxUnsentBytes) return kNeverUs;
    return sender_.has_more(durable) && !read_ahead_.is_waiting() ? std::max(now_us, retry_us_) : keepalive_us_;
}

// Returns false if it waits for the receiver, the replicas or the disk.
bool OutboundLink::append_records(Frame& frame, const Journal& journal, const JournalMark& durable,
                                  JournalSpill& spill) {
    const Chunk* const next = sender_.next_chunk(journal, durable);
    if (next == nullptr) return true;
    stall_s_ = stall_seconds(next->end - next->begin);
    if (stall_s_ > 0 && (announced_s_ < stall_s_ || session()->output.bytes() > 0 || !stalls_.may_stall(stall_s_))) {
        retry_us_ = deps_.clock.steady_us() + StallAnnouncer::kRetryUs;
        return false;
    }
    const auto fetch = [&](const Chunk& chunk) { return read_ahead_.fetch(spill, journal, chunk); };
    return sender_.append_records(frame, journal, durable, fetch);
}

void OutboundLink::send_frame(const Site& site, const JournalMark& durable, Bytes complaint, JournalSpill& spill) {
    constexpr std::int64_t kKeepaliveUs = 250'000;
    const std::int64_t now_us = deps_.clock.steady_us();
    Greeting greeting = Greeting::of(site, durable.vector);
    greeting.complaint = complaint;
    Frame frame{greeting.encode()};
    const bool waits = !append_records(frame, site.journal(), durable, spill);
    if (waits) {
        if (!read_ahead_.error().empty()) return end(kRefusedCode, read_ahead_.error());
        if (now_us < keepalive_us_ && announced_s_ >= stall_s_) return;
    }
    if (!sender_.has_more(durable)) read_ahead_.clear();
    keepalive_us_ = now_us + kKeepaliveUs;
    Session& client = *session();
    write_frame(deps_, client, frame.compressed());
    announced_s_ = waits ? stall_s_ : 0;
    if (announced_s_ == 0) return;
    client.reply.integer(announced_s_);
    deps_.clients.wrote_to(client);
}

void OutboundLink::end(Bytes code, Bytes cause) const {
    Session* const client = session();
    if (client == nullptr) return;
    client->reply.error(Error{std::string{code}.append(cause)});
    deps_.clients.wrote_to(*client);
    deps_.clients.close(*client, true);
}

}  // namespace keel::sites
