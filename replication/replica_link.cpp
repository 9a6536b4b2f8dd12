// SPDX-License-Identifier: BSD-3-Clause
#include "replication/replica_link.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/clients.h"
#include "conf/settings/memory.h"
#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "datatypes/command/release.h"
#include "datatypes/keyspace/load_room.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "protocol/resp/request_writer.h"
#include "replication/frames.h"
#include "replication/peer_restart.h"
#include "replication/replicas.h"
#include "replication/stream_author.h"
#include "replication/verify/messages.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kSecond = 1'000'000;
constexpr std::size_t kMaxLine = 16 * 1024;
constexpr std::int64_t kMaxInfoBytes = 1 << 20;
constexpr std::size_t kMarkBytes = 40;
constexpr std::size_t kIdBytes = 40;
constexpr std::uint64_t kMinStoredBytes = std::uint64_t{1} << 20;

// Invariants 5 and 6.
std::int64_t long_backoff_s(int earlier_backoffs) {
    constexpr std::int64_t kFirstDelayS = 30;
    constexpr int kMaxDoublings = 6;
    return kFirstDelayS << std::min(earlier_backoffs, kMaxDoublings);
}

// Invariant 4.
std::int64_t full_retry_us(int earlier_failures, Random& random) {
    constexpr int kMaxDoublings = 6;
    constexpr std::int64_t kMaxSeconds = 60;
    const int doublings = std::min(earlier_failures, kMaxDoublings);
    const std::int64_t most = std::min<std::int64_t>(std::int64_t{1} << doublings, kMaxSeconds) * kSecond;
    return most / 2 + static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(most / 2)));
}

// At most half of the memory that was free without it, which the snapshot needs too. `is_frugal`: as little as possible.
std::uint64_t affordable_bytes(std::uint64_t stored_bytes, std::uint64_t free_bytes, bool is_frugal) {
    return std::max(is_frugal ? 0 : stored_bytes / 2 + free_bytes / 2, kMinStoredBytes);
}

// During a full resynchronization.
std::uint64_t max_stored_bytes(const SettingsView& settings, std::uint64_t stored_bytes, std::uint64_t free_bytes,
                               bool is_frugal) {
    const std::uint64_t own = settings.replication.full_sync_buffer_limit_bytes;
    const std::uint64_t configured = own != 0 ? own : settings.clients.replica_output.hard_bytes;
    const std::uint64_t affordable = affordable_bytes(stored_bytes, free_bytes, is_frugal);
    return configured != 0 ? std::min(configured, affordable) : affordable;
}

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

// A cluster primary says "unlisted-start:<offset>,<id>" if it started without a voter list: its history has had that ID
// since that offset. One that had dissolved its group on purpose did not start behind its replicas.
bool is_restored_from_before(Bytes greeting, const std::optional<Position>& own) {
    constexpr Bytes kWord = "unlisted-start:";
    const std::size_t at = greeting.find(kWord);
    if (at == Bytes::npos || !own) return false;
    greeting.remove_prefix(at + kWord.size());
    const auto offset = parse_integer(take_word(greeting, ','));
    return offset && std::cmp_less(*offset, own->offset) && take_first_word(greeting) != own->id;
}

}  // namespace

Bytes role_state(ReplicaLink::State state) {
    using State = ReplicaLink::State;
    switch (state) {
        case State::idle: return "connect";
        case State::connecting: return "connecting";
        case State::greeting:
        case State::introducing:
        case State::asking: return "handshake";
        case State::receiving:
        case State::loading: return "sync";
        case State::streaming: return "connected";
    }
    return "none";
}

// ---- Whom to follow

void ReplicaLink::follow(const Address& primary, bool takes_over) {
    const bool loads = state_ == State::loading;
    // Disabling voters starts a new handshake, which must not end the wait of invariant 3.
    const bool keeps_data = is_enabled_ && keeps_since_us_ != 0 && primary == primary_;
    stop();
    primary_ = primary;
    takeover_.is_asked = takes_over;
    takeover_.is_unanswered = false;
    takeover_.refusal.clear();
    is_enabled_ = true;
    has_primary_data_ = has_primary_data_ && keeps_data;
    was_up_ = false;
    is_load_inherited_ = loads;
    if (!keeps_data) keeps_since_us_ = 0;
    full_failures_ = rejections_ = 0;
    wants_snapshot_ = false;
    backoff_until_us_ = 0;
    last_error_.clear();
    upstream_ids_.clear();
    down_since_us_ = clock_.steady_us();
    if (!loads) go_idle(0);
}

void ReplicaLink::stop() {
    is_enabled_ = false;
    if (state_ == State::idle) return;
    if (state_ == State::receiving) host_.stop_storing();
    host_.disconnect();
    end_second();
    awaits_stream_ = false;
    connected_ = false;
    forget_stored();
    if (state_ != State::loading) state_ = State::idle;
}

void ReplicaLink::finish() {
    memory_stop.end();
    const bool has_more = state_ == State::loading || has_stored();
    if (!has_more) return stop();
    is_enabled_ = false;
    host_.disconnect();
    connected_ = false;
}

void ReplicaLink::abandon_snapshot() {
    if (state_ != State::loading) return;
    host_.disconnect();
    go_idle(0);
}

void ReplicaLink::restart(Bytes why) {
    if (state_ == State::idle || state_ == State::loading) return;
    fail(why);
    retry_us_ = clock_.steady_us() + full_retry_us(full_failures_++, random_);
}

void ReplicaLink::retry_in(std::int64_t us) {
    if (state_ != State::idle) return;
    retry_us_ = clock_.steady_us() + us;
    if (us == 0) tick();
}

void ReplicaLink::go_idle(std::int64_t retry_in_us) {
    state_ = State::idle;
    connected_ = awaits_stream_ = is_load_inherited_ = false;
    end_second();
    expected_.clear();
    forget_stored();
    retry_us_ = clock_.steady_us() + retry_in_us;
}

void ReplicaLink::forget_stored() {
    stored_.clear();
    stored_at_ = stored_bytes_ = 0;
    stored_is_part_ = stores_delayed_ = false;
}

// Invariant 5.
void ReplicaLink::back_off() {
    if (++rejections_ < 2) return;
    const std::int64_t delay_s = long_backoff_s(rejections_ - 2);
    backoff_until_us_ = clock_.steady_us() + delay_s * kSecond;
    log_warning(
        "Data from the primary {}:{} was rejected {} times; the next full resynchronization starts in {} s. "
        "To retry sooner, remove the cause, then repeat REPLICAOF or restart this replica",
        primary_.host, primary_.port, rejections_, delay_s);
}

void ReplicaLink::cancel_backoff() {
    if (rejections_ > 0 || is_out_of_memory()) retry_us_ = backoff_until_us_ = 0;
}

void ReplicaLink::stop_for_memory(Bytes why) {
    const bool may_fit_unstored = stored_bytes_ > kMinStoredBytes && !std::exchange(stores_little_, true);
    fail(why);
    reader_.begin(reader_.database());  // frees an incomplete transaction
    if (!is_enabled_) return;
    memory_stop.begin(settings_.memory.limit_bytes);
    if (may_fit_unstored) return;
    const std::int64_t delay_s = long_backoff_s(memory_stops_++);
    backoff_until_us_ = clock_.steady_us() + delay_s * kSecond;
    wants_snapshot_ = true;
    log_warning(
        "This replica is out of memory and has stopped replicating. It resumes when its memory limit is raised. In "
        "case the primary's data has shrunk, it tries a full resynchronization in {} s, or when REPLICAOF is repeated",
        delay_s);
}

void ReplicaLink::fail(Bytes why) {
    const bool full = state_ == State::receiving || state_ == State::loading;
    if (state_ == State::receiving) host_.stop_storing();
    if (state_ == State::streaming) down_since_us_ = clock_.steady_us();
    last_error_ = why;
    log_warning("The link to the primary {}:{} failed: {}", primary_.host, primary_.port, why);
    host_.disconnect();
    go_idle(full ? full_retry_us(full_failures_++, random_) : kSecond);
}

// Beside a snapshot: one that is loaded is loaded to its end.
void ReplicaLink::lose_stream(Bytes why) {
    if (state_ != State::loading) return fail(why);
    log_warning("The link to the primary {}:{} failed: {}. What was received is applied first.", primary_.host,
                primary_.port, why);
    last_error_ = why;
    host_.disconnect();
    connected_ = awaits_stream_ = false;
}

// ---- What happened

void ReplicaLink::asked_by_primary() {
    const std::int64_t now_us = clock_.steady_us();
    if (now_us - std::exchange(asked_by_primary_us_, now_us) < 60 * kSecond) return;
    log_warning(
        "The primary {}:{} is trying to replicate from this server, its own replica. Send REPLICAOF NO ONE to one",
        primary_.host, primary_.port);
}

void ReplicaLink::on_connected() {
    if (state_ != State::connecting) return;
    if (keeps_since_us_ == 0) log_notice("Non blocking connect for SYNC fired the event.");
    state_ = State::greeting;
    connected_ = true;
    heard();
    std::string ping;
    append_request(ping, {"PING"});
    expected_.assign(1, Reply::ping);
    host_.send(ping);
}

void ReplicaLink::on_lost(Bytes why) {
    if (state_ == State::asking) takeover_.is_unanswered = false;  // a later attempt that fails proves nothing
    if (state_ == State::idle || !connected_) {
        if (state_ == State::connecting) fail(fmt::format("can't connect: {}", why));
        return;
    }
    if (state_ == State::loading || has_stored()) {
        log_warning("Connection with master lost: {}. What was received is applied first.", why);
        connected_ = false;  // take_stored() goes on
        return;
    }
    if (state_ != State::streaming) return fail(why);
    log_warning("Connection with master lost: {}", why);
    log_notice("Caching the disconnected master state.");
    last_error_ = why;
    down_since_us_ = clock_.steady_us();
    host_.disconnect();
    go_idle(0);
}

std::size_t ReplicaLink::take(Bytes received, std::size_t most) {
    std::size_t taken = 0;
    while (taken < received.size() && taken < most) {
        const State before = state_;
        const std::size_t some = step(received.substr(taken), most - taken);
        if (state_ == State::idle) return received.size();  // the link is gone
        taken += some;
        if (some == 0 && state_ == before) break;
    }
    return taken;
}

std::size_t ReplicaLink::step(Bytes input, std::size_t most) {
    if (awaits_stream_) return take_before_stream(input);
    switch (state_) {
        case State::greeting:
        case State::introducing:
        case State::asking: return take_line(input);
        case State::receiving:
            if (second_.phase != Second::Phase::none) return keep_stream(input);
            return form_ == Form::unknown ? take_header(input) : take_snapshot(input);
        case State::loading: return keep_stream(input);
        case State::streaming: return apply(input, most);
        default: return input.size();
    }
}

// ---- The handshake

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
            // Keys that clients have added since an earlier attempt do not replace the lost ones.
            const std::uint64_t keys = keeps_data() ? UINT64_MAX : host_.key_count();
            is_primary_older_ =
                settings_.replication.keep_data_s >= kStrictKeepDataS && may_have_lost_writes(info, *own, keys);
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
    // A server whose own voter file was deleted takes part in the restore.
    const bool lacks_voter_file = std::ranges::contains(owner_.abilities(), Bytes{"promised:0"});
    is_primary_older_ = !lacks_voter_file && is_restored_from_before(greeting_, owner_.position());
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
    // The newer writes may have deleted the last key, which its group has acknowledged.
    const bool has_state = owner_.has_data() || (!is_emptied && host_.is_in_formed_group());
    if (!has_primary_data_ || !(is_emptied || is_primary_older_) || !has_state) return false;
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
        "send it {}{} to promote it with that data",
        is_emptied ? "without data" : "from older data", (left_us + kSecond - 1) / kSecond, leaves,
        settings_.cluster_enabled ? "CLUSTER FAILOVER TAKEOVER" : "REPLICAOF NO ONE");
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

// ---- A full synchronisation

std::size_t ReplicaLink::take_header(Bytes input) {
    const std::size_t newline = input.find('\n');
    if (newline == Bytes::npos) {
        if (input.size() > kMaxLine) fail("expected a snapshot header from the primary");
        return 0;
    }
    Bytes line = input.substr(0, newline);
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty()) return newline + 1;  // a sign of life
    const std::int64_t size = line[0] == '$' ? parse_integer(line.substr(1)).value_or(0) : 0;
    if (input.starts_with(kFramesBegin)) {
        form_ = Form::framed;
    } else if (line.starts_with("$EOF:") && line.size() == 5 + kMarkBytes) {
        form_ = Form::marked;
        mark_ = line.substr(5);
    } else if (size > 0) {
        form_ = Form::sized;
        snapshot_total_ = static_cast<std::uint64_t>(size);
    } else {
        fail(fmt::format("expected a snapshot header from the primary, got {}", quoted(line.substr(0, 64))));
        return 0;
    }
    log_notice("MASTER <-> REPLICA sync: receiving a snapshot{}",
               size > 0 ? fmt::format(" of {} bytes", size) : std::string{});
    return newline + 1;
}

bool ReplicaLink::store(Bytes bytes) {
    snapshot_bytes_ += bytes.size();
    const Status stored = bytes.empty() ? Status{} : host_.store(bytes);
    if (stored) return true;
    if (LoadRoom::is_refusal(stored.error()))
        stop_for_memory(stored.error().text());
    else
        fail(stored.error().text());
    return false;
}

std::size_t ReplicaLink::take_snapshot(Bytes input) {
    if (form_ == Form::framed) return frame_ == 0 ? take_frame(input) : take_frame_content(input);
    if (form_ == Form::marked) return take_marked(input);
    const Bytes bytes = input.substr(0, snapshot_total_ - snapshot_bytes_);
    if (store(bytes) && snapshot_bytes_ == snapshot_total_) received_all();
    return bytes.size();
}

// The mark is the last that comes: the primary waits for our answer before it goes on.
std::size_t ReplicaLink::take_marked(Bytes input) {
    tail_ += input;
    if (tail_.ends_with(mark_)) {
        if (store(Bytes{tail_}.substr(0, tail_.size() - kMarkBytes))) received_all();
    } else if (tail_.size() > kMarkBytes) {
        if (store(Bytes{tail_}.substr(0, tail_.size() - kMarkBytes))) tail_.erase(0, tail_.size() - kMarkBytes);
    }
    return input.size();
}

std::size_t ReplicaLink::take_frame(Bytes input) {
    if (input.size() < FrameHeader::kBytes) return 0;
    const FrameHeader header = FrameHeader::decode(input);
    const bool known = header.kind == FrameKind::snapshot || header.kind == FrameKind::stream ||
                       (header.kind == FrameKind::end && header.size == sizeof(std::uint64_t));
    if (!known || header.size > FrameHeader::kMaxContent) {
        fail("corrupt snapshot frame");
        return 0;
    }
    frame_ = static_cast<char>(header.kind);
    frame_left_ = header.size;
    frame_end_.clear();
    if (frame_left_ == 0) frame_ = 0;
    return FrameHeader::kBytes;
}

std::size_t ReplicaLink::take_frame_content(Bytes input) {
    const auto kind = static_cast<FrameKind>(frame_);
    const Bytes bytes = input.substr(0, frame_left_);
    std::size_t taken = bytes.size();
    if (kind == FrameKind::snapshot && !store(bytes)) return 0;
    if (kind == FrameKind::stream) taken = keep_stream(bytes);
    if (kind == FrameKind::end) frame_end_ += bytes;
    frame_left_ -= taken;
    if (frame_left_ > 0) return taken;
    frame_ = 0;
    if (kind != FrameKind::end) return taken;
    if (load_le<std::uint64_t>(frame_end_.data()) == snapshot_bytes_) {
        received_all();
    } else {
        fail("the size of the snapshot differs from the size that the primary reported");
    }
    return taken;
}

void ReplicaLink::received_all() {
    KEEL_CHECK(state_ == State::receiving);
    tail_.clear();
    end_second();
    state_ = State::loading;
    log_notice("MASTER <-> REPLICA sync: {} bytes received. Loading the snapshot", snapshot_bytes_);
    host_.load(snapshot_position_);
}

void ReplicaLink::on_loaded(const Status& loaded, int db) {
    if (state_ != State::loading) return;
    if (!loaded && is_enabled_) {
        if (LoadRoom::is_refusal(loaded.error())) return stop_for_memory(loaded.error().text());
        fail(loaded.error().text());
        if (snapshot_verified_) back_off();
        return;
    }
    if (!loaded) return go_idle(0);
    log_notice("MASTER <-> REPLICA sync: Finished with success");
    wants_snapshot_ = false;
    memory_stop.end();
    begin_streaming(db);
}

void ReplicaLink::begin_streaming(int db) {
    KEEL_CHECK(state_ == State::asking || state_ == State::loading);
    state_ = State::streaming;
    has_primary_data_ = was_up_ = !is_load_inherited_;
    keeps_since_us_ = 0;
    began_empty_.clear();  // the next handshake does not replace it if the primary refuses REPLCONF
    if (const auto position = owner_.position()) last_primary_replid_ = position->id;
    last_error_.clear();
    reader_.begin(db);
    heard();
    streams_since_us_ = clock_.steady_us();
    acknowledge();
}

// ---- The stream

// What does not fit stays with the primary. While the snapshot comes on the same connection, the primary is asked to keep it,
// and what is on its way is taken all the same.
std::size_t ReplicaLink::keep_stream(Bytes bytes) {
    constexpr std::size_t kPiece = 256 * 1024 - 1;  // a string also allocates its terminator
    const std::uint64_t free_bytes = host_.free_memory_bytes();
    const std::uint64_t max_bytes = stores_delayed_
                                        ? affordable_bytes(stored_bytes_, free_bytes, stores_little_)
                                        : max_stored_bytes(settings_, stored_bytes_, free_bytes, stores_little_);
    const bool beside_snapshot = state_ == State::receiving && second_.phase == Second::Phase::none;
    if (beside_snapshot && stored_bytes_ + bytes.size() > max_bytes && !std::exchange(stopped_stream_, true)) {
        log_notice(
            "`replica-full-sync-buffer-limit` reached with {} bytes: the primary buffers the replication stream until "
            "the snapshot is complete",
            stored_bytes_);
        std::string out;
        append_request(out, {"REPLCONF", "keel-stream", "stop"});
        host_.send(out);
    }
    const std::uint64_t room = std::max<std::uint64_t>(max_bytes, stored_bytes_) - stored_bytes_;
    const Bytes some = beside_snapshot ? bytes : bytes.substr(0, room);
    if (some.empty()) return 0;
    stored_is_part_ = false;
    // Each piece is filled: only the stored bytes are exempt from maxmemory, not spare capacity.
    for (Bytes rest = some; !rest.empty();) {
        if (stored_.empty() || stored_.back().size() >= kPiece) stored_.emplace_back().reserve(kPiece);
        const Bytes part = rest.substr(0, kPiece - stored_.back().size());
        stored_.back() += part;
        rest.remove_prefix(part.size());
    }
    stored_bytes_ += some.size();
    return some.size();
}

std::size_t ReplicaLink::store_delayed(Bytes received) {
    KEEL_CHECK(up());
    stores_delayed_ = true;
    return keep_stream(received);
}

std::size_t ReplicaLink::apply(Bytes input, std::size_t most) {
    if (stored_bytes_ > 0) {  // it comes first
        if (stored_.size() > 1) return keep_stream(input);
        // The last stored command ends in the input.
        std::string& rest = stored_.front();
        rest.erase(0, std::exchange(stored_at_, 0));
        const std::size_t before = rest.size();
        rest += input;
        stored_bytes_ = rest.size();
        const StreamReader::Taken taken = reader_.take(rest, std::max(most, before));
        if (!taken.status) return on_diverged(taken.status), 0;
        if (taken.bytes < before) {
            rest.erase(0, taken.bytes);
            stored_bytes_ = rest.size();
            stored_is_part_ = !taken.must_wait;
            return input.size();
        }
        forget_stored();
        return taken.bytes - before;
    }
    const StreamReader::Taken taken = reader_.take(input, most);
    if (!taken.status) on_diverged(taken.status);
    return taken.bytes;
}

void ReplicaLink::take_stored(std::size_t most) {
    if (state_ != State::streaming) return;
    while (has_stored() && most > 0) {
        std::string& front = stored_.front();
        const StreamReader::Taken taken = reader_.take(Bytes{front}.substr(stored_at_), most);
        if (!taken.status) return on_diverged(taken.status);
        stored_at_ += taken.bytes;
        stored_bytes_ -= taken.bytes;
        most -= std::min(most, std::max<std::size_t>(taken.bytes, 1));
        if (taken.must_wait) return;
        if (stored_at_ == front.size()) {
            stored_.pop_front();
            stored_at_ = 0;
        } else if (taken.bytes == 0 && stored_.size() == 1) {
            stored_is_part_ = true;
        } else if (taken.bytes == 0) {  // a command ends in the next piece
            front.erase(0, std::exchange(stored_at_, 0));
            front += stored_[1];
            stored_.erase(stored_.begin() + 1);
        }
    }
}

// A command that the primary could run and we can't: the data differs, and only a snapshot helps.
void ReplicaLink::on_diverged(const Status& why) {
    ++failed_commands_;
    owner_.on_diverged();
    const std::string text{why.error().text()};
    fail(fmt::format("a replicated command failed, so a full resynchronization follows: {}", text));
    retry_us_ = clock_.steady_us() + full_retry_us(full_failures_++, random_);
    back_off();
}

// ---- Time

void ReplicaLink::acknowledge() {
    acked_us_ = clock_.steady_us();
    const std::optional<Position> position = owner_.position();
    if (!up() || !position) return;
    Ack ack{.offset = position->offset, .on_disk = owner_.on_disk(), .epoch = owner_.ack_epoch().value_or(0)};
    ack.queued_bytes = reader_.queued_bytes();
    owner_.extend_ack(ack);
    host_.send(ack.request());
}

void ReplicaLink::acknowledge_when_durable() {
    const std::optional<Position> position = owner_.position();
    const auto on_disk = owner_.on_disk();
    disk_wanted_ = position && on_disk && *on_disk < position->offset ? position->offset : 0;
}

void ReplicaLink::note_durable() {
    if (disk_wanted_ == 0) return;
    if (owner_.on_disk().value_or(disk_wanted_) >= disk_wanted_) disk_wanted_ = 0;
    acknowledge();
}

void ReplicaLink::tick(std::int64_t extra_s) {
    const std::int64_t now_us = clock_.steady_us();
    // Nobody was heard while this process stood still.
    const std::int64_t stall_us = now_us - std::exchange(ticked_us_, now_us);
    if (stall_us > 3 * kSecond) {
        last_io_us_ = std::min(now_us, last_io_us_ + stall_us);
        second_.heard_us = std::min(now_us, second_.heard_us + stall_us);
    }
    if (state_ == State::streaming && !connected_ && !has_stored()) {  // all that was received is applied
        down_since_us_ = now_us;
        return go_idle(0);
    }
    if (!is_enabled_) return;
    if (memory_stop.end_if_raised(settings_.memory.limit_bytes)) {
        log_notice("The memory limit has been raised: resuming replication");
        wants_snapshot_ = false;
        retry_us_ = backoff_until_us_ = 0;
    }
    if (state_ == State::idle) {
        if (now_us < retry_at_us() || !owner_.may_connect()) return;
        if (keeps_since_us_ == 0) log_notice("Connecting to MASTER {}:{}", primary_.host, primary_.port);
        state_ = State::connecting;
        last_io_us_ = now_us;
        return host_.connect(primary_);
    }
    const bool has_second = second_.phase != Second::Phase::none;
    const bool is_full =
        has_second && stored_bytes_ >= max_stored_bytes(settings_, stored_bytes_, host_.free_memory_bytes(),
                                                        stores_little_);  // more is not read
    const bool catches_up = state_ == State::streaming && stored_bytes_ != 0 && !stores_delayed_;
    const bool listens = connected_ && state_ != State::loading && !catches_up && !is_full;
    const std::int64_t timeout_us = (settings_.replication.timeout_s + extra_s) * kSecond;
    // A primary that has still to make the snapshot may show signs of life on either connection.
    const std::int64_t heard_us = has_second ? std::max(last_io_us_, second_.heard_us) : last_io_us_;
    if ((listens || state_ == State::connecting) && now_us - heard_us > timeout_us)
        return fail(fmt::format("no data received for {} s (`repl-timeout`)", timeout_us / kSecond));
    if (has_second && now_us - second_.heard_us > timeout_us)
        return fail("no data received on the snapshot connection (`repl-timeout`)");
    // Elections use the announced address, and only a handshake announces it. That reconnects without a delay, unless
    // `tls-replication` has changed too: the primary may not accept TLS at its address yet.
    const bool is_voting = state_ == State::streaming && connected_ && !has_stored() && owner_.ack_epoch();
    if (is_voting && had_tls_ == settings_.tls.replication && own_port() != 0 &&
        (announced_.port != own_port() || announced_.host != settings_.replication.announced_host()))
        return on_lost("reconnecting to announce this voter's new address");
    // A primary with voters has to know soon when it is alone.
    const std::int64_t period_us = owner_.ack_epoch() ? kSecond / 5 : kSecond;
    if (now_us - acked_us_ < period_us || !connected_) return;
    if (state_ == State::streaming) {
        if (now_us - streams_since_us_ > 60 * kSecond) full_failures_ = 0;
        if (now_us - streams_since_us_ > 600 * kSecond) {
            rejections_ = memory_stops_ = 0;
            stores_little_ = false;
        }
        return acknowledge();
    }
    if (state_ != State::receiving && state_ != State::loading) return;
    acked_us_ = now_us;
    host_.send("\n");  // a sign of life
}

}  // namespace keel::repl
