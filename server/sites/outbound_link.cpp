// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/outbound_link.h"

#include "replication/sites/compression.h"
#include "server/core/scheduler.h"
#include "server/session/sessions.h"

namespace keel::sites {

Session* OutboundLink::session() const {
    Session* const session = deps_.clients.find(session_id_);
    return session == nullptr || session->close_after_reply ? nullptr : session;
}

std::int64_t OutboundLink::next_work_us(const JournalMark& durable, std::int64_t now_us) const {
    constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 10;
    const Session* const client = session();
    if (client == nullptr || client->output.bytes() > kMaxUnsentBytes) return kNeverUs;
    return sender_.has_more(durable) ? std::max(now_us, fetch_retry_us_) : keepalive_us_;
}

void OutboundLink::send_frame(const Site& site, const JournalMark& durable, Bytes complaint, Sender::Fetch fetch) {
    constexpr std::int64_t kKeepaliveUs = 250'000;
    constexpr std::int64_t kFetchRetryUs = 200;
    const std::int64_t now_us = deps_.clock.steady_us();
    Greeting greeting = Greeting::of(site, durable.vector);
    greeting.complaint = complaint;
    std::string frame = greeting.encode();
    if (!sender_.append_records(frame, site.journal(), durable, fetch)) {
        fetch_retry_us_ = now_us + kFetchRetryUs;
        if (now_us < keepalive_us_) return;
    }
    keepalive_us_ = now_us + kKeepaliveUs;
    Session& client = *session();
    client.reply.bulk(compress(frame));
    client.last_used_ms = deps_.keyspace.now();  // for `timeout`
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
