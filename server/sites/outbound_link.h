// SPDX-License-Identifier: BSD-3-Clause
//
// Sends the durable journal to a client that has called SITELINK FOLLOW, as an endless sequence of bulk strings. Each is a
// compressed frame. The link stays a few frames ahead of the socket, however slow the receiver is.
// An integer between them announces a large frame: its stall_seconds().
#pragma once

#include "replication/sites/link.h"
#include "server/sites/dependencies.h"
#include "server/sites/read_ahead.h"
#include "server/sites/stall_announcer.h"

namespace keel {
class Session;
}

namespace keel::sites {

// A frame may exceed the client's output limit, so the caller waits until most of the earlier ones have been sent.
void write_frame(const Dependencies& deps, Session& client, Bytes frame);

class OutboundLink {
  public:
    OutboundLink(const Dependencies& deps, StallAnnouncer& stalls, std::uint64_t session_id, const Greeting& receiver)
        : deps_(deps), stalls_(stalls), session_id_(session_id), receiver_(receiver), sender_(receiver) {}

    // Null once the connection has ended.
    [[nodiscard]] Session* session() const;
    [[nodiscard]] const Greeting& receiver() const { return receiver_; }
    [[nodiscard]] std::uint64_t buffer_bytes() const;
    // The next frame leaves soon, even without records.
    void hasten_keepalive(std::int64_t now_us) { keepalive_us_ = std::min(keepalive_us_, now_us + kNoticeUs); }
    void skip(const VersionVector& known) { sender_.skip(known); }

    [[nodiscard]] std::int64_t next_work_us(const JournalMark& durable, std::int64_t now_us) const;
    // When next_work_us() has come.
    void send_frame(const Site& site, const JournalMark& durable, Bytes complaint, JournalSpill& spill);
    // Sends the error, and closes the connection.
    void end(Bytes code, Bytes cause) const;

    bool is_newer_than_silence = false;  // of the opposite link, so its receiver is alive
    bool has_silent_receiver = false;
    bool is_paused = false;  // its frames carry no records because of that

  private:
    static constexpr std::int64_t kNoticeUs = 1000;

    bool append_records(Frame& frame, const Journal& journal, const JournalMark& durable, JournalSpill& spill);

    const Dependencies& deps_;
    StallAnnouncer& stalls_;
    const std::uint64_t session_id_;
    const Greeting receiver_;
    Sender sender_;
    ReadAhead read_ahead_;
    std::int64_t keepalive_us_ = 0;
    std::int64_t retry_us_ = 0;
    std::int64_t stall_s_ = 0;      // of the chunk that waits
    std::int64_t announced_s_ = 0;  // to the receiver, after the last frame
};

}  // namespace keel::sites
