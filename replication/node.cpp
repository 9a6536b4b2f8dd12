// SPDX-License-Identifier: BSD-3-Clause
#include "replication/node.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "conf/settings/replication.h"
#include "protocol/base/check.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"
#include "replication/stream_author.h"

namespace keel::repl {

namespace {
// This server and those that it replicates from, so that a replica can detect a ring: "via:<run id>,<run id>".
std::string chain_text(const Node& node, const std::string& run_id) {
    std::string out = "via:" + run_id;
    if (!node.follows()) return out;
    for (const std::string& id : node.link().above()) out += "," + id;
    return out;
}
}  // namespace

Node::Node(Host& host, StreamTarget& data, const Identity& identity, const SettingsView& settings, const Clock& clock,
           Random& random)
    : host_(host),
      settings_(settings),
      clock_(clock),
      identity_(identity),
      history_(host.new_id()),
      replicas_(host, history_, backlog_, settings, clock, random),
      reader_(data, *this),
      link_(host, *this, reader_, identity, settings, clock, random),
      voters_(*this, host, replicas_, settings, clock, random),
      consistency_({voters_, *this, host, host, replicas_, settings, clock}, *this, replicas_, link_, history_,
                   identity_.node) {}

// ---- The role

void Node::follow(const Address& primary, bool takes_over) {
    voters_.election().cancel();
    static_cast<void>(consistency_.group());  // a former primary keeps its group
    promote_when_idle_ = fetches_ = false;
    campaign_.reset();
    if (!std::exchange(is_replica_, true)) replicas_.backup_lag().on_demoted();
    if (!takes_over) redirected_.clear();
    if (primary.host.empty()) {
        replicas_.close_all();
        return link_.stop();
    }
    link_.follow(primary, takes_over);
    if (takes_over) link_.tick();  // at once: clients wait
}

void Node::promote(Election::Reason reason) {
    if (!is_replica_ && voters_.lacks_majority()) voters_.election().begin(reason);  // voters may be in a later epoch
    if (!is_replica_) return;
    link_.finish();
    promote_when_idle_ = link_.state() != ReplicaLink::State::idle;
    if (promote_when_idle_)
        log_notice("This server becomes primary as soon as what it has received is loaded and applied");
    else
        campaign_or_promote(reason);
}

void Node::campaign_or_promote(Election::Reason reason) {
    promote_when_idle_ = false;
    if (voters_.has_list())
        voters_.election().begin(reason);
    else
        become_primary(history_.epoch() + 1);
}

// Replicas have to learn the new id. They come back, and go on without a snapshot.
void Node::become_primary(std::uint64_t epoch) {
    KEEL_CHECK(!link_.up() && !fetches_);
    redirected_.clear();  // replicas that come late stay here
    is_replica_ = promote_when_idle_ = needs_full_resync_ = false;
    diverged_from_.clear();
    reader_.begin(reader_.database());  // half a transaction of the old primary is given up
    if (!std::exchange(has_own_writes_, false) && has_history_)
        history_.branch(host_.new_id(), epoch);
    else
        history_.begin(host_.new_id(), history_.offset(), epoch);
    has_history_ = true;
    begin_backlog();
    if (history_.previous() == nullptr) backlog_.begin(history_.offset(), settings_.replication.backlog_bytes);
    replicas_.close_all();
    log_notice("Setting secondary replication ID, valid up to offset: {}. New replication ID is {}",
               history_.first() + 1, history_.id());
    host_.on_became_primary();
    write_epoch_record();
}

void Node::write_epoch_record() {
    replicas_.time_records().on_epoch_record();
    write_record(fmt::format("epoch {:x} {:x} {}", history_.epoch(), history_.first(), history_.id()));
}

// A control record, which Redis' replicas take for a ping.
void Node::write_record(const std::string& text) {
    KEEL_CHECK(!is_replica_);
    std::string record;
    append_request(record, {"PING", fmt::format("{}{}", StreamReader::kRecord, text)});
    host_.append_record(record);
}

void Node::on_record(Bytes text) {
    const Bytes kind = take_word(text, ' ');
    std::uint64_t epoch = 0;
    std::uint64_t first = 0;
    if (kind == "epoch" && read_epoch(take_word(text, ' '), epoch) && read_hex(take_word(text, ' '), first) &&
        is_id(text)) {
        history_.note_part(std::string{text}, epoch, first);
        host_.on_new_id();
        voters_.timer().expect_stall(0);
    } else if (kind == "time") {
        replicas_.time_records().on_record(text);
    } else if (kind == BackupLag::kRecordKind) {
        replicas_.backup_lag().on_record(text);
    } else if (kind == "nodes") {
        replicas_.on_group_report(text);
    } else if (kind == wire::kListRecord) {
        const auto list = wire::parse_list_record(text);
        if (!list) return;
        voters_.on_list(*list);
        consistency_.on_list(*list);
    } else if (kind == "echo") {
        consistency_.freshness().on_echo(text);
    } else if (kind == wire::kStatusRecord) {
        const GroupStatus status = wire::parse_status_record(text);
        voters_.on_status(status);
        consistency_.on_status(status);
    } else if (kind == "settings") {
        host_.on_primary_profile(text, true);
    } else if (kind == "stall") {
        voters_.timer().expect_stall(parse_integer(text).value_or(0));
    } else if (kind == "verify") {
        host_.on_verify_query(text);
    } else if (kind == "failover") {
        const Bytes primary = take_word(text, ' ');
        host_.on_shutdown_failover(primary, take_word(text, ' '));
    }
}

bool Node::can_be_promoted_now() const {
    const ReplicaLink::State state = link_.state();
    return has_history_ && !needs_full_resync_ && !link_.has_stored() &&
           (state == ReplicaLink::State::idle || state == ReplicaLink::State::streaming);
}

// ---- The stream

void Node::begin_backlog() {
    if (!backlog_.active()) backlog_.begin(history_.offset(), settings_.replication.backlog_bytes);
    no_replicas_since_us_ = clock_.steady_us();
    host_.need_stream(true);
}

void Node::keep_backlog() {
    keeps_backlog_ = true;
    if (backlog_.active()) return;
    begin_history();
    begin_backlog();
    host_.on_new_id();
}

void Node::append(Bytes bytes, Block* block) {
    replicas_.note_append();
    history_.advance(bytes.size());
    backlog_.append(bytes, block);
}

void Node::begin_history() {
    if (std::exchange(has_history_, true)) return;
    history_.begin(host_.new_id(), history_.offset(), history_.epoch());
}

void Node::end_history() {
    if (!is_replica_) has_history_ = false;
}

void Node::break_history() {
    if (is_replica_) {
        on_diverged();
        replicas_.close_all();
        return link_.restart("the data was modified locally, so a full resynchronization follows");
    }
    began_empty_ = false;
    if (!has_history_) return;
    history_.begin(host_.new_id(), history_.offset(), history_.epoch());
    if (!backlog_.active()) return;
    backlog_.begin(history_.offset(), settings_.replication.backlog_bytes);
    replicas_.close_all();
}

void Node::change_id() {
    history_.branch(host_.new_id(), history_.epoch());
    replicas_.close_all();  // so that they learn the id
}

std::optional<Place> Node::place(int own_db) const {
    // Without a backlog no replica could ask for it.
    if (!has_history_ || !backlog_.active() || has_own_writes_ || link_.state() == ReplicaLink::State::loading)
        return std::nullopt;
    return Place{history_, is_replica_ ? reader_.database() : own_db};
}

void Node::restore(const Place& place, bool leads) {
    if (place.is_modified) {
        diverged_from_ = place.history.id();
        if (!voters_.has_list()) return;
        has_own_writes_ = needs_full_resync_ = true;
    }
    history_ = place.history;
    has_history_ = true;
    reader_.begin(place.db);
    if (leads && !voters_.has_list()) {
        history_.branch(host_.new_id(), history_.epoch() + 1);
        replicas_.time_records().on_restart();
    }
    begin_backlog();
}

std::string Node::divergence_text() const {
    if (is_modified() && has_history_ && voters_.has_list() && !is_loading()) return modified_text(history_);
    const std::string& id = has_history_ && has_own_writes_ ? history_.id() : diverged_from_;
    if (!is_replica_ || id.empty()) return {};
    return fmt::format("{}{}", kDivergedPrefix, id);
}

bool Node::descends_from(Bytes id) const {
    return id == diverged_from_ || (has_history_ && history_.contains({std::string{id}, 0}));
}

void Node::restore_divergence(Bytes text) {
    diverged_from_ = text.starts_with(kDivergedPrefix) ? text.substr(kDivergedPrefix.size()) : Bytes{};
    if (!is_id(diverged_from_)) diverged_from_.clear();
}

// ---- Replicas of this server

std::string Node::greeting(Replica& replica) {
    if (!std::ranges::contains(voters_.acks().copies(), replica.node))
        voters_.note_address(replica.voter, {replica.host, replica.port});
    if (replica.is_in_formed_group && !replica.voter.empty()) voters_.listless_start().note_claim();
    std::string out;
    if (began_empty_ && !is_replica_ && history_.previous() == nullptr)
        out = fmt::format("began-empty:{} ", history_.id());
    // A voter in a cluster would leave its group for this primary, whose directory may have been restored.
    const bool began_without_list = voters_.active() && !voters_.has_list() && voters_.acks().last_led_epoch() == 0;
    if (began_without_list && !is_replica_ && settings_.cluster_enabled)
        out += fmt::format("unlisted-start:{},{} ", history_.first(), history_.id());
    if (link_.was_up() && std::erase(redirected_, replica.node) > 0 && !voters_.has_list())
        out += fmt::format("moved:{},{} ", redirect_target_.port, redirect_target_.host);
    if (!replica.greeted_author) replica.greeted_author = author_word(link_.author());
    out += *replica.greeted_author;
    VoterGreeting own = voters_.greeting();
    own.data_group = consistency_.group();
    return out + wire::format_greeting(own) + chain_text(*this, identity_.node);
}

void Node::redirect_replicas(const Address& primary) {
    redirected_.clear();
    redirect_target_ = primary;
    successor_run_id_.clear();
    for (const auto& replica : replicas_.all()) {
        const bool is_itself = replica->host == primary.host && replica->port == primary.port;
        if (is_itself && replica->is_online()) successor_run_id_ = replica->node;
        // Another machine has an address for the new primary that this one does not know.
        const bool reaches = !primary.is_loopback() || Address{replica->host}.is_loopback();
        if (replica->is_online() && !replica->node.empty() && !is_itself && reaches)
            redirected_.push_back(replica->node);
    }
}

std::optional<std::string> Node::sync(Replica& replica, const Position& position) {
    const bool serves = is_replica_ && has_history_ && !link_.up() && is_chosen_candidate(voters_, replica);
    const std::vector<std::string>& above = link_.above();
    const bool ring = is_replica_ && std::find(above.begin(), above.end(), replica.node) != above.end();
    const Address& primary = link_.primary();
    if (is_replica_ && !serves && replica.port == primary.port &&
        (replica.host == primary.host || replica.host == host_.primary_ip()))
        link_.asked_by_primary();
    // While it fetches from a voter it has less than others may have.
    if (is_replica_ && !serves && (ring || fetches_ || !link_.up()))
        return fmt::format("-NOMASTERLINK Can't SYNC while not connected with my master {}\r\n",
                           chain_text(*this, identity_.node));
    if (replica.greeted_author && *replica.greeted_author != author_word(link_.author()))
        return "-NOMASTERLINK this server has connected to another kind of primary during the handshake\r\n";
    if (serves) replicas_.retired_ids.clear();  // an election must not wait for a snapshot
    if (serves && has_own_writes_ && !(history_.contains(position) && backlog_.can_read(position.offset)))
        return "-NOMASTERLINK this voter's data was modified locally, and its backlog lacks the missing writes\r\n";
    if (!backlog_.active()) {
        begin_history();
        begin_backlog();
        host_.on_new_id();  // after a restart from the log replicas go on where they were
    }
    // Redis' replicas take this word for "later"; after any other they ask for all data once more, by SYNC.
    if (const Status begun = replicas_.sync(replica, position); !begun)
        return fmt::format("-NOMASTERLINK {}\r\n", begun.error().text());
    return std::nullopt;
}

// ---- The link to the primary

std::optional<Position> Node::position() const {
    const bool replaces_modified = fetches_ && has_own_writes_ && !fetched_vote_.is_modified;
    if (!has_history_ || replaces_modified || needs_full_resync_) return std::nullopt;
    return history_.position();
}

// A voter keeps its position and its backlog: it may be the only survivor that has acknowledged a confirmed write.
void Node::on_diverged() {
    if (has_history_ && diverged_from_.empty()) diverged_from_ = history_.id();
    if (has_history_ && voters_.has_list()) {
        has_own_writes_ = needs_full_resync_ = true;
        consistency_.freshness().reset();
        return host_.on_new_id();  // the AOF records the divergence
    }
    has_history_ = false;
    voters_.note_loss();
}

// A voter whose handshake began before the link was up has not been sent to the primary, and would stay here.
void Node::resume(const std::string& id) {
    if (voters_.has_list()) replicas_.close_voters(true);
    begin_backlog();
    consistency_.on_synchronized();
    if (id.empty() || id == history_.id()) return;
    history_.branch(id, history_.epoch());
    host_.on_new_id();
    replicas_.close_all();  // so that they learn the id
}

void Node::on_loaded(const Status& loaded, int db, const std::optional<History>& history) {
    has_history_ = loaded.has_value();
    replicas_.retired_ids.clear();
    diverged_from_.clear();
    if (!loaded) voters_.note_loss();
    consistency_.freshness().reset();
    consistency_.on_synchronized();
    began_empty_ = false;
    if (loaded) {
        const Position& position = link_.snapshot_position();
        has_own_writes_ = needs_full_resync_ = false;
        replicas_.backup_lag().on_full_resync();
        if (history && history->position() == position)
            history_ = *history;
        else
            history_.begin(position.id, position.offset);
        backlog_.begin(position.offset, settings_.replication.backlog_bytes);
        reader_.begin(db);
        begin_backlog();
    }
    replicas_.close_all();                                 // their data was a copy of what is gone
    if (voters_.has_list()) replicas_.close_voters(true);  // as in resume()
    link_.on_loaded(loaded, db);
}

// No position names the data any more, so a partial resync cannot continue from it.
void Node::on_data_lost() {
    has_history_ = began_empty_ = false;
    diverged_from_.clear();
    voters_.note_loss();
    consistency_.freshness().reset();
    replicas_.close_all();
}

void Node::on_ack_wanted(bool now, bool fsync) {
    const bool syncs = fsync && voters_.is_voter() && host_.on_disk();
    if (syncs) host_.request_fsync();
    if (now || (!syncs && voters_.is_voter())) link_.acknowledge();
    link_.acknowledge_when_durable();
}

void Node::on_applied(const AppliedPart& part) {
    host_.on_applied(part);
    if (part.spliced == nullptr) return append(part.bytes);
    part.spliced->each_piece([this](Bytes piece, Block* block) { append(piece, block); });
}

// ---- Time

void Node::tick() {
    KEEL_CHECK(!backlog_.active() || backlog_.end() == history_.offset());
    KEEL_CHECK(is_replica_ || !link_.up());
    link_.tick(voters_.timer().stall_seconds());
    check_heartbeat();
    if (promote_when_idle_ && link_.state() == ReplicaLink::State::idle)
        campaign_or_promote(Election::Reason::requested);
    voters_.tick();
    // A voter whose link is up assumes that there is a primary, and refuses a pre-vote.
    if (is_replica_ && voters_.has_list() && !has_primary_link()) replicas_.close_voters(false);
    replicas_.tick(!is_replica_);
    if (!is_replica_) diverged_from_.clear();  // a primary can start from the files of a diverged replica
    const std::int64_t now_us = clock_.steady_us();
    if (replicas_.count_with_backups() > 0) no_replicas_since_us_ = now_us;
    const std::int64_t ttl_us = settings_.replication.backlog_ttl_s * 1'000'000;
    if (is_replica_ || !backlog_.active() || ttl_us == 0 || now_us - no_replicas_since_us_ <= ttl_us) return;
    if (voters_.has_list() || keeps_backlog_) return;  // this server could not say any more where its data ends
    log_notice("Replication backlog freed after {} seconds without connected replicas.",
               settings_.replication.backlog_ttl_s);
    backlog_.stop();
    began_empty_ = false;
    host_.need_stream(false);
}

}  // namespace keel::repl
