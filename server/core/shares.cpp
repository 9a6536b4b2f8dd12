// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/shares.h"

#include <algorithm>
#include <cmath>
#include <unordered_map>
#include <utility>

#include "datatypes/command/registry.h"
#include "server/acl/user.h"
#include "server/core/scheduler.h"

namespace keel {

namespace {

constexpr double kMaxCreditUs = 100'000;
constexpr double kMaxDebtUs = 10'000'000;
constexpr std::int64_t kThrottleGapUs = 1'000'000;

UserUsage counters_of(const Session& session) {
    return {session.commands, session.cpu_ns, session.bytes_in, session.bytes_out};
}

// Messages are not the cost of a request.
UserUsage take_uncharged(Session& session, std::uint64_t output_of_request = 0) {
    const std::uint64_t end = session.output_end();
    const std::uint64_t output = end - std::min(end, std::exchange(session.share.charged_output, end));
    const bool gets_messages = session.subscribed() || session.monitor;
    return {.cpu_ns = session.cpu_ns - std::exchange(session.share.charged_cpu_ns, session.cpu_ns),
            .bytes_out = gets_messages ? std::min(output, output_of_request) : output};
}

// AUTH, HELLO, RESET and QUIT let an operator leave a throttled user.
bool never_waits(const Session& session, const Call& call) {
    return (call.command != nullptr && call.command->is(Flag::no_auth)) || is_between_servers(session, call);
}

}  // namespace

bool is_between_servers(const Session& session, const Call& call) {
    constexpr std::array<Bytes, 6> kCommands{"replconf", "psync", "sync", "sitelink", "shardlink", "cluster|syncslots"};
    if (session.is_obeyed || session.client_class == ClientClass::replica) return true;
    if (call.command == nullptr || call.command->first_key() != 0) return false;
    const auto is_listed = [&](const Command* command) {
        return command != nullptr && std::ranges::count(kCommands, command->name()) != 0;
    };
    return (is_listed(call.command) || is_listed(call.command->parent())) && session.rights != nullptr &&
           session.rights->may_run(*call.command);
}

// ---- One share

double Share::debt_end_us() const { return std::ranges::max(used_until_us_); }

void Share::charge(const UserUsage& cost, std::int64_t now_us) {
    const auto now = static_cast<double>(now_us);
    const auto use = [now](double& until_us, std::uint64_t amount, std::uint64_t per_s) {
        if (per_s == 0) return;
        const double cost_us = 1e6 * static_cast<double>(amount) / static_cast<double>(per_s);
        until_us = std::min(std::max(until_us, now - kMaxCreditUs) + cost_us, now + kMaxDebtUs);
    };
    constexpr std::uint64_t kNsPerPercent = 10'000'000;
    use(used_until_us_[0], cost.cpu_ns, limit_.cpu_percent * kNsPerPercent);
    use(used_until_us_[1], cost.requests, limit_.requests_per_s);
    use(used_until_us_[2], cost.bytes_in + cost.bytes_out, limit_.bytes_per_s);
    may_be_in_debt_ = debt_end_us() > now;
}

bool Share::must_wait(const Session& session, const Call& call) {
    may_be_in_debt_ = may_be_in_debt_ && debt_end_us() > static_cast<double>(all_.clock_.steady_us());
    return may_be_in_debt_ && !never_waits(session, call);
}

// The user's other connections can keep it in debt for ever. So a read also starts if the previous one lies as far back
// as the debt reaches ahead. Each read adds to the debt, so their intervals grow until they match their cost.
bool Share::admit_queued_read() {
    const std::int64_t now_us = all_.clock_.steady_us();
    const double debt_us = debt_end_us() - static_cast<double>(now_us);
    if (debt_us > std::max(kMaxCreditUs, static_cast<double>(now_us - admitted_read_us_))) return false;
    admitted_read_us_ = now_us;
    return true;
}

void Share::park(Session& session, bool misses_turn) {
    if (waiting_.empty()) {
        waiting_since_us_ = all_.clock_.steady_us();
        if (throttled_until_us_ == 0 || waiting_since_us_ - throttled_until_us_ > kThrottleGapUs)
            throttled_since_us_ = waiting_since_us_;
        all_.throttled_.push_back(this);
    }
    if (session.share.ticket == 0) session.share.ticket = ++all_.last_ticket_;
    if (misses_turn && owed_ticket_ == 0) owed_ticket_ = session.share.ticket;
    waiting_.emplace(session.share.ticket, session.id);
    wake_count_ = std::max<std::size_t>(wake_count_ / 2, 1);
    session.parked = Parked::throttled;
}

void Share::remove_waiter(std::uint64_t ticket, std::int64_t now_us) {
    if (waiting_.erase(ticket) == 0 || !waiting_.empty()) return;
    throttled_us_ += static_cast<std::uint64_t>(now_us - waiting_since_us_);
    throttled_until_us_ = now_us;
    std::erase(all_.throttled_, this);
}

// ---- Users and their connections

Share& Shares::share_of(Bytes user) {
    if (const auto found = by_user_.find(user); found != by_user_.end()) return found->second;
    return by_user_.try_emplace(std::string{user}, *this).first->second;
}

void Shares::set_limits(const UserLimits& limits) {
    if (limits == limits_) return;
    limits_ = limits;
    for (const auto& [user, limit] : limits_) share_of(user);
    has_ceilings_ = false;
    for (auto& [user, share] : by_user_) {
        const auto found = limits_.find(user);
        const UserLimit limit = found == limits_.end() ? UserLimit{} : found->second;
        has_ceilings_ = has_ceilings_ || limit.has_ceiling();
        if (std::exchange(share.limit_, limit) == limit) continue;
        share.used_until_us_ = {};  // a debt was measured at the old rate
        share.owed_ticket_ = 0;
        while (!share.waiting_.empty()) wake_first(share, clock_.steady_us());
    }
    sessions_.each([](Session& session) {
        const bool has_ceiling = session.share.of->limit_.has_ceiling();
        if (!session.has_ceiling) static_cast<void>(take_uncharged(session));
        session.has_ceiling = has_ceiling;
    });
}

bool Shares::admit_connection(Bytes user, const Session* session) {
    const auto found = by_user_.find(user);
    if (found == by_user_.end()) return true;
    Share& share = found->second;
    if (share.limit_.connections == 0 || share.connections_ < share.limit_.connections) return true;
    if (session != nullptr && session->share.of == &share) return true;
    ++share.refused_connections_;
    return false;
}

void Shares::assign(Session& session) {
    release(session);
    if (!session.authenticated || session.closing) return;
    Share& share = share_of(session.user_name());
    session.share.of = &share;
    session.share.is_connection = !session.share.is_shard_link;
    session.has_ceiling = share.limit_.has_ceiling();
    if (share.sessions_++ == 0) ++connected_users_;
    if (session.share.is_connection) ++share.connections_;
}

void Shares::release(Session& session) {
    Share* const share = std::exchange(session.share.of, &unauthenticated_);
    const UserUsage before = std::exchange(session.share.counted, counters_of(session));
    if (session.has_ceiling) share->charge(take_uncharged(session), clock_.steady_us());
    static_cast<void>(take_uncharged(session));
    session.has_ceiling = false;
    if (share == nullptr || share == &unauthenticated_) return;
    share->usage_.add_difference(session.share.counted, before);
    if (share->owes_turn_to(session)) share->owed_ticket_ = 0;
    if (const std::uint64_t ticket = std::exchange(session.share.ticket, 0); ticket != 0) {
        share->remove_waiter(ticket, clock_.steady_us());
        if (session.parked == Parked::throttled && !session.closing) sessions_.wake(session);
    }
    if (std::exchange(session.share.is_connection, false)) --share->connections_;
    if (--share->sessions_ == 0) --connected_users_;
}

void Shares::remove_unused(absl::FunctionRef<bool(Bytes user)> is_user) {
    std::erase_if(by_user_, [&](const auto& entry) {
        return entry.second.sessions_ == 0 && !limits_.contains(entry.first) && !is_user(entry.first);
    });
}

// ---- Ceilings

// A request that never waits is not charged, or a stream of logins would keep the others waiting for ever.
void Shares::charge(Session& session, const Call& call, std::uint64_t reply_bytes) {
    UserUsage cost = take_uncharged(session, reply_bytes);
    cost.requests = 1;
    cost.bytes_in = call.request_bytes;
    if (session.share.of->owes_turn_to(session)) session.share.of->owed_ticket_ = 0;
    session.share.ticket = 0;
    const bool was_dropped =
        call.command != nullptr && ((session.is_unreachable && call.command->is(Flag::readonly)) ||
                                    (session.close_after_reply && call.command->is(Flag::blocking)));
    if (!was_dropped && !never_waits(session, call)) session.share.of->charge(cost, clock_.steady_us());
}

void Shares::charge_late_reply(Session& session) {
    const bool was_blocked = session.last_command != nullptr && session.last_command->is(Flag::blocking);
    const UserUsage cost = take_uncharged(session, was_blocked ? 0 : UINT64_MAX);
    if (session.client_class != ClientClass::replica) session.share.of->charge(cost, clock_.steady_us());
}

void Shares::wake_first(Share& share, std::int64_t now_us) {
    const auto [ticket, id] = *share.waiting_.begin();
    share.remove_waiter(ticket, now_us);
    Session* const session = sessions_.find(id);
    if (session != nullptr && session->parked == Parked::throttled) sessions_.wake(*session);
}

Session* Shares::last_throttled(absl::FunctionRef<bool(Session&)> matches) const {
    for (const Share* const share : throttled_) {
        for (auto waiter = share->waiting_.rbegin(); waiter != share->waiting_.rend(); ++waiter) {
            Session* const session = sessions_.find(waiter->second);
            if (session != nullptr && !session->closing && matches(*session)) return session;
        }
    }
    return nullptr;
}

// The cost of a request is not known in advance. Waking all sessions would parse their pipelines for nothing.
void Shares::wake_throttled() {
    constexpr std::size_t kMaxWakeCount = 1024;
    if (throttled_.empty()) return;
    const std::int64_t now_us = clock_.steady_us();
    for (Share* const share : std::vector{throttled_}) {
        if (share->debt_end_us() > static_cast<double>(now_us)) continue;
        for (std::size_t count = share->wake_count_; count > 0 && !share->waiting_.empty(); --count)
            wake_first(*share, now_us);
        share->wake_count_ = std::min(2 * share->wake_count_, kMaxWakeCount);
    }
}

std::int64_t Shares::next_wake_us() const {
    std::int64_t next_us = kNeverUs;
    for (const Share* const share : throttled_)
        next_us = std::min(next_us, static_cast<std::int64_t>(std::ceil(share->debt_end_us())));
    return next_us;
}

// ---- Figures

std::vector<Shares::Report> Shares::report() const {
    std::unordered_map<const Share*, UserUsage> unreported;
    sessions_.each([&](const Session& session) {
        unreported[session.share.of].add_difference(counters_of(session), session.share.counted);
    });
    const std::int64_t now_us = clock_.steady_us();
    std::vector<Report> reports;
    for (const auto& [user, share] : by_user_) {
        const auto waited_us =
            static_cast<std::uint64_t>(share.waiting_.empty() ? 0 : now_us - share.waiting_since_us_);
        reports.push_back({.user = user,
                           .limit = limits_.contains(user) ? &share.limit_ : nullptr,
                           .usage = share.usage_,
                           .connections = share.connections_,
                           .refused_connections = share.refused_connections_,
                           .throttled_clients = share.waiting_.size(),
                           .throttled_us = share.throttled_us_ + waited_us});
        reports.back().usage.add_difference(unreported[&share], {});
    }
    return reports;
}

std::vector<Bytes> Shares::throttled_for(std::int64_t duration_us) const {
    const std::int64_t now_us = clock_.steady_us();
    std::vector<Bytes> users;
    for (const auto& [user, limit] : limits_) {
        const Share& share = by_user_.find(user)->second;
        const bool is_recent = share.throttled_until_us_ != 0 && now_us - share.throttled_until_us_ <= kThrottleGapUs;
        if ((is_recent || !share.waiting_.empty()) && now_us - share.throttled_since_us_ >= duration_us)
            users.emplace_back(user);
    }
    return users;
}

void Shares::reset_counters() {
    sessions_.each([](Session& session) { session.share.counted = counters_of(session); });
    for (auto& [user, share] : by_user_) {
        share.usage_ = {};
        share.refused_connections_ = share.throttled_us_ = 0;
        share.waiting_since_us_ = clock_.steady_us();
    }
}

}  // namespace keel
