// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/versions/pull_schedule.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace keel::search {

void PullSchedule::set_digests(std::uint64_t own, const Digests& announced) {
    own_digest_ = own;
    std::map<std::string, Peer> known = std::exchange(peers_, {});
    for (const auto& [node, digest] : announced) {
        if (digest == 0 || digest == own) continue;
        Peer& peer = peers_[node] = std::move(known[node]);
        peer.digest = digest;
    }
}

std::optional<PullSchedule::Request> PullSchedule::next_request(std::int64_t now_us) {
    // If neither digest has changed, the peer is the one that lags, unless a table has changed during the pull.
    constexpr std::int64_t kUnchangedUs = 5'000'000;
    const auto start_us = [this](const auto& one) {
        const Peer& peer = one.second;
        return peer.next_pull_us + (peer.pulled == std::pair{peer.digest, own_digest_} ? kUnchangedUs : 0);
    };
    if (is_waiting_) return std::nullopt;
    if (!current_) {
        const auto next = std::ranges::min_element(peers_, {}, start_us);
        if (next == peers_.end() || start_us(*next) > now_us) return std::nullopt;
        KEEL_DCHECK(next->second.digest != 0 && next->second.digest != own_digest_);  // invariant 2
        current_ = Request{next->first};
    }
    is_waiting_ = true;
    return current_;
}

void PullSchedule::handle_page(const DefinitionRecords& page, std::uint64_t own_digest, std::int64_t now_us) {
    KEEL_CHECK(is_waiting_ && current_);  // invariant 1
    own_digest_ = own_digest;
    if (page.empty() || page.back().key < current_->first) {
        Peer& peer = end_pull(now_us);
        peer.pulled = {peer.digest, own_digest};
        peer.error.clear();
    } else {
        current_->first = page.back().key;
        current_->first.name += '\0';
        is_waiting_ = false;
    }
    std::erase_if(peers_, [own_digest](const auto& one) { return one.second.digest == own_digest; });
}

bool PullSchedule::handle_failure(Bytes error, std::int64_t now_us) {
    KEEL_CHECK(!error.empty());
    return std::exchange(end_pull(now_us).error, error) != error;
}

PullSchedule::Peer& PullSchedule::end_pull(std::int64_t now_us) {
    constexpr std::int64_t kPauseUs = 500'000;
    KEEL_CHECK(is_waiting_ && current_);  // invariant 1
    Peer& peer = peers_[current_->node];
    peer.next_pull_us = now_us + kPauseUs;
    cancel();
    return peer;
}

void PullSchedule::cancel() {
    current_.reset();
    is_waiting_ = false;
}

std::size_t PullSchedule::failing_peers() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(peers_, [](const auto& one) { return !one.second.error.empty(); }));
}

}  // namespace keel::search
