// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/peer_connection.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>

#include "conf/settings/clients.h"
#include "protocol/base/single_line.h"
#include "protocol/resp/request_writer.h"
#include "replication/election_timer.h"
#include "replication/sites/compression.h"
#include "server/net/dialer.h"

namespace keel::sites {

namespace {
constexpr std::size_t kMaxUnreadBytes = std::size_t{1} << 20;
}

// The other site may have the default limit. A record can be larger than its request, as each change carries the TTL.
Result<std::string> decompress_frame(const SettingsView& settings, Bytes compressed) {
    constexpr std::uint64_t kDefaultRequestBytes = std::uint64_t{1} << 30;
    const std::uint64_t max_request_bytes = std::max(kDefaultRequestBytes, settings.clients.query_buffer_limit_bytes);
    KEEL_TRY(const std::uint64_t bytes, declared_bytes(compressed));
    if (bytes / 2 <= max_request_bytes) return decompress(compressed);
    return Error{fmt::format("a message of {} bytes exceeds twice the client-query-buffer-limit of site '{}'", bytes,
                             settings.sites.name)};
}

PeerConnection::PeerConnection(const Dependencies& deps, const SitePeer::Address& address)
    : settings_(deps.settings.sites),
      progress_us_(deps.clock.steady_us()),
      link_(deps.dialer.connect(
          {address.host, address.port}, LinkPurpose::replication, [this] { has_input_ = true; }, kMaxUnreadBytes)),
      reader_({.max_depth = 1, .max_bytes = std::numeric_limits<std::size_t>::max() / 2}) {
    awaits_login_ = !settings_.user.empty() || !settings_.password.empty();
    if (awaits_login_) send({"AUTH", settings_.user.empty() ? Bytes{"default"} : settings_.user, settings_.password});
}

void PeerConnection::send(std::initializer_list<Bytes> request) {
    std::string bytes;
    append_request(bytes, request);
    link_->send(std::move(bytes));
}

std::int64_t PeerConnection::timeout_us() const {
    return progress_us_ + std::int64_t{settings_.timeout_ms} * 1000 + stall_s_ * 1'000'000;
}

Status PeerConnection::check_alive(std::int64_t now_us) const {
    if (link_->state() == OutgoingLink::State::ended) return Error{single_line(link_->error())};
    if (now_us < timeout_us()) return {};
    return Error{has_reply_ ? "no data within site-timeout" : "no reply within site-timeout"};
}

Result<std::optional<std::string>> PeerConnection::receive(std::int64_t now_us) {
    constexpr std::size_t kMaxErrorBytes = 512;
    while (has_input_) {
        const ReplyReader::Outcome outcome = reader_.next(link_->received());
        if (reader_.consumed() != 0) {
            link_->consume(reader_.consumed());
            progress_us_ = now_us;
            partial_bytes_ += reader_.consumed();
        }
        if (outcome == ReplyReader::Outcome::error) return Error{"the reply is not RESP. Check tls-replication"};
        has_input_ = outcome == ReplyReader::Outcome::complete;
        if (!has_input_) break;
        ReplyValue reply = reader_.take();
        has_reply_ = true;
        partial_bytes_ = 0;
        if (reply.is_error()) return Error{single_line(Bytes{reply.text}.substr(0, kMaxErrorBytes))};
        stall_s_ = std::clamp<std::int64_t>(reply.integer, 0, repl::kMaxStallSeconds);
        if (reply.kind == ReplyValue::Kind::integer) continue;
        if (!std::exchange(awaits_login_, false)) return std::optional{std::move(reply.text)};
    }
    KEEL_TRY(check_alive(now_us));
    return std::optional<std::string>{};
}

}  // namespace keel::sites
