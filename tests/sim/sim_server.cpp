// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sim_server.h"

#include <fmt/core.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/resp/request_writer.h"

namespace keel::sim {

namespace {

constexpr std::size_t kSocketBytes = 4096;  // what a connection takes before the other side reads
constexpr std::size_t kDiskStates = 3;

std::string key_name(Random& random) { return fmt::format("k{}", random.below(12)); }

}  // namespace

// What a server has still to send to one peer.
class SimServer::Output final : public repl::ReplicaOutput {
  public:
    Output(Group& group, std::shared_ptr<Wire> wire) : group_(group), wire_(std::move(wire)) {}
    void write(Bytes bytes) override { waiting_ += bytes; }
    void lend(Block& block, std::size_t at, std::size_t size) override { waiting_.append(block.data() + at, size); }
    void close() override { closing_ = true; }
    void close_when_sent() override { closing_ = true; }
    [[nodiscard]] std::size_t unsent() const override { return waiting_.size(); }
    [[nodiscard]] std::uint64_t sent() const override { return sent_; }
    [[nodiscard]] std::uint64_t received() const override { return received_; }

    void flush() {
        if (waiting_.empty()) return;
        std::size_t on_way = 0;
        for (const auto& chunk : wire_->to_client) on_way += chunk.bytes.size();
        if (on_way >= kSocketBytes) return;
        const std::size_t some = std::min(waiting_.size(), kSocketBytes - on_way);
        group_.send(*wire_, false, waiting_.substr(0, some));
        waiting_.erase(0, some);
        sent_ += some;
    }
    void heard(std::size_t bytes) { received_ += bytes; }
    [[nodiscard]] bool closing() const { return closing_; }

  private:
    Group& group_;
    std::shared_ptr<Wire> wire_;
    std::string waiting_;
    std::uint64_t sent_ = 0;
    std::uint64_t received_ = 0;
    bool closing_ = false;
};

struct SimServer::Peer {
    Peer(Group& group, const std::shared_ptr<Wire>& connection) : wire(connection), output(group, connection) {}
    std::shared_ptr<Wire> wire;
    int client = wire->client;
    Output output;
    std::string input;
    RequestParser parser;
};

namespace {

repl::VoterRules rules_of(const Plan& plan, bool is_redis) {
    repl::VoterRules rules = plan.rules;
    if (is_redis) rules.cuts_old_primary = false;
    return rules;
}

}  // namespace

SimServer::SimServer(Group& group, int number, bool aof)
    : group_(group),
      number_(number),
      aof_(aof),
      settings_(group.settings),
      clock_(group.clock()),
      clients_(group.levels() ? std::make_unique<LevelClients>(group, *this, group.levels()->workload()) : nullptr),
      address_{"sim", number + 1},
      is_redis_(group.plan().has_redis && number == 1),
      rules_(rules_of(group.plan(), is_redis_)) {}

SimServer::~SimServer() = default;

// ---- Life

void SimServer::start() {
    const Saved saved =
        volume_.states.empty() ? Saved{} : *volume_.states[group_.random().below(volume_.states.size())];
    volume_.states.clear();
    data_.reset();
    data_.keys = saved.data;
    stream_ = {};
    stream_needed_ = has_evicted_ = is_disk_stalled_ = false;
    writes_paused_us_ = bgsave_until_us_ = 0;
    disk_ = Disk::healthy;
    ++run_;
    is_history_due_ = true;
    const repl::Identity identity{fmt::format("node{}.{}", number_, run_), address_.port, "7.4.0"};
    node_ = std::make_unique<repl::Node>(*this, data_, identity, settings_view_, clock_, group_.random());
    failover_.reset(new repl::Failover{*this, *node_, settings_view_, clock_});
    search_.reset(new repl::GroupSearch{*this, *node_, settings_view_, clock_, rules_});
    if (group_.plan().voters > 0) join_voters(saved);
    search_->find_own_entry();
    if (const repl::PeerTable& peers = node_->voters().peers(); !peers.is_configured() && peers.former() != nullptr)
        ask_peer(peers.former()->address, repl::format_peer_question(clock_.steady_us()));
    const bool searches = !primary_ && search_->is_needed();
    if (saved.place)
        node_->restore(*saved.place, !primary_ && !searches);
    else if (aof_ && !primary_ && !searches)
        node_->begin_history();
    if (searches) {
        await_group();
    } else if (primary_) {
        node_->follow(*primary_);
        node_->link().note_data_from_primary();
    } else {
        node_->resume_as_primary();
        if (!node_->follows() && !has_data()) node_->note_empty_start();
    }
    save();
    group_.note_state(number_);  // a write may follow in the same step
    group_.trace(fmt::format("{} starts at {}", number_, node_->history().offset()));
}

void SimServer::crash() {
    group_.trace(fmt::format("{} crashes", number_));
    // Nobody wrote the configuration again since the role changed.
    if (group_.plan().voters > 0 && group_.random().below(2) == 0) primary_ = initial_primary_;
    for (const auto& [session, peer] : peers_) peer->wire->open = false;
    peers_.clear();
    if (up_) up_->open = false;
    up_.reset();
    failover_.reset();
    search_.reset();
    node_.reset();
    inbox_.clear();
    received_.clear();
    sending_ = false;
    loaded_us_ = 0;
    recorded_us_ = 0;
    waits_.clear();
    answered_us_.clear();
    if (clients_) clients_->disconnect();
}

void SimServer::shut_down() {
    disk_ = Disk::healthy;
    is_disk_stalled_ = false;
    if (loaded_us_ == 0) volume_.states.clear();
    save();
    if (node_->voters().active() && loaded_us_ == 0) volume_.voter_file = node_->voters().final_record().text();
    crash();
}

void SimServer::set_address(const repl::Address& address) {
    KEEL_CHECK(!alive());
    address_ = address;
}

void SimServer::set_volume(Volume volume) {
    KEEL_CHECK(!alive());
    volume_ = std::move(volume);
}

void SimServer::set_disk(Disk disk) {
    if (std::exchange(disk_, disk) == disk) return;
    group_.trace(fmt::format("the disk of {} is {}", number_,
                             disk == Disk::healthy ? "healthy"
                             : disk == Disk::full  ? "full"
                                                   : "hung"));
}

void SimServer::evict_keys() {
    group_.trace(fmt::format("{} evicts keys", number_));
    for (std::uint64_t key = 1; key <= group_.key_count(); ++key) data_.keys.erase(0, fmt::format("w{}", key));
    has_evicted_ = true;
    node_->note_own_write();
}

void SimServer::reset() {
    if (!can_reset()) return;
    disk_ = Disk::healthy;
    if (node_->voters().active()) {
        repl::VoterRecord record;
        record.id = group_.new_id();
        volume_.voter_file = next_record_ = record.text();
        node_->voters().leave(std::move(record));
    }
    node_->link().stop();
    lead();
    data_.keys = {};
    node_->break_history();
    is_history_due_ = true;
    volume_.states.clear();
    save();
    group_.note_state(number_);
}

std::string SimServer::state() const {
    if (!alive()) return fmt::format("{}: down", number_);
    const repl::VoterGroup& voters = node_->voters();
    return fmt::format(
        "{} at port {}: follows port {} ({}), at {}:{} epoch {}, promised {:x} to {}, election: {} ({}), {}, {}, {}",
        number_, address_.port, primary_ ? primary_->port : 0, repl::role_state(node_->link().state()),
        node_->history().id().substr(36), node_->history().offset(), node_->history().epoch(), voters.record().epoch,
        voters.record().candidate, repl::state_name(voters.election().state()), voters.election().vote_count(),
        voters.state(), voters.record().voters.text(), node_->link().last_error());
}

// ---- For Sentinels

std::string SimServer::info() const {
    const repl::History& history = node_->history();
    const auto* const before = history.previous();
    std::string out =
        fmt::format("run_id:{:020x}{:020x}\r\nrole:{}\r\n", number_, run_, node_->follows() ? "slave" : "master");
    if (node_->follows())
        out += fmt::format("master_host:sim\r\nmaster_port:{}\r\nmaster_link_status:{}\r\nslave_repl_offset:{}\r\n",
                           node_->link().primary().port, node_->link().up() ? "up" : "down", history.offset());
    const repl::VoterGroup& voters = node_->voters();
    if (node_->follows()) out += fmt::format("slave_priority:{}\r\n", voters.is_failover_candidate() ? 100 : 0);
    if (voters.active())
        out += fmt::format("consistency_state:{}\r\nconsistency_epoch:{}\r\n", voters.state(), voters.record().epoch);
    if (voters.active() && voters.record().voters.find(voters.record().id) != nullptr)
        out += "consistency_voter0:id=,self=1\r\n";
    out += fmt::format("master_failover_state:{}\r\n", failover_->active() ? "waiting-for-sync" : "no-failover");
    if (loaded_us_ != 0) out += "loading:1\r\n";
    int count = 0;
    for (const auto& replica : node_->replicas().all()) {
        if (replica->state != repl::Replica::State::greeting)
            out += fmt::format("slave{}:ip=sim,port={},state=online\r\n", count++, replica->port);
    }
    if (!is_redis_) out += fmt::format("keel_version:1\r\nmaster_replids:{}\r\n", history.ids());
    out += fmt::format("master_history_began_empty:{}\r\n", node_->began_empty() ? 1 : 0);
    out += fmt::format("aof_enabled:{}\r\n", aof_ ? 1 : 0);
    out += fmt::format("master_replid:{}\r\nmaster_replid2:{}\r\nmaster_repl_offset:{}\r\n", history.id(),
                       before == nullptr ? std::string(40, '0') : before->id, history.offset());
    if (before != nullptr) out += fmt::format("second_repl_offset:{}\r\n", history.first() + 1);
    return has_data() ? out + "db0:keys=1\r\n" : out;
}

bool SimServer::answer_sentinel(const std::vector<std::string>& words, sentinel::Answer& reply) {
    if (paused_ > 0) return false;
    reply.text = words[0] == "INFO" ? info() : words[0] == "PING" ? "PONG" : "OK";
    const auto fail = [&reply](Bytes error) {
        reply = {true, std::string{error}, 0, {}};
        return true;
    };
    if (words[0] == "PING" && loaded_us_ != 0) return fail("LOADING");
    if (words[0] == "PING" && !is_disk_writable()) return fail("MISCONF");
    if (words[0] == "FAILOVER") {
        group_.trace(fmt::format("{} receives FAILOVER TO port {}", number_, words[3]));
        const repl::Address to{"sim", static_cast<std::int32_t>(*parse_integer(words[3]))};
        const Status begun = failover_->begin({.to = to, .timeout_ms = *parse_integer(words[5])});
        return begun || fail(begun.error().text());
    }
    if (words[0] != "SLAVEOF") return true;
    if (failover_->active()) return fail("ERR REPLICAOF not allowed while failing over.");
    group_.trace(fmt::format("{} is told SLAVEOF {} {}", number_, words[1], words[2]));
    if (words[1] == "NO") return lead(), true;
    const repl::Address primary{"sim", static_cast<std::int32_t>(*parse_integer(words[2]))};
    if (primary_ != primary || !node_->follows()) follow(primary);
    return true;
}

// ---- As a voter

void SimServer::join_voters(const Saved& saved) {
    repl::VoterRecord record;
    if (const auto found = repl::VoterRecord::parse(volume_.voter_file)) record = *found;
    if (record.id.empty()) record.id = group_.new_id();
    if (is_redis_) record.epoch = 0;
    if ((is_redis_ || group_.plan().votes_after_restart) && saved.place)
        record.clean_end = repl::LogEnd{saved.place->history.epoch(), saved.place->history.offset()};
    node_->join_voters(std::move(record), saved.place);
}

void SimServer::save_voter_record(const std::string& text) {
    next_record_ = text;
    is_told_ = false;
    recorded_us_ = group_.clock().steady_us() + 1 + static_cast<std::int64_t>(group_.random().below(50'000));
    if (!group_.plan().forgets_promises) return;
    recorded_us_ += 1'000'000;
}

void SimServer::send_to_voter(const repl::Voter& voter, const repl::VoterRequest& request) {
    // VoterLinks replaces a connection after a few requests without a reply.
    constexpr std::int64_t kReconnectUs = 4'000'000;
    const int to = group_.number_at(voter.address);
    if (to < 0) return;
    const bool is_open = answered_us_.contains(to) && group_.clock().steady_us() - answered_us_[to] < kReconnectUs;
    if (is_open || group_.can_connect(number_, to))
        group_.post(number_, to, false, repl::wire::format_request(request));
}

void SimServer::on_letter(int from, bool is_answer, const std::string& text) {
    if (paused_ > 0) return;
    if (const auto asked_us = repl::parse_peer_question(text))
        return group_.post(number_, from, true, search_->answer(*asked_us));
    if (text.starts_with("+PEER")) return search_->on_answer(group_.address_of(from), text);
    if (is_answer) {
        answered_us_[from] = group_.clock().steady_us();
        const std::size_t space = text.find(' ');
        for (Bytes lines = Bytes{text}.substr(space + 1); !lines.empty();) {
            Bytes line = repl::take_word(lines, '\n');
            node_->voters().on_answer(text.substr(0, space), repl::wire::parse_answer(repl::take_word(line, '\r')));
        }
        return;
    }
    const auto send_reply = [this, from, id = node_->voters().record().id](const repl::VoterReply& reply) {
        group_.post(number_, from, true, id + " " + repl::wire::format_reply(reply));
    };
    node_->voters().on_request(repl::wire::parse_request(text), "sim", send_reply);
}

// ---- `consistency-peers`

void SimServer::ask_peer(const repl::Address& peer, const std::string& question) {
    const int to = group_.number_at(peer);
    if (to == number_ && !node_->voters().peers().is_configured())  // this does not cross the simulated network
        return search_->on_answer(repl::Address{peer}, search_->answer(clock_.steady_us()));
    if (to >= 0 && group_.can_connect(number_, to)) group_.post(number_, to, false, question);
}

void SimServer::await_group() {
    primary_.reset();
    node_->follow({});
}

// ---- FAILOVER

Status SimServer::fail_over(const repl::Address& to) {
    if (!alive()) return Error{"ERR the server is down"};
    group_.trace(fmt::format("{} receives FAILOVER TO port {}", number_, to.port));
    return failover_->begin({.to = to});
}

void SimServer::request_acks() {
    std::string command;
    append_request(command, {"REPLCONF", "GETACK", "*"});
    tell_replicas(command);
}

void SimServer::demote(const repl::Address& successor) {
    primary_ = successor;
    node_->follow(successor, true);
}

// Whatever of its states a crash finds has this.
std::optional<std::uint64_t> SimServer::on_disk() const {
    if (!aof_) return std::nullopt;
    std::uint64_t least = node_->history().offset();
    const Saved* previous = nullptr;
    for (const auto& saved : volume_.states) {
        if (std::exchange(previous, saved.get()) == saved.get()) continue;
        const bool is_ours = node_->history().contains(saved->position);
        least = std::min(least, is_ours ? saved->position.offset : 0);
    }
    return least;
}

std::int64_t SimServer::longest_wait_us(bool includes_wait) const {
    const std::int64_t now_us = group_.clock().steady_us();
    const std::int64_t paused_us = writes_paused_us_ == 0 ? 0 : now_us - writes_paused_us_;
    return std::max(paused_us, includes_wait && !waits_.empty() ? now_us - waits_.front().since_us : 0);
}

void SimServer::look_at_waits() {
    if (!leads()) return waits_.clear();
    if (group_.plan().voters == 0) {  // WAIT 1
        confirmed_writes_ +=
            std::erase_if(waits_, [this](const Wait& wait) { return node_->count_acked(wait.offset, false) > 0; });
        return;
    }
    const bool disks = group_.plan().disks;
    const auto& voters = node_->voters().record().voters;
    if (!voters.formed) return;
    if (voters.majority() == 1 && !node_->voters().is_voter()) return;  // WAIT cannot count the only voter
    const auto pending = std::find_if(waits_.begin(), waits_.end(), [&](const Wait& wait) {
        if (disks && on_disk().value_or(0) < wait.offset) return true;
        return node_->count_acked(wait.offset, disks) + 1 < static_cast<std::int64_t>(voters.majority());
    });
    for (auto wait = waits_.begin(); wait != pending; ++wait, ++confirmed_writes_)
        group_.note_confirmed(node_->history().epoch(), wait->key);
    waits_.erase(waits_.begin(), pending);
}

bool SimServer::update_stamp(Stamp& stamp) const {
    const repl::History& history = node_->history();
    const repl::LogEnd end = node_->log_end();
    const std::uint64_t flags = (leads() ? 1U : 0U) | (node_->backlog().active() ? 2U : 0U) | (has_evicted_ ? 4U : 0U);
    const std::array<std::uint64_t, 8> numbers{data_.keys.digest(),
                                               history.offset(),
                                               end.epoch,
                                               end.offset,
                                               flags,
                                               static_cast<std::uint64_t>(run_),
                                               static_cast<std::uint64_t>(node_->link().state()),
                                               static_cast<std::uint64_t>(stream_.selected())};
    if (stamp.numbers == numbers && stamp.id == history.id()) return false;
    stamp.numbers = numbers;
    stamp.id = history.id();
    return true;
}

std::shared_ptr<const SimServer::Saved> SimServer::current_state() {
    if (!update_stamp(saved_) && !is_history_due_ && !volume_.states.empty()) return volume_.states.back();
    auto here = place();
    if (aof_ && here) {
        const std::uint64_t offset = here->history.offset();
        if (std::exchange(is_history_due_, false))
            said_history_ = repl::History::parse(here->history.text(), here->history.first());
        if (said_history_ && said_history_->offset() <= offset) {
            here->history = *said_history_;
            here->history.advance(offset - here->history.offset());
        } else {
            group_.fail(fmt::format("the AOF of {} knows a history that goes beyond its data", number_));
        }
    }
    repl::Position position = here ? here->history.position() : repl::Position{};
    if (has_evicted_) position = node_->history().position();
    return std::make_shared<Saved>(
        Saved{data_.keys, std::move(here), clients_ ? clients_->head() : 0, std::move(position)});
}

// Snapshots are saved now and then, an AOF all the time.
void SimServer::save() {
    if (loaded_us_ != 0 || is_disk_stalled_ || disk_ != Disk::healthy) return;
    volume_.states.push_back(current_state());
    if (volume_.states.size() <= kDiskStates) return;
    // The oldest state is the fsynced one.
    const bool fsyncs = !fsyncs_on_request_ || saves_until_fsynced_ > 0;
    volume_.states.erase(volume_.states.begin() + (fsyncs ? 0 : 1));
    if (saves_until_fsynced_ > 0) --saves_until_fsynced_;
}

void SimServer::request_fsync() { saves_until_fsynced_ = kDiskStates; }

void SimServer::follow(const repl::Address& primary) {
    // REPLICAOF is refused during FAILOVER, so an operator aborts that first.
    if (alive() && failover_->active() && !node_->voters().has_list()) static_cast<void>(failover_->abort());
    primary_ = primary;
    if (alive()) node_->follow(primary);
}

void SimServer::lead() {
    primary_.reset();
    if (alive()) node_->lead();
}

// ---- Commands of clients

void SimServer::write() {
    if (!accepts_writes()) return;
    Random& random = group_.random();
    const bool on = aof_ || stream_needed_;
    const int db = static_cast<int>(random.below(2));
    const std::size_t count = random.below(4) == 0 ? 1 + random.below(4) : 1;
    if (on) stream_.begin();
    for (std::size_t i = 0; i < count; ++i) {
        std::vector<std::string> words;
        switch (random.below(3)) {
            case 0: words = {"SET", key_name(random), std::to_string(random.below(1000))}; break;
            case 1: words = {"INCR", key_name(random)}; break;
            default: words = {"DEL", key_name(random)}; break;
        }
        data_.select(db);
        const std::vector<Bytes> views{words.begin(), words.end()};
        data_.run(views);
        if (on) stream_.command(db, views);
    }
    if (on) stream_.end();
    hand_over();
    if (group_.plan().voters > 0 && waits_.size() < 4 && random.below(10) == 0) write_and_wait();
}

void SimServer::set(const std::string& key, std::uint64_t value) {
    const std::string text = std::to_string(value);
    stream_.begin();
    data_.select(0);
    const std::array<Bytes, 3> command{"SET", key, text};
    data_.run(command);
    stream_.command(0, command);
    stream_.end();
    hand_over();
}

void SimServer::write_and_wait() {
    const std::string key = group_.new_key();
    set(key, 1);
    waits_.push_back({key, node_->history().offset(), group_.clock().steady_us()});
}

void SimServer::hand_over() {
    if (stream_.bytes().empty()) return;
    node_->append(stream_.bytes().text());
    stream_.clear();
    group_.note_state(number_);
}

void SimServer::tell_replicas(Bytes command) {
    hand_over();
    node_->append(command);
    group_.note_state(number_);
}

void SimServer::need_stream(bool needed) {
    if (std::exchange(stream_needed_, needed) == needed || needed) return;
    if (!aof_ && node_) node_->end_history();
}

void SimServer::on_became_primary() {
    is_history_due_ = true;
    primary_.reset();
    stream_.reselect();
    if (!node_->voters().has_list()) return;
    group_.note_leader(node_->history().epoch(), number_, data_.keys);
    if (clients_) group_.levels()->workload().ledger.note_leader(node_->history().epoch(), clients_->head());
}

void SimServer::on_applied(const repl::AppliedPart&) {}

// ---- A step

void SimServer::write_voter_file() {
    const std::int64_t now_us = group_.clock().steady_us();
    if (disk_ == Disk::full && !is_told_ && now_us >= recorded_us_) {
        recorded_us_ = 0;
        return node_->voters().on_saved(Error{"No space left on device"});
    }
    if (disk_ != Disk::healthy) return;
    if (recorded_us_ != 0 && !is_told_ && (group_.plan().forgets_promises || now_us >= recorded_us_)) {
        is_told_ = true;
        if (!group_.plan().forgets_promises) {
            volume_.voter_file = next_record_;
            recorded_us_ = 0;
        }
        node_->voters().on_saved({});
    }
    if (recorded_us_ != 0 && now_us >= recorded_us_) {
        volume_.voter_file = next_record_;
        recorded_us_ = 0;
    }
}

void SimServer::finish_loading() {
    has_evicted_ = false;
    loaded_us_ = 0;
    std::istringstream in{received_};
    int db = 0;
    std::string history;
    in >> db >> history;
    data_.keys = ModelKeys::parse(Bytes{received_}.substr(received_.find('\n') + 1));
    received_.clear();
    is_history_due_ = true;
    request_fsync();  // the AOF is rewritten
    node_->on_loaded({}, db, repl::History::parse(history, node_->link().snapshot_position().offset));
    // The snapshot replaces the files before it is acknowledged. Older states of the same history stay, as an extra fault.
    const auto is_foreign = [this](const auto& saved) {
        return saved->place && saved->place->history.common_offset(node_->history()) == 0;
    };
    if (std::erase_if(volume_.states, is_foreign) > 0) save();
}

void SimServer::step() {
    if (!alive() || paused_-- > 0) return;
    paused_ = 0;
    if (recorded_us_ != 0) write_voter_file();
    if (loaded_us_ != 0 && group_.clock().steady_us() >= loaded_us_ && disk_ == Disk::healthy) finish_loading();
    if (clients_) clients_->submit();  // before the input, which may show that this server is outdated
    const std::size_t budget = 1 + group_.random().below(3000);
    node_->link().take_stored(budget);
    if (!inbox_.empty()) inbox_.erase(0, node_->link().take(inbox_, budget));
    for (const auto& [session, peer] : peers_) serve(*peer);
    look_at_waits();
    if (clients_) clients_->settle();
    failover_->tick();
    tick();
    send_snapshot();
    node_->send();
    for (auto at = peers_.begin(); at != peers_.end();) {
        Peer& peer = *at->second;
        peer.output.flush();
        // A primary that sees a connection close gives up its lease, but a partition hides that.
        const bool is_hidden = (clients_ || group_.hides_closing()) && !group_.delivers(peer.client, number_, true);
        const bool ends = peer.output.closing() || (!peer.wire->open && !is_hidden);
        if (!ends) {
            ++at;
            continue;
        }
        peer.wire->open = false;
        node_->replicas().remove(at->first);
        at = peers_.erase(at);
    }
    const auto oldest = [this] { return volume_.states.empty() ? nullptr : volume_.states.front().get(); };
    const Saved* const fsynced = oldest();
    if (aof_ || group_.random().below(50) == 0) save();
    if (clients_ && aof_ && oldest() != fsynced) node_->link().note_durable();
}

void SimServer::tick() {
    if (clock_.steady_us() < next_tick_us_) return;
    next_tick_us_ = clock_.steady_us() + 1'000'000 / settings_.process.hz;
    node_->tick();
    search_->tick();
    failover_->begin_if_needed();
}

// ---- As a primary

void SimServer::on_wire_open(const std::shared_ptr<Wire>& wire) {
    peers_.emplace(wire->session, std::make_unique<Peer>(group_, wire));
}

void SimServer::serve(Peer& peer) {
    if (peer.input.empty()) return;
    ArgumentList words;
    std::size_t taken = 0;
    for (;;) {
        const auto outcome = peer.parser.next(Bytes{peer.input}.substr(taken), words);
        taken += peer.parser.consumed();
        if (outcome != RequestParser::Outcome::complete) break;
        const Request& request = peer.parser.request();
        answer(peer, words.view(request.first, request.count));
    }
    peer.input.erase(0, taken);
}

void SimServer::answer(Peer& peer, std::span<const Bytes> words) {
    repl::Replicas& replicas = node_->replicas();
    repl::Replica& replica = replicas.at(peer.wire->session, peer.output);
    if (words[0] == "PING") return peer.output.write("+PONG\r\n");
    if (replica.host.empty()) replica.host = "sim";
    if (words[0] == "REPLCONF" && words[1] == "ACK") {
        return replicas.on_ack(replica, repl::Ack::parse(words.subspan(2)).value());
    }
    if (words[0] == "REPLCONF") {
        for (std::size_t i = 1; i + 1 < words.size(); i += 2) {
            if (!replicas.configure(replica, words[i], words[i + 1])) return peer.output.write("-ERR\r\n");
        }
        if (words[1] == "keel-stream") return;  // a reply would corrupt the snapshot
        return peer.output.write(fmt::format("+OK {}\r\n", node_->greeting(replica)));
    }
    if (words[0] != "PSYNC") return group_.fail("a replica sent something else than its handshake");
    psync(peer, replica, words);
}

void SimServer::psync(Peer& peer, repl::Replica& replica, std::span<const Bytes> words) {
    const std::int64_t next = *parse_integer(words[2]);
    repl::Position position;
    if (next > 0) position = {std::string{words[1]}, static_cast<std::uint64_t>(next - 1)};
    if (words.size() > 3) {  // FAILOVER
        if (const Status allowed = repl::check_takeover(*node_, &replica, position); !allowed)
            return peer.output.write(fmt::format("-{}\r\n", allowed.error().text()));
        lead();
        group_.note_takeover(number_, peer.wire->client);
    }
    if (const auto refusal = node_->sync(replica, position)) peer.output.write(*refusal);
}

bool SimServer::begin_snapshot(const repl::SnapshotRequest&) {
    if (sending_ || loaded_us_ != 0 || runs_bgsave() || forks_fail_ || group_.chance(10)) return false;
    hand_over();
    stream_.reselect();
    const auto here = place();
    snapshot_ = fmt::format("{} {}\n{}", here ? std::max(here->db, 0) : 0, here ? here->history.text() : "none",
                            data_.keys.text());
    snapshot_at_ = 0;
    return sending_ = true;
}

void SimServer::send_snapshot() {
    const std::int64_t now_us = group_.clock().steady_us();
    while (sending_ && now_us >= next_piece_us_ && node_->replicas().wants_snapshot()) {
        const bool is_throttled = now_us < throttled_until_us_;
        if (is_throttled) next_piece_us_ = now_us + 500'000;
        const std::size_t limit = is_throttled ? 1 : std::max<std::size_t>(80, snapshot_.size() / 30);
        const std::size_t some = std::min(snapshot_.size() - snapshot_at_, 1 + group_.random().below(limit));
        const BlockPtr block{Block::copy_of(Bytes{snapshot_}.substr(snapshot_at_, some), some)};
        node_->replicas().snapshot_piece(*block, some);
        snapshot_at_ += some;
        if (snapshot_at_ == snapshot_.size() || group_.chance(200)) {
            sending_ = false;
            return node_->replicas().snapshot_ended(snapshot_at_ == snapshot_.size());
        }
        if (group_.random().below(3) == 0) return;
    }
}

// ---- As a replica

void SimServer::connect(const repl::Address& primary) { up_ = group_.connect(number_, group_.number_at(primary)); }

void SimServer::send(Bytes bytes) {
    if (clients_) clients_->report_copies();  // as of each acknowledgement
    if (up_ && up_->open) group_.send(*up_, true, std::string{bytes});
}

void SimServer::disconnect() {
    if (up_) up_->open = false;
    up_.reset();
    inbox_.clear();
}

Status SimServer::begin_storing() {
    received_.clear();
    if (disk_ == Disk::full || group_.chance(50)) return Error{"No space left on device"};
    return {};
}

Status SimServer::store(Bytes bytes) {
    received_ += bytes;
    if (disk_ == Disk::full || group_.chance(2000)) return Error{"No space left on device"};
    return {};
}

void SimServer::load(const repl::Position&) {
    data_.keys = {};
    loaded_us_ = group_.clock().steady_us() + 1 + static_cast<std::int64_t>(group_.random().below(2'000'000));
}

void SimServer::on_bytes(const std::shared_ptr<Wire>& wire, bool as_server, const std::string& bytes) {
    if (!alive()) return;
    if (!as_server) {
        if (wire != up_) return;
        inbox_ += bytes;
        return node_->link().heard();
    }
    const auto peer = peers_.find(wire->session);
    if (peer == peers_.end()) return;
    peer->second->input += bytes;
    peer->second->output.heard(bytes.size());
}

void SimServer::on_wire_closed(const std::shared_ptr<Wire>& wire) {
    if (!alive() || wire != up_) return;
    up_.reset();
    // What came before the end is read first, or it is lost: both happen.
    if (!inbox_.empty() && group_.random().below(2) == 0) {
        const std::size_t taken = node_->link().take(inbox_, inbox_.size());
        inbox_.erase(0, std::min(taken, inbox_.size()));
    }
    inbox_.clear();
    node_->link().on_lost("the connection was cut");
}

}  // namespace keel::sim
