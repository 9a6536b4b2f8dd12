// SPDX-License-Identifier: BSD-3-Clause
//
// A connection to one server of another site: it logs in as `site-user`, sends SITELINK requests, and yields the replies.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "conf/settings/sites.h"
#include "protocol/resp/reply_reader.h"
#include "server/net/outgoing_link.h"
#include "server/sites/dependencies.h"

namespace keel::sites {

// The codes of SITELINK's errors: try the site's other servers; this link needs an operator.
inline constexpr Bytes kUnavailableCode = "SITEDOWN ";
inline constexpr Bytes kRefusedCode = "SITEREFUSED ";

// Fails for a frame that no single request can have caused.
[[nodiscard]] Result<std::string> decompress_frame(const SettingsView& settings, Bytes compressed);

class PeerConnection {
  public:
    PeerConnection(const Dependencies& deps, const SitePeer::Address& address);

    void send(std::initializer_list<Bytes> request);
    // The next reply, which must be a string, or nothing yet. An error reply, and silence for `site-timeout`, are errors.
    // The connection is then unusable. An integer is no reply: it allows the next one that many seconds more.
    [[nodiscard]] Result<std::optional<std::string>> receive(std::int64_t now_us);
    // Whether receive() has something new to look at.
    [[nodiscard]] bool has_input() const { return has_input_; }
    [[nodiscard]] std::int64_t timeout_us() const;
    // No byte has arrived for that long, although no stall was announced.
    [[nodiscard]] bool is_silent(std::int64_t now_us, std::int64_t for_us) const {
        return !has_input_ && stall_s_ == 0 && now_us >= progress_us_ + for_us;
    }
    // An upper estimate: the string of an incomplete reply grows by doubling.
    [[nodiscard]] std::uint64_t buffer_bytes() const { return 2 * partial_bytes_ + link_->received().size(); }
    // For a request after a pause.
    void restart_timeout(std::int64_t now_us) { progress_us_ = now_us; }

  private:
    [[nodiscard]] Status check_alive(std::int64_t now_us) const;

    const SiteSettings& settings_;
    bool has_input_ = true;
    bool awaits_login_ = false;
    bool has_reply_ = false;
    std::int64_t progress_us_;
    std::int64_t stall_s_ = 0;
    std::uint64_t partial_bytes_ = 0;
    std::unique_ptr<OutgoingLink> link_;
    ReplyReader reader_;
};

}  // namespace keel::sites
