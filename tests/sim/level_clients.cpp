// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/level_clients.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/base/check.h"
#include "tests/sim/sim_server.h"

namespace keel::sim {

namespace {

std::string register_name(std::size_t key) { return {'r', static_cast<char>('0' + key)}; }

// Of the first part: "<id>,<first>,<epoch>;...".
std::uint64_t oldest_epoch(const repl::History& history) {
    const std::string text = history.text();
    const std::string part = text.substr(0, text.find(';'));
    return std::stoull(part.substr(part.rfind(',') + 1), nullptr, 16);
}

}  // namespace

void LevelCounts::add(const LevelCounts& other) {
    for (std::size_t level = 0; level < writes.size(); ++level) {
        writes[level] += other.writes[level];
        reads[level] += other.reads[level];
    }
    lease_reads += other.lease_reads;
    uncertain += other.uncertain;
    token_reads += other.token_reads;
    sessions_lost += other.sessions_lost;
    max_age_reads += other.max_age_reads;
    chained_max_age_reads += other.chained_max_age_reads;
}

Version LevelClients::value_of(std::size_t key) const { return server_.value_of(register_name(key)); }

Version LevelClients::head() const {
    if (std::exchange(head_digest_, server_.data().digest()) == server_.data().digest()) return head_;
    Version newest = 0;
    for (std::size_t key = 0; key < kRegisters; ++key) newest = std::max(newest, value_of(key));
    return head_ = newest;
}

void LevelClients::report_copies() {
    disk_heads_.clear();
    for (const auto& saved : server_.volume().states) disk_heads_.push_back(saved->head);
    ledger_.note_voter(server_.node().voters().record().id, head(), disk_heads_);
}

void LevelClients::disconnect() {
    held_.clear();
    deferred_.clear();
    last_changes_ = {};
}

std::int64_t LevelClients::timeout_us() const {
    return std::int64_t{1000} * server_.settings().replication.consistency_timeout_ms;
}

bool LevelClients::is_admitted(ConsistencyLevel level) {
    return level == ConsistencyLevel::eventual ||
           server_.node().consistency().watermarks().obstacle(level) == repl::Watermarks::Obstacle::none;
}

void LevelClients::try_write(ConsistencyLevel level) {
    if (is_admitted(level)) write(level, group_.random().below(kRegisters));
}

void LevelClients::submit() {
    if (workload_.one_in == 0 || server_.is_loading()) return;
    Random& random = group_.random();
    const auto is_due = [&] { return random.below(workload_.one_in) == 0; };
    if (is_due()) begin_session_read();
    if (const auto token = is_due() ? take_token() : std::nullopt) workload_.tokens.push_back(*token);
    if (!server_.accepts_writes() || server_.node().consistency().group().empty()) return;
    if (const auto level = static_cast<ConsistencyLevel>(random.below(3));
        !is_read_only_ && is_due() && is_admitted(level))
        write(level, random.below(kRegisters));
    if (const auto level = static_cast<ConsistencyLevel>(1 + random.below(2)); is_due() && is_admitted(level))
        read(level, random.below(kRegisters));
}

void LevelClients::settle() {
    if (server_.is_loading()) return disconnect();
    repl::Node& node = server_.node();
    const std::pair position{node.log_end(), head()};
    if (!node.consistency().group().empty() && position.first.epoch != 0 &&
        std::exchange(noted_position_, position) != position)
        ledger_.note_position(position.first, position.second);
    if (server_.leads()) {
        report_copies();
        ledger_.note_list(node.voters().record().voters, head());
    }
    std::erase_if(deferred_, [this](const SessionRead& read) { return try_serve(read); });
    if (held_.empty()) return;
    node.consistency().watermarks().flush();
    std::erase_if(held_, [this](const HeldReply& held) { return try_release(held); });
}

// ---- QUORUM and STRONG

void LevelClients::write(ConsistencyLevel level, std::size_t key) {
    const Version version = ledger_.add_write(head());
    server_.set(register_name(key), version);
    const repl::LogEnd end = last_changes_[key] = server_.node().log_end();
    if (level == ConsistencyLevel::eventual) return;
    const repl::Watermark needed = server_.node().consistency().watermarks().need_for_write(level, end.offset);
    const LevelLedger::Reply reply{level, end.epoch, key, version, ledger_.newest_confirmed(key)};
    hold({reply, needed, server_.clock().steady_us() + timeout_us(), take_token()});
}

void LevelClients::read(ConsistencyLevel level, std::size_t key) {
    const repl::LogEnd end = server_.node().log_end();
    const std::uint64_t changed = last_changes_[key].epoch == end.epoch ? last_changes_[key].offset : 0;
    const repl::Watermark needed = server_.node().consistency().watermarks().need_for_read(level, end.offset, changed);
    if (needed.memory != 0 && needed.memory <= end.offset) ++counts_.lease_reads;
    const LevelLedger::Reply reply{level, end.epoch, key, value_of(key), ledger_.newest_confirmed(key)};
    hold({reply, needed, server_.clock().steady_us() + timeout_us(), std::nullopt});
}

void LevelClients::hold(const HeldReply& held) {
    if (!try_release(held)) held_.push_back(held);
}

bool LevelClients::try_release(const HeldReply& held) {
    repl::Node& node = server_.node();
    const repl::Watermark committed = node.consistency().watermarks().committed();
    if (!committed.covers(held.needed)) {
        const bool is_lost = held.needed.epoch == 0 || held.needed.epoch != committed.epoch;
        if (!is_lost && server_.clock().steady_us() < held.deadline_us) return false;
        ++counts_.uncertain;
        return true;
    }
    const LevelLedger::Reply& reply = held.reply;
    if (!server_.leads() || node.voters().record().epoch != reply.epoch)
        group_.fail(fmt::format("a reply leaves in epoch {}, which its server has left", reply.epoch));
    report_copies();
    ledger_.note_list(node.voters().record().voters, head());
    ledger_.note_reply(reply);
    ++(held.token ? counts_.writes : counts_.reads)[static_cast<std::size_t>(reply.level)];
    if (held.token) workload_.tokens.push_back({held.token->text, reply.shown, ledger_.survives_faults(reply.level)});
    return true;
}

// ---- Tokens and MAXAGE

std::optional<LevelLedger::Token> LevelClients::take_token() {
    const std::string& shard = server_.node().consistency().group();
    const repl::LogEnd end = server_.node().log_end();
    if (shard.empty() || end.epoch == 0) return std::nullopt;
    repl::SessionToken token;
    token.raise(shard, end);
    return LevelLedger::Token{token.text(), head(), false};
}

void LevelClients::begin_session_read() {
    constexpr std::array<std::int64_t, 4> kMaxAgesUs{0, 50'000, 300'000, 2'000'000};
    constexpr std::size_t kRecentTokens = 20;
    Random& random = group_.random();
    SessionRead read{std::nullopt, std::nullopt, server_.clock().steady_us(), group_.clock().steady_us()};
    const auto& tokens = workload_.tokens;
    if (!tokens.empty() && random.below(2) == 0) {
        const std::size_t range = random.below(2) == 0 ? tokens.size() : std::min(tokens.size(), kRecentTokens);
        read.token = tokens[tokens.size() - 1 - random.below(range)];
    }
    if (!read.token || random.below(8) == 0) read.max_age_us = kMaxAgesUs[random.below(kMaxAgesUs.size())];
    if (!try_serve(read)) deferred_.push_back(read);
}

repl::Reach LevelClients::locate(const LevelLedger::Token& token) {
    repl::Node& node = server_.node();
    repl::SessionToken parsed;
    KEEL_CHECK(parsed.add(token.text));
    const repl::LogEnd position = parsed.position_of(node.consistency().group()).value_or(repl::LogEnd{});
    repl::Reach found = node.consistency().locate(position);
    if (found == repl::Reach::behind && server_.leads() && position.epoch == node.log_end().epoch)
        found = repl::Reach::lost;
    if (found == repl::Reach::lost && token.is_confirmed && oldest_epoch(node.history()) <= position.epoch)
        group_.fail(fmt::format("confirmed token {} is reported lost by {}", token.text, node.history().text()));
    return found;
}

bool LevelClients::try_serve(const SessionRead& read) {
    repl::Consistency& consistency = server_.node().consistency();
    const bool has_timed_out = server_.clock().steady_us() - read.arrived_us >= timeout_us();
    if (consistency.group().empty()) return has_timed_out;
    const repl::Reach found = read.token ? locate(*read.token) : repl::Reach::reached;
    if (found == repl::Reach::lost) ++counts_.sessions_lost;
    if (found != repl::Reach::reached) return found == repl::Reach::lost || has_timed_out;
    if (read.max_age_us) {
        repl::Freshness& freshness = consistency.freshness();
        const std::int64_t fresh_us = freshness.fresh_us();
        const std::int64_t limit_us = read.arrived_us - *read.max_age_us;
        if (fresh_us < limit_us) {
            freshness.request(limit_us);
            return has_timed_out;
        }
        if (const std::int64_t early_us = limit_us + *read.max_age_us / 2; fresh_us < early_us)
            freshness.request(early_us);
        ledger_.check_age(read.true_arrived_us - server_.clock().true_duration_us(*read.max_age_us), head());
        ++counts_.max_age_reads;
        if (!server_.leads() && server_.node().link().above().size() > 1) ++counts_.chained_max_age_reads;
    }
    if (read.token) {
        ledger_.check_token(*read.token, head());
        ++counts_.token_reads;
    }
    return true;
}

}  // namespace keel::sim
