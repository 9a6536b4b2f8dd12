// SPDX-License-Identifier: BSD-3-Clause
//
// Receives the records of one other site. It asks all servers of that site at once, and keeps the connection to the one
// that sends a frame: the primary.
//
//     down ─ a valid frame ─> up ─ the connection fails ─> down
//                               `─ a refusal, or a record that cannot be merged ─> stopped
//
// A stopped link also retries, so it resumes when its cause has gone.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replication/sites/link.h"
#include "replication/sites/notice.h"
#include "server/sites/peer_connection.h"
#include "server/sites/shared_data.h"
#include "server/sites/stall_announcer.h"

namespace keel::sites {

enum class LinkState : std::uint8_t { down, up, stopped };

class InboundLink {
  public:
    // How long a starting site waits for one that does not answer.
    static constexpr std::int64_t kPatienceUs = 3'000'000;

    InboundLink(const Dependencies& deps, StallAnnouncer& stalls, SitePeer peer);

    // Connects, and reads the next frame if the last one is merged.
    void poll(const Site& site, std::int64_t now_us);
    // Merges a few records, if any are ready.
    void merge_some(Site& site, SharedData& data, const Receiver::Limits& limits);
    [[nodiscard]] std::int64_t next_work_us(std::int64_t now_us) const;

    [[nodiscard]] const SitePeer& peer() const { return peer_; }
    [[nodiscard]] LinkState state() const { return state_; }
    // Why it is not up.
    [[nodiscard]] const std::string& cause() const { return cause_; }
    // From the last frame, also of an earlier connection.
    [[nodiscard]] const Greeting& sender() const { return sender_; }
    // Empty unless the link is up.
    [[nodiscard]] const Notice& notice() const;
    [[nodiscard]] bool awaits_first_frame(std::int64_t now_us) const;
    // The link is up, but several keepalives are missing. It may take until `site-timeout` to go down.
    [[nodiscard]] bool is_silent(std::int64_t now_us) const;
    // Whether the site lacks what the other had at the first frame, or is seconds behind, and can expect to get that.
    [[nodiscard]] bool is_behind(const Group& group, std::int64_t now_us) const;
    [[nodiscard]] std::uint64_t received_bytes() const { return received_bytes_; }
    [[nodiscard]] std::uint64_t buffer_bytes() const;
    // The free memory for which the next frame or record waits; 0 if it does not.
    [[nodiscard]] std::uint64_t wanted_bytes() const { return wanted_bytes_; }

  private:
    struct Candidate {
        std::unique_ptr<PeerConnection> connection;
        std::int64_t retry_us = 0;
        std::string error;
        std::optional<std::string> frame{};  // a large one, until it fits, and the replicas expect the stall
        bool sent_large_frame = false;       // as its last one
    };

    void poll_server(std::size_t index, const Site& site, std::int64_t now_us);
    Status take_frame(const Site& site, Bytes compressed);
    Result<Receiver::Step> try_merge(Site& site, SharedData& data, const Receiver::Limits& limits);
    bool merge_next(Site& site, SharedData& data, const Receiver::Limits& limits);
    [[nodiscard]] bool has_memory(std::uint64_t bytes);
    void fail(std::size_t index, LinkState state, Bytes cause);
    void set_state(LinkState state, std::string cause);

    const Dependencies& deps_;
    StallAnnouncer& stalls_;
    const SitePeer peer_;
    std::vector<Candidate> servers_;    // by address
    std::optional<Receiver> receiver_;  // while it has a connection to the primary,
    std::size_t primary_ = 0;           //   which is this server
    Greeting sender_;
    Notice notice_;
    std::optional<VersionVector> first_vector_;  // of the first frame
    std::int64_t progress_us_;                   // when the last frame came, or the link began
    LinkState state_ = LinkState::down;
    std::string cause_ = "connecting";
    std::size_t stopped_by_ = 0;
    std::int64_t merge_retry_us_ = 0;
    std::int64_t merge_stall_s_ = 0;  // of the next record, as far as it is known
    std::uint64_t received_bytes_ = 0;
    std::uint64_t wanted_bytes_ = 0;
    std::int64_t wants_since_us_ = 0;
};

}  // namespace keel::sites
