// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/replicator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conf/config.h"
#include "conf/settings/aof.h"
#include "conf/settings/replication.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/aof/place_line.h"
#include "persistence/snapshot_source.h"
#include "protocol/base/host.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "sentinel/watched.h"
#include "server/core/executor.h"
#include "server/core/loading.h"
#include "server/core/role.h"
#include "server/core/waiters.h"
#include "server/net/poller.h"
#include "server/observers/blocking.h"
#include "server/observers/tracking.h"
#include "server/observers/watches.h"
#include "server/process/process.h"
#include "server/replication/confirmations.h"
#include "server/replication/dependencies.h"
#include "server/replication/replicator_parts.h"
#include "server/script/scripting.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"
#include "server/storage/migrations.h"
#include "server/storage/snapshots.h"

namespace keel {

namespace {

constexpr std::size_t kShareBytes = 256 * 1024;   // of the stream that a turn applies: some milliseconds at most
constexpr std::size_t kMostUnwritten = 64 << 20;  // of an AOF whose disk fails
constexpr std::size_t kLinkBytes = 1 << 20;       // received and not applied yet; the rest stays with the primary
constexpr std::int64_t kShareNs = 1'000'000;      // of a turn
constexpr std::size_t kStepBytes = 32 * 1024;     // between two looks at the clock

}  // namespace

Replicator::Replicator(const ReplicationDependencies& deps)
    : role_(deps.role), parts_(std::make_unique<Parts>(*this, deps)) {}

Replicator::~Replicator() = default;

const repl::Node& Replicator::node() const { return parts_->node; }
repl::Node& Replicator::node() { return parts_->node; }

// ---- The start

void Replicator::note_loaded(std::span<const std::pair<std::string, std::string>> facts) {
    const auto fact = [&](Bytes name) -> Bytes {
        const auto found = std::find_if(facts.begin(), facts.end(), [&](const auto& one) { return one.first == name; });
        return found == facts.end() ? Bytes{} : Bytes{found->second};
    };
    parts_->loaded_place.reset();
    parts_->node.restore_divergence(fact("keel-history"));
    parts_->loaded_db = static_cast<int>(parse_integer(fact("repl-stream-db")).value_or(0));
    const auto offset = parse_integer(fact("repl-offset"));
    const std::string id{fact("repl-id")};
    if (!offset || *offset < 0 || !repl::is_id(id)) return;
    auto history = repl::History::parse(fact("keel-history"), static_cast<std::uint64_t>(*offset));
    if (!history || history->id() != id) {  // it is Redis'
        history.emplace(id);
        history->begin(id, static_cast<std::uint64_t>(*offset));
    }
    parts_->loaded_place = repl::Place{std::move(*history), parts_->loaded_db};
}

void Replicator::note_loaded(const aof::StreamPlace& place, int db) {
    parts_->node.restore_divergence(place.history);
    auto history = repl::History::parse(place.history, place.offset);
    if (!history) return forget_loaded();
    parts_->loaded_place = repl::Place{std::move(*history), db >= 0 ? db : parts_->loaded_db};
}

void Replicator::set_primary_check(std::function<bool()> is_reachable) {
    parts_->is_primary_reachable = std::move(is_reachable);
}

void Replicator::forget_loaded() { parts_->loaded_place.reset(); }

Status Replicator::begin() {
    Parts& parts = *parts_;
    const Replication& settings = parts.deps.settings.replication;
    // CONFIG REWRITE of earlier releases could write an IPv6 primary in brackets.
    parts.deps.config.edit(settings).primary_host = std::string{without_brackets(settings.primary_host)};
    const bool leads = settings.primary_host.empty();
    KEEL_TRY(parts.join_voters(parts.loaded_place));
    if (const auto place = std::exchange(parts.loaded_place, std::nullopt)) {
        parts.node.restore(*place, leads);
        parts.deps.append_log.note_new_history();
    }
    if (!leads) {
        follow(settings.primary_host, settings.primary_port);
        parts.node.link().set_familiar();
    } else if (parts.node.voters().has_list()) {
        asks_again_ = role_.is_replica = parts.deps.keyspace.is_replica = true;
        parts.node.lead_again();
    } else if (!parts.has_data()) {
        parts.node.note_empty_start();
    } else if (parts.node.voters().active()) {
        log_warning(
            "This server leads without asking anybody, as it has no voter file. If it belonged to a group, start it "
            "with "
            "`replicaof` and the address of the group's primary");
    }
    look_at_settings();
    return {};
}

void Replicator::end() {
    parts_->sender.stop();
    parts_->receiver.discard();
    parts_->trial.stop();
    parts_->voter_file.drain();  // a completed save may change the record
    const repl::VoterGroup& voters = parts_->node.voters();
    if (!voters.active()) return;
    repl::VoterRecord record = voters.record();
    record.clean_end = parts_->node.log_end();
    if (voters.is_recovering()) return;
    if (const Status saved = parts_->voter_file.save_now(record.text()); !saved)
        log_warning("{}", saved.error().text());
}

// ---- The role

void Replicator::follow(const std::string& host, std::int32_t port, bool takes_over) {
    const ReplicationDependencies& deps = parts_->deps;
    deps.stream.hand_over();  // the last that this server did by itself
    role_.is_replica = true;
    asks_again_ = false;
    link_stats_ = {};
    log_role('S');
    static_cast<void>(apply_oom_score(deps.settings.process, true));
    parts_->keep_old_data();
    parts_->node.follow({host, port}, takes_over);
    role_.feeds_replicas = false;
    deps.keyspace.is_replica = true;
    deps.stream.look_for_readers();
    look_at_settings();
    deps.blocking.end_if([this](const Session& session, Bytes) { return redirect_for(session); });
    deps.waiters.on_role_change();
    deps.migrations.abort_all();  // only the primary may delete keys now
    parts_->logged.clear();
    parts_->disk_offset = 0;
}

// What the primary has sent belongs to the data.
void Replicator::lead() {
    Parts& parts = *parts_;
    parts.keep_old_data();
    for (std::uint64_t before = 0; parts.link && parts.link->received_bytes() != before;) {
        before = parts.link->received_bytes();
        parts.deps.poller.poll_nested();
        while (parts.link && !parts.link->received().empty()) {
            const std::size_t taken = parts.node.take(parts.link->received(), kLinkBytes);
            if (taken == 0 || !parts.link) break;
            parts.link->consume(taken);
        }
    }
    parts.node.lead();
}

void Replicator::Parts::on_leads() {
    owner.role_.is_replica = owner.asks_again_ = deps.keyspace.is_replica = false;
    deps.config.edit(deps.settings.replication).primary_host.clear();  // nobody may have said so
    log_role('M');
    static_cast<void>(apply_oom_score(deps.settings.process, false));
    own_deadlines.clear();  // from now on keys expire as on any primary
    if (!std::exchange(owner.role_.has_data, true)) {
        log_warning("This server is primary without data: the last snapshot could not be loaded");
        deps.snapshots.set_unread();  // what lies there is kept under another name
        deps.append_log.note_unsaid();
    }
    owner.role_.feeds_replicas = needs_stream;
    deps.stream.look_for_readers();
    deps.stream.reselect();
    deps.append_log.note_new_history();
    owner.look_at_settings();
}

void Replicator::look_at_activity() {
    active_ = role_.is_replica || parts_->needs_stream || !parts_->outputs.empty() || parts_->node.voters().active();
}

void Replicator::look_at_settings() {
    look_at_activity();
    const Replication& settings = parts_->deps.settings.replication;
    restricts_ = role_.is_replica || settings.min_replicas_to_write > 0 || settings.min_sentinels_to_write > 0 ||
                 parts_->node.voters().lacks_majority();
}

const ErrorText* Replicator::refusal_of_writes() const {
    const Replication& settings = parts_->deps.settings.replication;
    if (role_.is_replica) return settings.read_only ? &errors::kReadOnly : nullptr;
    if (node().voters().lacks_majority()) return &errors::kNoReplicas;
    const auto least = static_cast<std::size_t>(settings.min_replicas_to_write);
    const bool enough = least == 0 || settings.min_replicas_max_lag_s == 0 || node().replicas().count_good() >= least;
    if (!enough) return &errors::kNoReplicas;
    const auto sentinels = static_cast<std::size_t>(settings.min_sentinels_to_write);
    return sentinels == 0 || good_sentinels() >= sentinels ? nullptr : &errors::kNoSentinels;
}

void Replicator::note_hello(const Session& from, Bytes message) {
    const repl::Address own = parts_->own_address();
    parts_->sentinels.note(message, from.local_address, own.host.empty() ? "" : sentinel::with_port(own),
                           parts_->deps.clock.steady_us());
}

std::size_t Replicator::good_sentinels() const {
    const std::int64_t lag_us = std::int64_t{parts_->deps.settings.replication.min_sentinels_max_lag_s} * 1'000'000;
    return parts_->sentinels.count(parts_->deps.clock.steady_us() - lag_us);
}

const ErrorText* Replicator::refusal_of_reads() const {
    if (!role_.has_data) return &errors::kNothingLoaded;
    if (asks_again_) return &errors::kLoading;
    const bool is_stale = role_.is_replica && !node().link().up();
    return is_stale && !parts_->deps.settings.replication.serve_stale_data ? &errors::kMasterDown : nullptr;
}

std::optional<Error> Replicator::redirect_for(const Session& session) const {
    if (!session.understands_redirect || !role_.is_replica || asks_again_ || parts_->deps.settings.cluster_enabled)
        return std::nullopt;
    const repl::Address& primary = node().link().primary();
    return Error{fmt::format("REDIRECT {}:{}", primary.host, primary.port)};
}

// ---- The stream

void Replicator::stream_switched(bool on) {
    if (role_.is_replica) return;
    if (on)
        parts_->node.begin_history();
    else
        parts_->node.end_history();
}

void Replicator::append(Bytes bytes) { parts_->node.append(bytes); }

void Replicator::break_history() {
    parts_->node.break_history();
    parts_->deps.append_log.note_new_history();
}

void Replicator::note_own_change(const Effects& effects) {
    Parts& parts = *parts_;
    const auto is_eviction = [](const Change& change) { return change.event.name == events::kEvicted.name; };
    const bool evicted = std::all_of(effects.changes().begin(), effects.changes().end(), is_eviction);
    // Else a command from before the role changed.
    if (parts.deps.settings.replication.read_only && !evicted) return break_history();
    parts.node.note_own_write();
    for (const Change& change : effects.changes()) {
        const Key key{change.key};
        const Entry* const entry = parts.deps.keyspace.db(change.db).table().find(key.text, key.hash);
        if (entry == nullptr || !entry->has_deadline()) continue;
        parts.own_deadlines.emplace(entry->deadline(), KeptKeySpot{change.db, std::string{change.key}});
    }
}

// The primary does not know these keys, and says nothing of their end.
void Replicator::Parts::remove_own_due() {
    const UnixMs now = deps.clock.wall_ms();
    while (!own_deadlines.empty() && own_deadlines.begin()->first <= now) {
        const KeptKeySpot spot = std::move(own_deadlines.extract(own_deadlines.begin()).mapped());
        Database& db = deps.keyspace.db(spot.db);
        const Key key{spot.key};
        Entry* const entry = db.table().find(key.text, key.hash);
        if (entry == nullptr || !entry->due(now)) continue;
        db.erase(key, entry, true);
        deps.effects.changed(spot.db, key.text, events::kExpired);
        deps.effects.before(spot.db, {"DEL", key.text});
        deps.executor.drain_effects();
    }
}

void Replicator::change_id() {
    parts_->node.change_id();
    parts_->deps.append_log.note_new_history();
}

std::optional<repl::Place> Replicator::place() const { return parts_->node.place(parts_->deps.stream.selected()); }

std::string Replicator::divergence_text() const { return parts_->node.divergence_text(); }

int Replicator::relayed_db() const {
    const auto place = role_.is_replica ? parts_->node.place(0) : std::nullopt;
    return place ? place->db : -1;
}

// ---- Sessions of replicas

repl::Replica& Replicator::Parts::replica_of(Session& session) {
    auto& output = outputs[session.id];
    if (!output) output = std::make_unique<Output>(*this, session);
    owner.look_at_activity();
    repl::Replica& replica = node.replicas().at(session.id, *output);
    // Until it says another one.
    if (replica.host.empty()) replica.host = host_part(session.peer_address);
    return replica;
}

Status Replicator::configure(Session& session, Bytes name, Bytes value) {
    return parts_->node.replicas().configure(parts_->replica_of(session), name, value);
}

void Replicator::on_ack(Session& session, std::uint64_t offset, std::uint64_t on_disk, std::uint64_t epoch) {
    repl::Replica* const replica = parts_->node.replicas().find(session.id);
    if (replica == nullptr) return;
    parts_->node.replicas().on_ack(*replica, {offset, on_disk, epoch});
    parts_->deps.confirmations.note_news();
}

void Replicator::sync(Session& session, const std::string& id, std::uint64_t offset, bool plain) {
    repl::Replica& replica = parts_->replica_of(session);
    replica.wants_no_reply = plain;
    if (replica.state != repl::Replica::State::greeting) return;  // it is one already
    parts_->deps.stream.hand_over();
    if (const auto refusal = parts_->node.sync(replica, {id, offset})) {
        session.output.append(*refusal);
        return;
    }
    session.client_class = ClientClass::replica;
}

void Replicator::forget(const Session& session) {
    if (parts_->outputs.empty() || !parts_->outputs.contains(session.id)) return;
    parts_->node.replicas().remove(session.id);
    parts_->outputs.erase(session.id);
    look_at_activity();
}

bool Replicator::Parts::begin_snapshot(const repl::SnapshotWish& wish) {
    if (deps.source.running() || deps.append_log.child_running()) return false;
    if (deps.loading.active()) return false;
    deps.stream.hand_over();
    if (!node.follows()) deps.stream.reselect();  // the stream behind the snapshot begins with its database
    if (const Status started = sender.start(wish); !started) {
        log_warning("Can't make a snapshot for replicas: {}", started.error().text());
        return false;
    }
    return true;
}

std::optional<std::string> Replicator::Parts::key_with_field_deadlines() const {
    for (int i = 0; i < deps.keyspace.count(); ++i) {
        if (const Entry* const entry = deps.keyspace.db(i).one_with_member_deadline()) return std::string{entry->key()};
    }
    return std::nullopt;
}

// ---- The link to the primary

std::unique_ptr<OutgoingLink> Replicator::Parts::new_link(const repl::Address& primary) {
    return deps.dialer.connect(
        {primary.host, integer_text(primary.port)}, LinkPurpose::replication, [] {}, kLinkBytes);
}

void Replicator::Parts::connect(const repl::Address& primary) {
    owner.update_link_stats();
    owner.link_stats_.count_attempt();
    link_opened = false;
    link_bytes = 0;
    link = new_link(primary);
}

void Replicator::Parts::connect_second(const repl::Address& primary) {
    second_opened = false;
    second = new_link(primary);
}

// True: there is more at once.
bool Replicator::Parts::take_second() {
    if (second == nullptr) return false;
    if (!second_opened && second->was_open()) {
        second_opened = true;
        node.link().on_second_connected();
    }
    if (receiver.is_full()) node.link().heard_second();  // the disk is late, and not the primary
    for (std::size_t share = 0; second != nullptr && !second->received().empty() && !receiver.is_full();) {
        if (share >= kLinkBytes) return true;
        const std::size_t taken = node.link().take_second(second->received());
        if (second == nullptr || taken == 0) break;
        share += taken;
        second->consume(taken);
        count_received(taken);
    }
    if (second == nullptr || second->state() != OutgoingLink::State::ended) return false;
    if (receiver.is_full()) return false;
    const std::string why = second->error();
    node.link().on_second_lost(why);
    second.reset();
    return true;
}

// True: there is more at once.
bool Replicator::Parts::take_received() {
    if (link == nullptr) return false;
    if (!link_opened && link->was_open()) {
        link_opened = true;
        node.on_connected();
        if (link == nullptr) return false;
    }
    if (const std::uint64_t bytes = link->received_bytes(); bytes != link_bytes) {
        count_received(bytes - std::exchange(link_bytes, bytes));
        node.link().heard();
    }
    if (receiver.is_full()) node.link().heard();  // the disk is late, and not the primary
    // A disk that fails must not fill the memory: the stream waits with the primary.
    if (deps.append_log.refusal() != nullptr && deps.append_log.memory_bytes() > kMostUnwritten) return false;
    const std::int64_t until_ns = deps.clock.steady_us() * 1000 + kShareNs;
    for (std::size_t share = 0; link != nullptr && !link->received().empty() && !receiver.is_full();) {
        if (share >= kShareBytes || deps.clock.steady_us() * 1000 >= until_ns) return true;
        const std::size_t taken = node.take(link->received(), kStepBytes);
        if (link == nullptr) break;
        if (taken == 0) {  // a command that is longer than what is there
            if (node.link().up() && node.link().stored_bytes() == 0) link->want_more();
            break;
        }
        share += taken;
        link->consume(taken);
    }
    if (link == nullptr || link->state() != OutgoingLink::State::ended) return false;
    const std::string why = link->error();
    node.on_lost(why);
    link.reset();
    return true;
}

bool Replicator::Parts::may_connect() const {
    if (!is_primary_reachable) return true;
    const repl::Address& target = node.link().primary();
    const Replication& settings = deps.settings.replication;
    // Else it is a voter with newer data.
    const bool is_primary = target.host == settings.primary_host && target.port == settings.primary_port;
    return !is_primary || is_primary_reachable();
}

bool Replicator::Parts::has_data() const {
    if (!deps.scripting.libraries.all().empty()) return true;
    for (int i = 0; i < deps.keyspace.count(); ++i) {
        if (deps.keyspace.db(i).size() > 0) return true;
    }
    return false;
}

// A snapshot is here as a whole, or being tried, and not wanted any more.
void Replicator::Parts::keep_old_data() {
    if (loads || node.link().state() != repl::ReplicaLink::State::loading || !has_data()) return;
    trial.stop();
    receiver.discard();
    stored.reset();
    node.link().give_snapshot_up();
}

void Replicator::Parts::look_at_received(const Status& received) {
    if (received) node.link().on_snapshot_verified();
    if (!received || !has_data() || !trial.begin(receiver.path())) begin_loading(received);
}

void Replicator::Parts::begin_loading(const Status& readable) {
    if (!readable) {  // the old data is there
        receiver.discard();
        return node.link().on_loaded(readable, 0);
    }
    log_notice("MASTER <-> REPLICA sync: Flushing old data");
    had_data = owner.role_.has_data && has_data();
    owner.role_.has_data = false;
    const Status begun = deps.snapshots.begin_loading(receiver.path());
    tell_of_new_data();
    if (!begun) return loaded(begun);
    log_notice("MASTER <-> REPLICA sync: Loading DB in memory");
    loads = true;
}

// Whatever clients knew of any key.
void Replicator::Parts::tell_of_new_data() {
    Effects changes;
    changes.flushed(-1);
    if (deps.watches.any()) deps.watches.note(changes);
    deps.tracking.note(changes);
    if (deps.blocking.any()) deps.blocking.note(changes);
}

bool Replicator::Parts::load_some() {
    const std::int64_t until_us = deps.clock.steady_us() + kShareNs / 1000;
    while (loads && deps.clock.steady_us() < until_us) {
        const Result<bool> done = deps.snapshots.load_some();
        if (!done || *done) loaded(done ? Status{} : Status{done.error()});
    }
    return loads;
}

void Replicator::Parts::loaded(const Status& status) {
    loads = false;
    if (!status) {
        log_warning("The snapshot of the primary can't be loaded: {}. What is on this server's disk stays as it was",
                    status.error().text());
        receiver.discard();
        deps.keyspace.clear(true);  // a part of the data is worse than none
        static_cast<void>(deps.scripting.libraries.flush());
        owner.role_.has_data = !had_data;  // who had nothing is where it was
        tell_of_new_data();
        return node.on_loaded(status, 0);
    }
    receiver.release();
    owner.role_.has_data = true;
    own_deadlines.clear();  // of keys that went with the old data
    tell_of_new_data();
    const Status kept = deps.settings.aof.enabled ? deps.append_log.begin_with_file(receiver.path())
                                                  : deps.snapshots.keep_received(receiver.path());
    if (!kept) log_warning("The data of the primary is loaded, but can't be kept on the disk: {}", kept.error().text());
    const auto place = std::exchange(loaded_place, std::nullopt);
    node.on_loaded({}, loaded_db, place ? std::optional{place->history} : std::nullopt);
    deps.append_log.note_new_history();
}

// ---- Time

bool Replicator::work() {
    Parts& parts = *parts_;
    parts.old_link.reset();
    parts.old_second.reset();
    bool more = parts.sender.pump(parts.node.replicas());
    if (parts.node.voters().active()) {
        parts.voter_links.read_answers(parts.node.voters());
        parts.node.voters().look();
    }
    if (!role_.is_replica) return more;
    if (parts.stored) parts.look_at_received(*std::exchange(parts.stored, std::nullopt));
    if (const auto readable = parts.trial.poll()) parts.begin_loading(*readable);
    if (parts.loads) more = parts.load_some() || more;
    parts.node.link().take_stored(kShareBytes);
    more = parts.take_second() || more;
    more = parts.take_received() || more;
    update_link_stats();
    return more || parts.node.link().has_stored();
}

void Replicator::update_link_stats() {
    const repl::ReplicaLink& link = node().link();
    link_stats_.peak_stored_bytes = std::max<std::uint64_t>(link_stats_.peak_stored_bytes, link.stored_bytes());
    if (link.up() != link_stats_.is_up) link_stats_.set_up(link.up(), parts_->deps.clock.steady_us());
}

void Replicator::send() {
    Parts& parts = *parts_;
    if (parts.outputs.empty() && !parts.node.backlog().active()) [[likely]]
        return;
    if (role_.is_replica && parts.deps.append_log.on()) parts.note_logged();
    parts.node.send();
    for (const std::uint64_t id : std::exchange(parts.closing, {})) {
        if (Session* const session = parts.deps.clients.find(id)) parts.deps.clients.close(*session);
    }
}

// A sync confirms all before it, so a few places are enough.
void Replicator::Parts::note_logged() {
    constexpr std::size_t kMost = 64;
    const Logged now{deps.append_log.said_offset(), node.history().offset()};
    if (!logged.empty() && logged.back().stream == now.stream) return;
    if (logged.empty() && disk_offset == now.stream) return;
    if (logged.size() == kMost)
        logged.back() = now;
    else
        logged.push_back(now);
}

void Replicator::note_durable(std::uint64_t log_offset) {
    Parts& parts = *parts_;
    parts.deps.confirmations.note_news();
    if (parts.logged.empty() || parts.logged.front().log > log_offset) return;
    while (!parts.logged.empty() && parts.logged.front().log <= log_offset) {
        parts.disk_offset = parts.logged.front().stream;
        parts.logged.pop_front();
    }
    parts.node.link().note_durable();
}

void Replicator::cron() {
    parts_->sender.cron();
    if (!parts_->own_deadlines.empty()) parts_->remove_own_due();
    parts_->node.tick();
    if (!parts_->node.voters().active()) return;
    parts_->voter_links.close_idle(parts_->deps.clock.steady_us());
    look_at_settings();
}

bool Replicator::has_more() const { return !parts_->outputs.empty() && parts_->node.replicas().has_more(); }

bool Replicator::replicas_lag() const {
    const auto& replicas = node().replicas().all();
    const std::uint64_t offset = node().history().offset();
    return !role_.is_replica && std::any_of(replicas.begin(), replicas.end(), [offset](const auto& replica) {
        return replica->is_online() && replica->acked < offset;
    });
}

void Replicator::ask_for_acks() {
    std::string command;
    append_request(command, {"REPLCONF", "GETACK", "*"});
    parts_->tell_replicas(command);
}

bool Replicator::is_offset_frozen() const {
    return parts_->deps.settings.cluster_enabled && parts_->deps.pause.is_held_for(Pause::Reason::failover);
}

bool Replicator::child_running() const { return parts_->sender.running(); }

std::size_t Replicator::own_deadlines() const { return parts_->own_deadlines.size(); }

std::uint64_t Replicator::memory_bytes() const {
    const repl::Node& node = parts_->node;
    std::uint64_t bytes = node.backlog().memory_bytes() + node.link().stored_bytes();
    for (const auto& [session, output] : parts_->outputs) bytes += output->unsent();
    return bytes;
}

}  // namespace keel
