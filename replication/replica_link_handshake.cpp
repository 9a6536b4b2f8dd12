// SPDX-License-Identifier: BSD-3-Clause
//
// The handshake of a ReplicaLink, from its PING to the reply to PSYNC. The commands are described in replicas.h.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "datatypes/command/release.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "protocol/resp/request_writer.h"
#include "replication/peer_restart.h"
#include "replication/replica_link.h"
#include "replication/replica_link_limits.h"
#include "replication/replicas.h"
#include "replication/stream_author.h"
#include "replication/verify/messages.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kMaxInfoBytes = 1 << 20;
constexpr std::size_t kIdBytes = 40;

Bytes take_first_word(Bytes& text) {
    const std::size_t size = std::min(text.find(' '), text.size());
    const Bytes word = text.substr(0, size);
    text.remove_prefix(std::min(size + 1, text.size()));
    return word;
}

// A keel primary says "began-empty:<id>" if it started without data.
Bytes began_empty_id(Bytes line) {
    constexpr Bytes kWord = "began-empty:";
    const std::size_t at = line.find(kWord);
    return at == Bytes::npos ? Bytes{} : line.substr(at + kWord.size(), kIdBytes);
}

}  // namespace

std::size_t ReplicaLink::take_line(Bytes input) {
    const std::size_t newline = input.find('\n');
    if (newline == Bytes::npos) {
        if (input.size() > kMaxLine) fail("the peer is not a Redis server");
        return 0;
    }
    Bytes line = input.substr(0, newline);
    if (line.ends_with('\r')) line.remove_suffix(1);
    const bool is_info = line.starts_with('$') && !expected_.empty() && expected_.front() == Reply::info;
    const std::int64_t info_bytes = is_info ? parse_integer(line.substr(1)).value_or(-1) : -1;
    if (info_bytes >= 0 && info_bytes <= kMaxInfoBytes) {
        const Bytes info = input.substr(newline + 1, static_cast<std::size_t>(info_bytes));
        const std::size_t end = newline + 1 + static_cast<std::size_t>(info_bytes) + 2;
        if (input.size() < end) return 0;
        if (const std::optional<Position> own = owner_.position()) {
            if (greeting_.empty()) began_empty_ = emptied_history_id(info, *own, began_empty_);
            is_primary_older_ =
                settings_.replication.keep_data_s >= kStrictKeepDataS && may_have_lost_writes(info, *own);
        }
        on_line("+OK");
        return end;
    }
    if (!line.empty()) on_line(line);  // an empty one is a sign of life
    return newline + 1;
}

void ReplicaLink::on_line(Bytes line) {
    if (line[0] != '+' && line[0] != '-') {
        return fail(fmt::format("the peer is not a Redis server: it sent {}", quoted(line.substr(0, 64))));
    }
    if (expected_.empty()) return fail(fmt::format("unexpected reply: {}", quoted(line.substr(0, 64))));
    const Reply reply = expected_.front();
    if (reply == Reply::psync) return on_psync(line);
    expected_.pop_front();
    if (reply == Reply::ping) return on_ping(line);
    if (reply == Reply::info) return on_handshake_done();  // a replica needs no permission for INFO
    if (reply == Reply::auth && line[0] == '-') return fail(fmt::format("Unable to AUTH to MASTER: {}", line));
    // From version 0.1.0 while its audit log fails. The missing reply may have reported a restart without data.
    if (reply == Reply::configure && line.starts_with("-MISCONF")) return on_refused(line);
    if (reply == Reply::configure && line[0] == '-')
        log_verbose("(Non critical) Master does not understand a REPLCONF option: {}", line);
    if (denial_.empty() && line.starts_with("-NOPERM") && line.find("keel-voter") != Bytes::npos) {
        log_warning(
            "The primary {}:{} refused a part of the handshake, so this replica may be unable to vote or take over. "
            "Give its `masteruser` the ACL rule +replconf|keel-voter on the primary",
            primary_.host, primary_.port);
    }
    if (line.starts_with("-NOAUTH") || line.starts_with("-NOPERM")) denial_ = line;
    if (Bytes rest = line; take_first_word(rest) == "+SETTINGS") {
        host_.on_primary_profile(rest, false);
    } else if (reply == Reply::configure && line.find("via:") != Bytes::npos) {
        read_upstream_ids(line);
        began_empty_ = began_empty_id(line);
        greeting_ += line;
        greeting_ += ' ';
    }
    if (!expected_.empty()) return;
    // The last reply is that to REPLCONF VERSION.
    if (ping_error_.empty()) author_ = author_from_handshake(greeting_, !denial_.empty(), line.starts_with("+OK"));
    // Invariant 3. Redis and Valkey do not report an empty start in the handshake.
    const bool is_peer = ping_error_.empty() && greeting_.empty() && denial_.empty();
    const bool may_keep_data = has_primary_data_ && settings_.replication.keep_data_s > 0 && owner_.has_data();
    const bool is_strict = ping_error_.empty() && settings_.replication.keep_data_s >= kStrictKeepDataS;
    is_primary_older_ = false;
    if (!(is_peer || is_strict) || !may_keep_data || settings_.cluster_enabled) return on_handshake_done();
    std::string request;
    append_request(request, {"INFO"});
    expected_.assign(1, Reply::info);
    host_.send(request);
}

void ReplicaLink::on_ping(Bytes line) {
    // A primary at `maxclients` admits a voter once it has introduced itself.
    const bool uses_reserve = line.starts_with("-ERR max number of clients") && !owner_.abilities().empty();
    if (uses_reserve) log_notice("The primary has reached `maxclients`: requesting a connection reserved for voters");
    const bool alive = line[0] == '+' || uses_reserve || line.starts_with("-NOAUTH") || line.starts_with("-NOPERM") ||
                       line.starts_with("-ERR operation not permitted") || line.starts_with("-MISCONF");
    // A primary that restarted at a new address answers LOADING until it has reached its voters, which it may know
    // only by old addresses. So a voter introduces itself before it disconnects.
    ping_error_ = alive ? "" : fmt::format("Error reply to PING from master: '{}'", line);
    if (!alive && (!line.starts_with("-LOADING") || owner_.abilities().empty())) return fail(ping_error_);
    if (alive && keeps_since_us_ == 0) log_notice("Master replied to PING, replication can continue...");
    greeting_.clear();
    denial_.clear();
    introduce();
}

void ReplicaLink::introduce() {
    KEEL_CHECK(state_ == State::greeting);
    const Replication& settings = settings_.replication;
    std::string out;
    state_ = State::introducing;
    if (append_auth(out)) expected_.push_back(Reply::auth);
    const auto configure = [&](std::initializer_list<Bytes> words) {
        append_request(out, words);
        expected_.push_back(Reply::configure);
    };
    announced_ = {settings.announced_host(), own_port()};
    had_tls_ = settings_.tls.replication;
    configure({"REPLCONF", "listening-port", integer_text(announced_.port), "capa", verify::kCapability});
    if (!settings.announced_host().empty()) configure({"REPLCONF", "ip-address", settings.announced_host()});
    // At most ten arguments each: a primary closes the connection of an unauthenticated client that sends more.
    configure({"REPLCONF", "capa", "eof", "capa", "psync2", "capa", "keel1", "capa", "node:" + identity_.node});
    if (settings.dual_channel) configure({"REPLCONF", "capa", "dual-channel"});
    if (settings.rdb_channel) configure({"REPLCONF", "capa", "rdb-channel-repl"});
    for (const std::string& ability : owner_.abilities()) configure({"REPLCONF", "capa", ability});
    // A host with a profile is a whole server, which can apply all commands of its release.
    if (const std::string text = host_.profile_for_handshake(); !text.empty()) {
        configure({"REPLCONF", "capa", kSearchCapability, "capa", release_capability(), "capa", "settings:" + text});
        if (host_.is_in_formed_group()) configure({"REPLCONF", "capa", kFormedCapability});
    }
    if (const std::string id = host_.cluster_node_id(); !id.empty()) configure({"REPLCONF", "set-cluster-node-id", id});
    configure(
        {"REPLCONF", "capa", "keel-rdb14", "capa", "keel-voters", "capa", "keel-levels", "version", identity_.version});
    host_.send(out);
}

bool ReplicaLink::append_auth(std::string& out) const {
    const Replication& settings = settings_.replication;
    if (settings.primary_auth.empty()) return false;
    if (settings.primary_user.empty())
        append_request(out, {"AUTH", settings.primary_auth});
    else
        append_request(out, {"AUTH", settings.primary_user, settings.primary_auth});
    return true;
}

std::int32_t ReplicaLink::own_port() const {
    const std::int32_t announced = settings_.replication.announce_port;
    if (announced != 0) return announced;
    if (settings_.replication.own_peer.port != 0) return settings_.replication.own_peer.port;
    if (identity_.port != 0) return identity_.port;
    if (settings_.tls.replication && settings_.tls.port != 0) return settings_.tls.port;  // others come that way
    return settings_.network.port != 0 ? settings_.network.port : settings_.tls.port;
}

// Invariant 3. True: the link is idle, and tries again.
bool ReplicaLink::keeps_old_data() {
    const std::optional<Position> position = owner_.position();
    const bool is_same = (position && position->id == began_empty_) || last_primary_replid_ == began_empty_ ||
                         owner_.descends_from(began_empty_);
    const bool is_emptied = !began_empty_.empty() && !is_same;
    if (!has_primary_data_ || !(is_emptied || is_primary_older_) || !owner_.has_data()) return false;
    const std::int64_t now_us = clock_.steady_us();
    const std::int64_t time_us = settings_.replication.keep_data_s * kSecond;
    const bool begins = keeps_since_us_ == 0;
    if (begins) keeps_since_us_ = now_us;
    const std::int64_t left_us = keeps_since_us_ + time_us - now_us;
    if (left_us <= 0) {
        if (time_us > 0)
            log_warning(
                "This replica was not promoted within `replica-keep-data-time`: replacing its data with the primary's");
        return false;
    }
    // A server that voters let lead takes their data over.
    const Bytes leaves = owner_.abilities().empty() ? Bytes{} : Bytes{"CONFIG SET consistency-voters 0 and "};
    last_error_ = fmt::format(
        "the primary restarted {}. This replica keeps its data for another {} s (`replica-keep-data-time`): "
        "send it {}REPLICAOF NO ONE to promote it with that data",
        is_emptied ? "without data" : "from older data", (left_us + kSecond - 1) / kSecond, leaves);
    if (begins)
        log_warning("Postponing synchronization with the primary {}:{}: {}", primary_.host, primary_.port, last_error_);
    host_.disconnect();
    go_idle(kSecond);
    return true;
}

void ReplicaLink::on_handshake_done() {
    if (!ping_error_.empty()) return fail(ping_error_);
    // A voter has to know whom it follows. Others need no right to REPLCONF.
    if (!denial_.empty() && greeting_.empty() && !owner_.abilities().empty()) return on_refused(denial_);
    if (!owner_.accepts(greeting_) || keeps_old_data()) return;
    const std::optional<Position> position = wants_snapshot_ ? std::nullopt : owner_.position();
    std::string out;
    if (position) {
        log_notice("Trying a partial resynchronization (request {}:{}).", position->id, position->offset + 1);
        const std::string next = integer_text(static_cast<std::int64_t>(position->offset + 1));
        if (takeover_.is_asked)
            append_request(out, {"PSYNC", position->id, next, "FAILOVER"});
        else
            append_request(out, {"PSYNC", position->id, next});
    } else {
        log_notice("Partial resynchronization not possible (no cached master)");
        append_request(out, {"PSYNC", "?", "-1"});
    }
    KEEL_CHECK(state_ == State::introducing);
    takeover_.is_unanswered = takeover_.is_asked;
    expected_.assign(1, Reply::psync);
    state_ = State::asking;
    host_.send(out);
}

void ReplicaLink::on_psync(Bytes line) {
    if (line[0] == '-') return on_refused(line);
    takeover_.is_asked = false;
    expected_.clear();
    Bytes rest = line;
    const Bytes answer = take_first_word(rest);
    const Bytes id = take_first_word(rest);
    if (answer == "+CONTINUE") {
        if (!id.empty() && !is_id(id)) return fail(fmt::format("bad reply to PSYNC: {}", quoted(line.substr(0, 80))));
        log_notice("Successful partial resynchronization with master.");
        owner_.resume(std::string{id});
        return begin_streaming(reader_.database());
    }
    if (answer == "+DUALCHANNELSYNC" && settings_.replication.dual_channel) return begin_second({});
    if (answer == "+RDBCHANNELSYNC" && settings_.replication.rdb_channel) return begin_second(id);
    const auto offset = parse_integer(rest);
    if (answer != "+FULLRESYNC" || !is_id(id) || !offset || *offset < 0)
        return fail(fmt::format("bad reply to PSYNC: {}", quoted(line.substr(0, 80))));
    log_notice("Full resync from master: {}:{}", id, *offset);
    if (const Status begun = host_.begin_storing(); !begun) return fail(begun.error().text());
    snapshot_position_ = {std::string{id}, static_cast<std::uint64_t>(*offset)};
    begin_snapshot();
}

void ReplicaLink::begin_snapshot() {
    KEEL_CHECK(state_ == State::asking && stored_bytes_ == 0);
    form_ = Form::unknown;
    snapshot_verified_ = false;
    snapshot_bytes_ = snapshot_total_ = 0;
    tail_.clear();
    frame_ = 0;
    stopped_stream_ = false;
    state_ = State::receiving;
}

// A keel primary names itself and the servers that it follows: "via:<run id>,<run id>".
void ReplicaLink::read_upstream_ids(Bytes line) {
    upstream_ids_.clear();
    const std::size_t via = line.find("via:");
    if (via == Bytes::npos) return;
    Bytes ids = line.substr(via + 4);
    while (!ids.empty() && upstream_ids_.size() < 64) {
        const std::size_t size = std::min(ids.find(','), ids.size());
        upstream_ids_.emplace_back(ids.substr(0, size));
        ids.remove_prefix(std::min(size + 1, ids.size()));
    }
}

// The primary may be loading, or have no link to its own primary. If it follows us, the links form a ring.
void ReplicaLink::on_refused(Bytes line) {
    if (std::exchange(takeover_.is_asked, false)) {
        // It leads already: the answer to an earlier request was lost.
        if (line.find("can't be sent to a master") != Bytes::npos) return on_lost("it is already primary");
        takeover_.refusal = line;
    }
    if (line.starts_with("-NOMASTERLINK")) owner_.on_leaderless();
    read_upstream_ids(line);
    const auto found = std::find(upstream_ids_.begin(), upstream_ids_.end(), identity_.node);
    const bool itself = found == upstream_ids_.begin();
    if (found != upstream_ids_.end()) {
        upstream_ids_.clear();
        if (itself) return fail("REPLICAOF points to this server's own address");
        return fail("replication cycle: no server is a primary. Send REPLICAOF NO ONE to one");
    }
    constexpr std::int64_t kRecent = 10 * kSecond;
    if (line.starts_with("-NOMASTERLINK") && clock_.steady_us() - asked_by_primary_us_ < kRecent)
        return fail("replication cycle: the primary replicates from this server. Send REPLICAOF NO ONE to one");
    const bool unknown = line.starts_with("-NOAUTH") || line.starts_with("-NOPERM");
    fail(fmt::format("the primary refused to synchronize: {}{}", line,
                     unknown ? " (check `masterauth` and `masteruser`)" : ""));
}

}  // namespace keel::repl
