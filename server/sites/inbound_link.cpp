// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/inbound_link.h"

#include <fmt/core.h>

#include <set>

#include "protocol/base/log.h"
#include "protocol/base/memory_use.h"
#include "replication/sites/compression.h"
#include "replication/sites/record_memory.h"
#include "server/core/scheduler.h"
#include "server/sites/shareable.h"

namespace keel::sites {

InboundLink::InboundLink(const Dependencies& deps, StallAnnouncer& stalls, SitePeer peer)
    : deps_(deps),
      stalls_(stalls),
      peer_(std::move(peer)),
      servers_(peer_.addresses.size()),
      progress_us_(deps.clock.steady_us()) {}

void InboundLink::poll(const Site& site, std::int64_t now_us) {
    if (receiver_ && receiver_->has_records()) return;
    if (receiver_) return poll_server(primary_, site, now_us);
    for (std::size_t i = 0; i < servers_.size() && !receiver_; ++i) poll_server(i, site, now_us);
}

void InboundLink::poll_server(std::size_t index, const Site& site, std::int64_t now_us) {
    std::unique_ptr<PeerConnection>& connection = servers_[index].connection;
    if (connection == nullptr) {
        if (now_us < servers_[index].retry_us) return;
        connection = std::make_unique<PeerConnection>(deps_, peer_.addresses[index]);
        connection->send({"SITELINK", "FOLLOW", Greeting::of(site, site.group().vector()).encode()});
    }
    Result<std::optional<std::string>> reply = std::exchange(servers_[index].frame, std::nullopt);
    if (!*reply) reply = connection->receive(now_us);
    if (!reply) {
        const Bytes error = reply.error().text();
        if (error.starts_with(kRefusedCode)) return fail(index, LinkState::stopped, error.substr(kRefusedCode.size()));
        return fail(index, LinkState::down,
                    error.substr(error.starts_with(kUnavailableCode) ? kUnavailableCode.size() : 0));
    }
    if (!*reply) return;
    const std::uint64_t frame_bytes = declared_bytes(**reply).value_or(0);
    // A zstd block of four bytes gives at most 128 KB. A frame that declares more is corrupt, and must not wait for memory.
    constexpr std::uint64_t kMaxExpansion = 32'768;
    const std::int64_t stall_s = stall_seconds(frame_bytes);
    servers_[index].sent_large_frame = stall_s > 0;
    if (!has_memory(record_memory_bytes(std::min(frame_bytes, kMaxExpansion * (*reply)->size()), 0)) ||
        (stall_s > 0 && !stalls_.may_stall(stall_s))) {
        servers_[index].frame = *std::move(reply);
        servers_[index].retry_us = now_us + StallAnnouncer::kRetryUs;
        return;
    }
    if (!receiver_) receiver_.emplace(peer_.name);
    primary_ = index;
    merge_stall_s_ = stall_s;
    if (const Status taken = take_frame(site, **reply); !taken)
        return fail(index, LinkState::stopped, taken.error().text());
    for (Candidate& server : servers_) {
        server.error.clear();
        server.frame.reset();
        if (server.connection != connection) server.connection.reset();
    }
}

Status InboundLink::take_frame(const Site& site, Bytes compressed) {
    received_bytes_ += compressed.size();
    KEEL_TRY(std::string frame, decompress_frame(deps_.settings, compressed));
    KEEL_TRY(receiver_->take_frame(site, std::move(frame)));
    sender_ = receiver_->sender();
    const std::optional<Notice> notice = Notice::parse(sender_.complaint);
    notice_ = notice.value_or(Notice{});
    if (notice) sender_.complaint.clear();
    if (!first_vector_) first_vector_ = sender_.vector;
    progress_us_ = deps_.clock.steady_us();
    // The record that has stopped the link may follow in a later frame.
    if (state_ == LinkState::down || site.group().vector().covers(sender_.vector)) set_state(LinkState::up, {});
    return {};
}

const Notice& InboundLink::notice() const {
    static const Notice kNothing;
    return state_ == LinkState::up ? notice_ : kNothing;
}

bool InboundLink::awaits_first_frame(std::int64_t now_us) const {
    return !first_vector_ && state_ != LinkState::stopped && now_us < progress_us_ + kPatienceUs;
}

bool InboundLink::is_silent(std::int64_t now_us) const {
    constexpr std::int64_t kSilenceUs = 1'000'000;
    if (state_ != LinkState::up || !receiver_ || receiver_->has_records()) return false;
    const Candidate& server = servers_[primary_];
    return !server.frame && server.connection->is_silent(now_us, kSilenceUs);
}

bool InboundLink::is_behind(const Group& group, std::int64_t now_us) const {
    constexpr Time kMaxDistance = 5000 * kTimePerMs;
    if (state_ == LinkState::stopped) return false;
    const bool is_arriving = state_ == LinkState::up || buffer_bytes() != 0 || now_us < progress_us_ + kPatienceUs;
    if (!first_vector_) return is_arriving;
    return is_arriving && (group.distance_to(*first_vector_) != 0 || group.distance_to(sender_.vector) > kMaxDistance);
}

void InboundLink::merge_some(Site& site, SharedData& data, const Receiver::Limits& limits) {
    constexpr std::size_t kRecords = 16;
    if (!receiver_) return;
    std::array<Bytes, kRecords> buffer;
    const std::span<const Bytes> keys = receiver_->peek_keys(buffer);
    site.history().prefetch(keys);
    data.prefetch(keys);
    for (std::size_t i = 0; i < kRecords && merge_next(site, data, limits); ++i) {
    }
}

Result<Receiver::Step> InboundLink::try_merge(Site& site, SharedData& data, const Receiver::Limits& limits) {
    // Even the check of such a record is too slow to repeat every millisecond.
    if (merge_stall_s_ > 0 && !stalls_.may_stall(merge_stall_s_)) return Receiver::Step::waits;
    if (wanted_bytes_ != 0 && !has_memory(wanted_bytes_)) return Receiver::Step::waits;
    // Local writes can raise the estimate. A new announcement for each increase could delay the merge forever.
    const std::int64_t tolerated_s = 2 * merge_stall_s_;
    std::uint64_t changes = 0;
    std::uint64_t own_changes = 0;  // without the cells that a clear visits
    std::set<Bytes> cleared_keys;
    const auto prepare = [&](const Record& record, const Change& change) {
        const bool is_prepared = data.prepare(change.key);
        const std::optional<std::size_t> cells = site.history().cells_of_late_clear(record.stamp, change);
        changes += cells && cleared_keys.insert(change.key).second
                       ? *cells + data.member_count(change.key).value_or(kStallChanges)
                       : 1;
        // The frame and its compressed form have been allocated.
        if (!has_memory(record_memory_bytes(record.bytes.size(), ++own_changes) - 2 * record.bytes.size()))
            return false;
        const std::int64_t seconds = stall_seconds(record.bytes.size(), changes);
        if (seconds <= std::max(merge_stall_s_, tolerated_s)) return is_prepared;
        merge_stall_s_ = seconds;
        return is_prepared && stalls_.may_stall(seconds);
    };
    Result<Receiver::Step> step = receiver_->step(site, data, limits, prepare);
    if (!step || *step != Receiver::Step::waits) merge_stall_s_ = 0;
    return step;
}

bool InboundLink::merge_next(Site& site, SharedData& data, const Receiver::Limits& limits) {
    if (!receiver_->has_records()) return false;
    const Result<Receiver::Step> step = try_merge(site, data, limits);
    data.flush();
    follow_prefixes(deps_, site.group());
    if (!step) {
        fail(primary_, LinkState::stopped, step.error().text());
        return false;
    }
    if (state_ != LinkState::up && *step == Receiver::Step::merged && !receiver_->has_records())
        set_state(LinkState::up, {});
    if (*step != Receiver::Step::waits) return true;
    merge_retry_us_ = deps_.clock.steady_us() + 1000;
    return false;
}

// While it returns false, wanted_bytes() makes the server evict keys or cool values for the merge.
bool InboundLink::has_memory(std::uint64_t bytes) {
    constexpr std::uint64_t kMinCheckedBytes = std::uint64_t{4} << 20;  // SiteService::check_memory() covers less
    constexpr std::int64_t kReportAfterUs = 5'000'000;
    if (bytes <= kMinCheckedBytes || bytes <= allocatable_bytes()) {
        if (bytes >= wanted_bytes_) wanted_bytes_ = 0;
        return true;
    }
    const std::int64_t now_us = deps_.clock.steady_us();
    if (std::exchange(wanted_bytes_, std::max(wanted_bytes_, bytes)) == 0) wants_since_us_ = now_us;
    if (now_us - wants_since_us_ >= kReportAfterUs && state_ != LinkState::stopped) {
        set_state(LinkState::stopped, fmt::format("a merge needs about {} bytes, which are not free within the "
                                                  "memory-limit of site '{}'. Raise that limit, or delete keys there",
                                                  wanted_bytes_, deps_.settings.sites.name));
    }
    return false;
}

void InboundLink::fail(std::size_t index, LinkState state, Bytes cause) {
    // Each retry of a large frame stalls both sites.
    const std::int64_t stopped_us = servers_[index].sent_large_frame ? 10'000'000 : 1'000'000;
    const std::int64_t delay_us = state == LinkState::stopped ? stopped_us : 200'000;
    servers_[index] = {nullptr, deps_.clock.steady_us() + delay_us, std::string{cause}};
    receiver_.reset();
    wanted_bytes_ = 0;
    if (state == LinkState::stopped) {
        stopped_by_ = index;
        return set_state(state, std::string{cause});
    }
    if (state_ == LinkState::stopped && index != stopped_by_) return;
    std::string causes;
    for (std::size_t i = 0; i < servers_.size(); ++i) {
        const SitePeer::Address& address = peer_.addresses[i];
        if (!servers_[i].error.empty())
            causes +=
                fmt::format("{}{}:{}: {}", causes.empty() ? "" : "; ", address.host, address.port, servers_[i].error);
    }
    set_state(state, std::move(causes));
}

void InboundLink::set_state(LinkState state, std::string cause) {
    if (state == state_ && cause == cause_) return;
    state_ = state;
    cause_ = std::move(cause);
    if (state == LinkState::up) return log_notice("The link from site '{}' is up", peer_.name);
    log_warning("The link from site '{}' is {}: {}", peer_.name, state == LinkState::down ? "down" : "stopped", cause_);
}

std::uint64_t InboundLink::buffer_bytes() const {
    std::uint64_t bytes = receiver_ ? receiver_->memory_bytes() : 0;
    for (const Candidate& server : servers_) {
        if (server.connection) bytes += server.connection->buffer_bytes();
        if (server.frame) bytes += server.frame->capacity();
    }
    return bytes;
}

std::int64_t InboundLink::next_work_us(std::int64_t now_us) const {
    if (receiver_ && receiver_->has_records()) return std::max(now_us, merge_retry_us_);
    std::int64_t next_us = kNeverUs;
    for (const Candidate& server : servers_) {
        if (server.connection != nullptr && !server.frame)
            next_us = std::min(next_us, server.connection->has_input() ? now_us : server.connection->timeout_us());
        else if (!receiver_ || server.frame)
            next_us = std::min(next_us, server.retry_us);
    }
    return next_us;
}

}  // namespace keel::sites
