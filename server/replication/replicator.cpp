// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/replicator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "conf/config.h"
#include "conf/settings/aof.h"
#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "datatypes/command/effects.h"
#include "datatypes/keyspace/keyspace.h"
#include "persistence/aof/place_line.h"
#include "persistence/snapshot_source.h"
#include "protocol/base/check.h"
#include "protocol/base/host.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "sentinel/instance.h"
#include "server/core/loading.h"
#include "server/core/role.h"
#include "server/core/service.h"
#include "server/core/waiters.h"
#include "server/observers/blocking.h"
#include "server/process/process.h"
#include "server/replication/confirmations.h"
#include "server/replication/dependencies.h"
#include "server/replication/older_voters.h"
#include "server/replication/replicator_parts.h"
#include "server/script/scripting.h"
#include "server/session/pause.h"
#include "server/session/sessions.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"
#include "server/storage/migrations.h"
#include "server/storage/snapshots.h"

namespace keel {

Replicator::Replicator(const ReplicationDependencies& deps)
    : role_(deps.writable_role), parts_(std::make_unique<Parts>(*this, deps)) {}

Replicator::~Replicator() = default;

const repl::Node& Replicator::node() const { return parts_->node; }
repl::Node& Replicator::node() { return parts_->node; }
repl::GroupSearch& Replicator::group_search() const { return parts_->search; }

// ---- The start

void Replicator::note_loaded(std::span<const std::pair<std::string, std::string>> facts) {
    const auto fact = [&](Bytes name) -> Bytes {
        const auto found = std::find_if(facts.begin(), facts.end(), [&](const auto& one) { return one.first == name; });
        return found == facts.end() ? Bytes{} : Bytes{found->second};
    };
    parts_->node.restore_divergence(fact("keel-history"));
    parts_->loaded.db = static_cast<int>(parse_integer(fact("repl-stream-db")).value_or(0));
    parts_->loaded.place = repl::parse_modified(fact("keel-history"), 0, parts_->loaded.db);
    parts_->loaded.is_modified = parts_->loaded.place || fact("keel-history").starts_with(repl::kDivergedPrefix);
    const auto offset = parse_integer(fact("repl-offset"));
    const std::string id{fact("repl-id")};
    if (!offset || *offset < 0 || !repl::is_id(id)) return;
    auto history = repl::History::parse(fact("keel-history"), static_cast<std::uint64_t>(*offset));
    if (!history || history->id() != id) {  // it is Redis'
        history.emplace(id);
        history->begin(id, static_cast<std::uint64_t>(*offset));
    }
    parts_->loaded.place = repl::Place{std::move(*history), parts_->loaded.db};
}

void Replicator::note_loaded(const aof::StreamPlace& place, int db) {
    parts_->node.restore_divergence(place.history);
    auto history = repl::History::parse(place.history, place.offset);
    parts_->loaded.differs_from_stream = place.differs_from_stream;
    if (db < 0) db = parts_->loaded.db;
    parts_->loaded.place =
        history ? repl::Place{std::move(*history), db} : repl::parse_modified(place.history, place.offset, db);
}

void Replicator::set_cluster_view(ClusterView view) { parts_->cluster = std::move(view); }

repl::VoterGroup::ClusterFailover Replicator::Parts::cluster_failover() const {
    if (!cluster) return {};
    return {.timeout_ms = deps.settings.cluster.node_timeout_ms, .is_possible = cluster->is_failover_possible()};
}

void Replicator::set_cluster_primary(const repl::Address* primary) {
    parts_->cluster_primary = primary != nullptr ? std::optional{*primary} : std::nullopt;
}

void Replicator::set_shutdown_failover_handler(std::function<void(Bytes, Bytes)> handler) {
    parts_->shutdown_failover_handler = std::move(handler);
}

void Replicator::forget_loaded() { parts_->loaded.place.reset(); }

Status Replicator::begin() {
    Parts& parts = *parts_;
    const Replication& settings = parts.deps.settings.replication;
    // CONFIG REWRITE of earlier releases could write an IPv6 primary in brackets.
    parts.deps.config.edit(settings).primary_host = std::string{without_brackets(settings.primary_host)};
    KEEL_TRY(parts.deps.settings_exchange.begin());
    KEEL_TRY(parts.voters.join(parts.loaded.place));
    const bool searches = settings.primary_host.empty() && parts.search.is_needed();
    const bool leads = settings.primary_host.empty() && !searches;
    if (leads && settings.consistency_voters > 1 && !parts.deps.settings.cluster_enabled &&
        !parts.node.voters().has_list())
        parts.node.voters().listless_start().begin();
    parts.has_begun = true;
    parts_->check_activity();
    if (auto place = std::exchange(parts.loaded.place, std::nullopt)) {
        // A voter logs and acknowledges a queued command before it runs.
        if (parts.node.voters().has_list() && parts.deps.append_log.figures().failed_commands > 0)
            place->is_modified = true;
        if (parts.loaded.differs_from_stream && !place->is_modified && !parts.node.voters().has_list()) {
            log_notice(
                "The AOF differs from the replication stream because a script used redis.set_repl: replication "
                "continues with a full resynchronization");
            // No backlog has this byte. The history stays, as Sentinel and the backing stores identify the data by it.
            if (!leads) place->history.branch(parts.new_id(), place->history.epoch());
            place->history.advance(1);
        }
        parts.node.restore(*place, leads);
        parts.deps.append_log.note_new_history();
    }
    if (searches) {
        parts.search_host.await_group();
    } else if (!leads) {
        follow(settings.primary_host, settings.primary_port);
        parts.node.link().note_data_from_primary();
    } else if (parts.node.voters().has_list()) {
        asks_again_ = role_.is_replica = parts.deps.keyspace.is_replica = true;
        role_.feeds_replicas = false;  // until it is elected
        parts.deps.stream.look_for_readers();
        parts.node.resume_as_primary();
    } else if (!parts.full_sync.has_user_data()) {
        parts.node.note_empty_start();
    } else if (parts.node.voters().active()) {
        log_warning(
            "Starting as primary without an election, as there is no voter list. If this server belonged to a voter "
            "group, restart it with `replicaof` and the address of the group's primary");
    }
    look_at_settings();
    return {};
}

void Replicator::end() {
    parts_->sender.stop();
    parts_->full_sync.stop();
    parts_->voters.close();
    parts_->deps.settings_exchange.end();
}

// ---- The role

void Replicator::follow(const std::string& host, std::int32_t port, bool takes_over) {
    const ReplicationDependencies& deps = parts_->deps;
    deps.stream.hand_over();  // the last that this server did by itself
    if (!role_.is_replica) {
        parts_->client_writes.on_demoted(node().history());
        deps.pause.note_role_change(true);
        deps.services.before_demotion();
    }
    role_.is_replica = true;
    asks_again_ = false;
    parts_->primary.reset_stats();
    log_role('S');
    static_cast<void>(apply_oom_score(deps.settings.process, true));
    parts_->full_sync.keep_old_data();
    parts_->node.follow({host, port}, takes_over);
    role_.feeds_replicas = false;
    deps.keyspace.is_replica = true;
    deps.stream.look_for_readers();
    deps.stream.reselect();  // the primary's stream selects databases in the AOF too
    look_at_settings();
    deps.blocking.end_if([this](const Session& session, Bytes) { return redirect_for(session); });
    deps.waiters.on_role_change();
    deps.verification.on_demoted();
    deps.migrations.abort_all();  // only the primary may delete keys now
}

// What the primary has sent belongs to the data.
void Replicator::lead() {
    Parts& parts = *parts_;
    parts.full_sync.keep_old_data();
    parts.deps.stream.hand_over();  // as in work()
    // A script can run CLUSTER FAILOVER TAKEOVER. The stream must not change its keys, or delete its library.
    if (parts.deps.scripting.runner.running() == nullptr) parts.primary.drain();
    parts.node.lead();
}

void Replicator::Parts::on_became_primary() {
    applier.apply_queued();
    owner.role_.is_replica = owner.asks_again_ = deps.keyspace.is_replica = false;
    deps.config.edit(deps.settings.replication).primary_host.clear();  // nobody may have said so
    deps.pause.note_role_change(false);
    log_role('M');
    static_cast<void>(apply_oom_score(deps.settings.process, false));
    cluster_primary.reset();
    deps.settings_exchange.forget_primary();
    client_writes.on_promoted(node.history());
    local_expiry.clear();  // from now on keys expire as on any primary
    if (!std::exchange(owner.role_.has_data, true)) {
        log_warning("This server is primary without data: the last snapshot could not be loaded");
        deps.snapshots.set_unread();  // what lies there is kept under another name
        deps.append_log.note_unsaid();
    }
    owner.role_.feeds_replicas = needs_stream;
    deps.stream.look_for_readers();
    // The writes of this iteration go into the new history. They rely on the database that is selected now.
    deps.append_log.note_new_history();
    deps.stream.hand_over();
    deps.stream.reselect();
    if (node.voters().has_list()) {
        // With a command in front of the annotation, only an fsync that includes it makes the new epoch count as durable.
        deps.append_log.note_new_history();
        deps.append_log.annotate(0);
    }
    owner.look_at_settings();
}

void Replicator::Parts::check_activity() {
    KEEL_CHECK(owner.role_.is_replica || !owner.asks_again_);
    owner.active_ = owner.role_.is_replica || needs_stream || !sessions.empty() || node.voters().active();
}

void Replicator::look_at_settings() {
    parts_->check_activity();
    const Replication& settings = parts_->deps.settings.replication;
    restricts_ = role_.is_replica || settings.min_replicas_to_write > 0 || settings.min_sentinels_to_write > 0 ||
                 parts_->node.voters().lacks_majority() || !parts_->voters.older().empty() ||
                 parts_->search.refusal_of_writes() != nullptr;
}

const OlderVoter* Replicator::older_voter(Release needed) const { return parts_->voters.older().find(needed); }

namespace {

constexpr ErrorText kUnelectedVoter{
    "MISCONF This voter cannot become primary until it can write to its disk. See the server log"};

// It cannot record its election, but no other server has newer data, so it serves reads meanwhile.
bool is_sole_voter_with_failed_disk(const repl::VoterGroup& voters, const SettingsView& settings) {
    return settings.replication.consistency_voters == 1 && !settings.cluster_enabled && voters.is_voter() &&
           voters.record().voters.all.size() == 1 && voters.own_health() == repl::VoterHealth::disk_error;
}

}  // namespace

bool Replicator::is_serving_primary() const {
    repl::VoterGroup& voters = parts_->node.voters();
    return parts_->has_begun && !role_.is_replica && !voters.lacks_majority() &&
           !voters.listless_start().may_be_second_primary() && parts_->search.refusal_of_writes() == nullptr;
}

const ErrorText* Replicator::refusal_of_writes() const {
    if (asks_again_ && refusal_of_reads() == nullptr) return &kUnelectedVoter;
    const Replication& settings = parts_->deps.settings.replication;
    if (const ErrorText* const refusal = parts_->search.refusal_of_writes()) return refusal;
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
                           parts_->deps.clock.steady_us(),
                           std::int64_t{parts_->deps.settings.replication.min_sentinels_max_lag_s} * 1'000'000);
}

std::size_t Replicator::good_sentinels() const {
    const std::int64_t lag_us = std::int64_t{parts_->deps.settings.replication.min_sentinels_max_lag_s} * 1'000'000;
    return parts_->sentinels.count(parts_->deps.clock.steady_us() - lag_us);
}

const ErrorText* Replicator::refusal_of_reads() const {
    if (!role_.has_data) return &errors::kNothingLoaded;
    if (asks_again_)
        return is_sole_voter_with_failed_disk(node().voters(), parts_->deps.settings) ? nullptr : &errors::kLoading;
    const bool is_stale = role_.is_replica && !node().link().up();
    return is_stale && !parts_->deps.settings.replication.serve_stale_data ? &errors::kMasterDown : nullptr;
}

std::optional<Error> Replicator::redirect_for(const Session& session) const {
    if (!session.understands_redirect || !role_.is_replica || asks_again_ || parts_->deps.settings.cluster_enabled)
        return std::nullopt;
    if (parts_->search.is_searching()) return std::nullopt;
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

void Replicator::append(const SplicedBytes& bytes) {
    KEEL_CHECK(!parts_->node.follows());
    bytes.each_piece([this](Bytes piece, Block* block) { parts_->node.append(piece, block); });
}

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
    parts.local_expiry.track(effects);
}

Result<std::uint64_t> Replicator::last_write_offset(const Session& session) {
    return parts_->client_writes.last_offset(session, node().history());
}

bool Replicator::take_lost_write(const Session& session) {
    return parts_->client_writes.take_loss(session, node().history());
}

void Replicator::change_id() {
    parts_->node.change_id();
    parts_->deps.append_log.note_new_history();
}

void Replicator::apply_queued() { parts_->applier.apply_queued(); }

bool Replicator::postpones_snapshots() const { return parts_->applier.postpones_snapshots(); }

std::optional<repl::Place> Replicator::place() const { return parts_->node.place(parts_->deps.stream.selected()); }

std::string Replicator::divergence_text() const { return parts_->node.divergence_text(); }

int Replicator::relayed_db() const { return parts_->node.relayed_db(); }

// ---- Sessions of replicas

Status Replicator::configure(Session& session, Bytes name, Bytes value) {
    repl::Replica& replica = parts_->sessions.replica_of(session);
    parts_->check_activity();
    return parts_->node.replicas().configure(replica, name, value);
}

void Replicator::on_ack(Session& session, const repl::Ack& ack) {
    repl::Replica* const replica = parts_->node.replicas().find(session.id);
    if (replica == nullptr) return;
    parts_->node.replicas().on_ack(*replica, ack);
    replica->queued_bytes = ack.queued_bytes;
    parts_->deps.confirmations.note_news();
}

void Replicator::sync(Session& session, const std::string& id, std::uint64_t offset, bool plain) {
    repl::Replica& replica = parts_->sessions.replica_of(session);
    parts_->check_activity();
    replica.wants_no_reply = plain;
    if (replica.state != repl::Replica::State::greeting) return;  // it is one already
    parts_->deps.stream.hand_over();
    if (const auto refusal = parts_->node.sync(replica, {id, offset})) {
        session.output.append(*refusal);
        return;
    }
    session.client_class = ClientClass::replica;
    session.output.set_bounded(false);
    // A reply, such as NOPERM for an ACK, would corrupt the stream. Only a dual-channel handshake continues after PSYNC.
    if (!replica.is_dual || replica.state != repl::Replica::State::greeting) session.reply_mode = ReplyMode::off;
    parts_->voters.older().read_handshakes();
    if (!parts_->voters.older().empty()) restricts_ = true;
}

void Replicator::forget(const Session& session) {
    if (parts_->sessions.remove(session)) parts_->check_activity();
}

bool Replicator::Parts::begin_snapshot(const repl::SnapshotRequest& wish) {
    if (deps.source.running() || deps.append_log.child_running()) return false;
    if (deps.loading.active() || deps.clock.steady_us() < snapshot_retry_us) return false;
    deps.stream.hand_over();
    if (!node.follows()) deps.stream.reselect();  // the stream behind the snapshot begins with its database
    if (const Status started = sender.start(wish); !started) {
        log_warning("Cannot create a snapshot for replicas: {}", started.error().text());
        constexpr std::int64_t kRetryUs = 1'000'000;
        snapshot_retry_us = deps.clock.steady_us() + kRetryUs;
        return false;
    }
    return true;
}

std::optional<std::string> Replicator::Parts::key_with_field_ttls() const {
    for (int i = 0; i < deps.keyspace.count(); ++i) {
        if (const Entry* const entry = deps.keyspace.db(i).one_with_member_deadline()) return std::string{entry->key()};
    }
    return std::nullopt;
}

// ---- Voters

Status Replicator::look_at_voters() {
    if (!parts_->has_begun) return {};  // begin() reads the setting
    const bool wanted = parts_->deps.settings.replication.consistency_voters > 0;
    if (wanted == node().voters().active()) return {};
    const bool has_no_primary = role_.is_replica && node().link().primary().host.empty();
    const bool was_candidate = asks_again_ || has_no_primary || node().voters().election().is_candidate();
    if (wanted) {
        KEEL_TRY(parts_->voters.join(place()));
        parts_->check_activity();
    } else {
        parts_->voters.leave();
        look_at_settings();
    }
    if (was_candidate) parts_->full_sync.keep_old_data();
    parts_->node.on_voters_switched(was_candidate);
    return {};
}

const std::string& Replicator::voter_file() const { return parts_->voters.file_path(); }

Status Replicator::leave_group() {
    apply_queued();
    if (node().voters().active()) {
        KEEL_TRY(parts_->voters.reset_identity());
        look_at_settings();
    }
    parts_->full_sync.abandon();
    parts_->node.link().stop();
    return {};
}

void Replicator::Parts::switch_primary(const repl::Address& primary) {
    Replication& settings = deps.config.edit(deps.settings.replication);
    settings.primary_host = primary.host;
    settings.primary_port = primary.port;
    owner.follow(primary.host, primary.port);
}

void Replicator::Parts::SearchHost::await_group() {
    Replication& settings = parts.deps.config.edit(parts.deps.settings.replication);
    settings.primary_host.clear();
    settings.primary_port = 0;
    parts.owner.follow({}, 0);
}

void Replicator::Parts::SearchHost::set_own_entry(const repl::Address& entry) {
    parts.deps.config.edit(parts.deps.settings.replication).own_peer = {entry.host, entry.port};
}

std::int32_t Replicator::Parts::SearchHost::listening_port() const {
    const SettingsView& settings = parts.deps.settings;
    return settings.tls.replication && settings.tls.port != 0 ? settings.tls.port : settings.network.port;
}

repl::Address Replicator::Parts::own_address() const {
    repl::Address own{deps.settings.replication.announced_host(), node.link().own_port()};
    if (!own.host.empty()) return own;
    // Where a voter has reached this server, or else any replica.
    for (const auto& replica : node.replicas().all()) {
        const Session* const session = deps.clients.find(replica->session);
        if (session == nullptr || session->unix_socket) continue;
        if (own.host.empty() || !replica->voter.empty()) own.host = host_part(session->local_address);
        if (!replica->voter.empty()) break;
    }
    return own;
}

void Replicator::on_vote_message(Session& session, Bytes question) {
    if (node().voters().is_voter() && repl::wire::precedes_failover(question)) parts_->primary.hurry();
    parts_->voters.on_vote_message(session, question);
}

// ---- The link to the primary

bool Replicator::Parts::may_connect() const {
    if (!cluster) return true;
    const repl::Address& target = node.link().primary();
    const Replication& settings = deps.settings.replication;
    // Else it is a voter with newer data.
    const bool is_primary = target.host == settings.primary_host && target.port == settings.primary_port;
    return !is_primary || cluster->is_primary_reachable();
}

// ---- Time

bool Replicator::work() {
    Parts& parts = *parts_;
    parts.primary.free_closed_links();
    bool more = parts.sender.pump(parts.node.replicas());
    if (parts.node.voters().active()) {
        parts.voters.work();
        if (!parts.voters.older().empty()) restricts_ = true;  // a vote can arrive after the election
    }
    if (!role_.is_replica) return more;
    // The primary's commands go into the AOF as they are applied. This replica's own writes must be there first.
    parts.deps.stream.hand_over();
    more = parts.full_sync.work() || more;
    return parts.primary.receive() || more;
}

void Replicator::send() {
    Parts& parts = *parts_;
    if (parts.sessions.empty() && !parts.node.backlog().active()) [[likely]]
        return;
    if (!parts.deps.append_log.on())
        parts.durable.reset();
    else if (role_.is_replica || parts.node.voters().active())
        parts.durable.note_written(parts.deps.append_log.said_offset(), parts.node.history().offset());
    parts.node.send();
    parts.sessions.close_pending();
}

void Replicator::note_durable(std::uint64_t log_offset) {
    Parts& parts = *parts_;
    parts.deps.confirmations.note_news();
    if (!parts.durable.note_synced(log_offset)) return;
    parts.node.link().note_durable();
    parts.deps.held_replies.note_durable_stream(parts.durable.offset());
}

void Replicator::cron() {
    parts_->sender.cron(parts_->node.replicas());
    parts_->local_expiry.remove_expired();
    parts_->node.tick();
    parts_->search.tick();
    if (!parts_->node.voters().active()) return;
    parts_->voters.cron();
    look_at_settings();
}

bool Replicator::has_more() const {
    repl::Node& node = parts_->node;
    return !parts_->sessions.empty() && node.replicas().has_more() &&
           node.consistency().watermarks().batch_end_us() == 0;
}

bool replicas_lag(const Replicator& replicator) {
    const auto& replicas = replicator.node().replicas().all();
    const std::uint64_t offset = replicator.node().history().offset();
    return !replicator.follows() && std::any_of(replicas.begin(), replicas.end(), [offset](const auto& replica) {
        return replica->is_online() && replica->acked < offset;
    });
}

void Replicator::ask_for_acks() { parts_->tell_replicas(repl::StreamReader::kAckRequest); }

bool Replicator::is_offset_frozen() const {
    return parts_->deps.settings.cluster_enabled && parts_->deps.pause.is_held_for(Pause::Reason::failover);
}

repl::Watermarks& Replicator::watermarks() const { return parts_->node.consistency().watermarks(); }

ConsistencyLevel max_level(repl::Watermarks& watermarks) {
    for (const ConsistencyLevel level : {ConsistencyLevel::strong, ConsistencyLevel::quorum}) {
        if (watermarks.obstacle(level) == repl::Watermarks::Obstacle::none) return level;
    }
    return ConsistencyLevel::eventual;
}

PrimaryConnection& Replicator::primary_connection() const { return parts_->primary; }

StreamApplier& Replicator::applier() const { return parts_->applier; }

bool Replicator::child_running() const { return parts_->sender.running(); }

std::size_t Replicator::own_deadlines() const { return parts_->local_expiry.size(); }

std::uint64_t Replicator::memory_bytes() const {
    const repl::Node& node = parts_->node;
    return node.backlog().memory_bytes() + node.link().stored_bytes() + parts_->sessions.unsent_bytes() +
           parts_->applier.queue().memory_bytes() + parts_->full_sync.receiver().memory_bytes();
}

}  // namespace keel
