// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/sites/node.h"

#include <utility>

#include "replication/sites/compression.h"
#include "tests/sim/sites/stored_chunk.h"

namespace keel::sites::sim {

// ---- Starting

void Node::create(SiteId id, Bytes name) {
    std::string part = make_part(PartKind::group);
    Group{id, name, {run_.adds_prefixes ? "k0" : "k"}, time_of(now_ms())}.encode(part, id);
    start({part}, {1, ledger_.initial(), {}, {}});
}

void Node::copy_from(Node& source, SiteId id, bool completes) {
    run_.trace("site {} copies site {}; completes: {}", id, source.self().id, completes);
    source.fsync();
    Log log = source.save(id);
    if (completes) log.push_back(make_part(PartKind::joined));
    start(std::move(log), source.durable_);
}

void Node::leave() {
    load(make_part(PartKind::leave));
    ++generation_;
}

void Node::start(Log log, const Checkpoint& state) {
    ++generation_;
    ++run_.now_ms;
    log_ = std::move(log);
    keys_ = state.keys;
    known_ = state.known;
    for (const std::string& part : log_) {
        load(part);
        if (run_.one_in(4)) site_->collect_garbage();
    }
    fsync();
    if (is_active()) heartbeat();
}

void Node::load(Bytes part) {
    if (const auto loaded = Site::load(site_, part); !loaded)
        throw Violation{Check::load, std::string{loaded.error().text()}};
}

// ---- Own records

void Node::write(const Change& change) {
    if (run_.without != Rule::hybrid_clock) site_->record(change, now_ms());
    ModelKeys{run_, keys_}.apply(change);
    open_.push_back(change);
}

void Node::expire(Bytes key, bool is_background) {
    if (run_.without == Rule::hybrid_clock) return write({.op = Op::clear, .key = key});
    const UnixMs expiry_ms = std::exchange(keys_[index_of(key)], {}).expiry_ms;
    if (run_.without == Rule::expiry_record) return;
    run_.count(is_background ? Event{"background expiries"} : Event{"expiries before a write"});
    const std::uint64_t conflicts = site_->conflicts().total();
    site_->record_expiry(key, run_.without == Rule::expiry_place ? ms_of(kMaxTime) : expiry_ms, now_ms());
    if (run_.without == Rule::none && site_->conflicts().total() != conflicts)
        ledger_.check_conflict(site_->conflicts().at(0), known_);
    open_.push_back({.op = Op::expire, .key = key, .expiry_ms = is_background ? expiry_ms : kNoExpiry});
}

void Node::withdraw(Bytes key) {
    run_.count("keys withdrawn for memory");
    keys_[index_of(key)] = {};
    site_->record_withdrawal(key, now_ms());
    open_.push_back({.op = Op::expire, .key = key});
}

void Node::expire_before_write(Bytes key) {
    if (keys_[index_of(key)].has_expired(now_ms())) expire(key, false);
}

void Node::expire_keys() {
    for (const Bytes key : kKeyNames) {
        const Value& value = keys_[index_of(key)];
        if (!value.has_expired(now_ms())) continue;
        if (site_->may_expire(key, value.expiry_ms) || run_.without == Rule::expiry_wait)
            expire(key, true);
        else if (run_.is_short_of_memory &&
                 site_->may_withdraw(key, value.expiry_ms, [](const Member& one) { return one.last; }))
            withdraw(key);
    }
    commit();
}

void Node::heartbeat() {
    site_->heartbeat(now_ms());
    commit();
    if (run_.without != Rule::repeated_forget) return;
    for (const Member& member : group().members()) {
        if (!member.is_active()) const_cast<Member&>(member).state = Member::State::removed;
    }
}

bool Node::may_write(Bytes key) const {
    const auto is_agreed = [&](const Proposal& one) {
        return key.starts_with(one.prefix) && one.has_agreed(self().id);
    };
    return group().shares(key) ||
           (run_.without == Rule::all_answers && std::ranges::any_of(group().proposals(), is_agreed));
}

void Node::propose(Bytes prefix) {
    if (group().proposals().size() < 2 && site_->propose(prefix, now_ms())) commit();
}

void Node::answer_proposals(bool objects) {
    while (const Proposal* const proposal = site_->open_proposal()) {
        if (proposal->has_agreed(self().id)) {
            site_->decide(*proposal, now_ms());
            continue;
        }
        if (objects) run_.count("objections to a prefix");
        site_->answer(proposal->stamp, objects ? "it has local keys" : "", now_ms());
    }
    commit();
}

void Node::commit() {
    if (run_.without == Rule::hybrid_clock && !open_.empty()) return commit_with_wall_clock();
    site_->commit();
    site_->take_log([this](Bytes part) { log_own_records(part); });
}

void Node::commit_with_wall_clock() {
    const Stamp stamp{std::max(time_of(now_ms()), self().last) + 1, self().id};
    ChangeWriter changes;
    for (const Change& change : open_) changes.add(change, stamp.time);
    std::string part = make_part(PartKind::records);
    Record{stamp, self().hash, RecordKind::changes, changes.body()}.append_to(part);
    load(part);
    log_own_records(part);
}

void Node::log_own_records(Bytes part) {
    log_.emplace_back(part);
    for (Bytes rest = parse_part(part)->content; !rest.empty();) {
        const Record record = *Record::take(rest);
        run_.trace("site {} writes {}/{}, kind {}", self().id, record.stamp.time, self().id,
                   static_cast<int>(record.kind));
        const bool has_changes = record.kind == RecordKind::changes;
        known_.set(ledger_.add(record, has_changes ? std::exchange(open_, {}) : Changes{}, known_).index);
        if (has_changes) ledger_.check_keys(keys_, known_);
    }
}

// ---- Records of other sites

Status Node::merge_next(Receiver& receiver) {
    constexpr std::int64_t kMaxSkewMs = 500;
    const Keys before = keys_;
    const RecordSet known_before = known_;
    const bool knew_sender = group().find(receiver.sender().site) != nullptr;
    const std::uint64_t conflicts = site_->conflicts().total();
    ModelKeys data{run_, keys_};
    const auto prepare = [this](const auto&... /*change*/) { return !run_.one_in(30); };
    KEEL_TRY(const Receiver::Step step, receiver.step(*site_, data, {now_ms(), kMaxSkewMs}, prepare));
    if (step == Receiver::Step::duplicate) run_.count("duplicates");
    if (step != Receiver::Step::merged) return {};

    site_->take_log([this](Bytes part) { log_.emplace_back(part); });
    const Ledger::Entry& entry = ledger_.find(skip_own_records(parse_part(log_.back())->content, before));
    if (!knew_sender && group().find(receiver.sender().site) != nullptr) run_.count("joins learned from the joiner");
    run_.trace("site {} merges {}/{} from site {}; stable {}", self().id, entry.stamp.time, entry.stamp.site,
               receiver.sender().site, group().stable());
    if (entry.stamp.site != receiver.sender().site) run_.count("relayed records");
    if (run_.without == Rule::stamp_order) {
        keys_ = before;
        for (const Change& change : entry.changes) data.apply(change);
    }
    check_merge(entry, before);
    if (run_.without == Rule::none || run_.without == Rule::merge_expiry) check_creation(entry, before, known_before);
    for (std::size_t age = 0; run_.without == Rule::none && age < site_->conflicts().total() - conflicts; ++age)
        ledger_.check_conflict(site_->conflicts().at(age), known_);
    return {};
}

// Adds the expiries that precede a merged record to the ledger, and returns that record.
Record Node::skip_own_records(Bytes records, const Keys& before) {
    for (;;) {
        const Record record = *Record::take(records);
        if (records.empty()) return record;
        Changes expiries;
        for (ChangeReader reader{record}; const Change* const change = reader.next();)
            expiries.push_back({.op = Op::expire,
                                .key = kKeyNames[index_of(change->key)],
                                .expiry_ms = before[index_of(change->key)].expiry_ms});
        run_.count("expiries before a merge", expiries.size());
        known_.set(ledger_.add(record, std::move(expiries), known_).index);
    }
}

void Node::check_creation(const Ledger::Entry& entry, const Keys& before, const RecordSet& known_before) {
    if (entry.changes.size() != 1 || !entry.changes[0].has_cell() || !entry.changes[0].sets_expiry) return;
    const std::size_t key = index_of(entry.changes[0].key);
    if (!before[key].has_expired(std::min(now_ms(), ms_of(entry.stamp.time)) - 1) ||
        ledger_.last_place(key, known_before) >= entry.stamp.time)
        return;
    const auto lags = [&](const Member& one) { return &one != &self() && one.last < entry.stamp.time; };
    if (std::ranges::any_of(group().members(), lags)) return;
    Keys created;
    ModelKeys{run_, created}.apply(entry.changes[0]);
    if (keys_[key] != created[key]) throw Violation{Check::revival, "a new key has cells of the expired one"};
}

void Node::check_merge(const Ledger::Entry& entry, const Keys& before) {
    ledger_.check_delivery(entry, known_);
    known_.set(entry.index);
    if (!entry.changes.empty() || keys_ != before) ledger_.check_keys(keys_, known_);
    if (entry.changes.size() != 1 || entry.changes[0].op != Op::ttl) return;
    const std::size_t key = index_of(entry.changes[0].key);
    if (!before[key].has_expired(now_ms()) || keys_[key].has_expired(now_ms())) return;
    if (keys_[key].cells != before[key].cells) throw Violation{Check::extension, "an extended key has lost cells"};
    run_.count("keys back after an extension");
}

// ---- Storage

JournalMark Node::sendable() const {
    return run_.without == Rule::durable ? JournalMark::end_of(*site_) : durable_.mark;
}

RecordSet Node::unsent() const {
    RecordSet listed;
    for (const Chunk& chunk : site_->journal().chunks()) {
        const std::string bytes =
            chunk.bytes != nullptr ? *chunk.bytes : *decompress(*chunk.spilled->read_compressed());
        for (Bytes rest = bytes; !rest.empty();) {
            const Record record = *Record::take(rest);
            if (run_.without == Rule::unsent_list && record.stamp.time <= group().frontier()) continue;
            if (site_->may_be_unsent(record)) listed.set(ledger_.find(record).index);
        }
    }
    return listed;
}

void Node::fsync() {
    request_fsync();
    finish_fsync();
}

Node::Log Node::save(std::optional<SiteId> joiner) const {
    Log log;
    const Status saved = site_->save(joiner)([&log](Bytes part) { return log.emplace_back(part), Status{}; });
    KEEL_CHECK(saved.has_value());
    return log;
}

void Node::rewrite_log() {
    run_.count("rewrites");
    log_ = save();
    fsync();
}

void Node::crash(bool keeps_requested) {
    run_.trace("site {} crashes", self().id);
    run_.count(keeps_requested ? Event{"failovers"} : Event{"power losses"});
    if (keeps_requested) finish_fsync();
    run_.count("lost records", known_.count() - durable_.known.count());
    log_.resize(durable_.part_count);
    start(std::exchange(log_, {}), durable_);
}

void Node::back_up() {
    run_.trace("site {} is backed up", self().id);
    backup_log_ = save();
    backup_ = checkpoint();
}

void Node::restore() {
    if (backup_log_.empty()) return;
    run_.trace("site {} is restored", self().id);
    run_.count("restores");
    start(backup_log_, backup_);
    run_.restored.push_back(self().name);
}

void Node::collect_garbage() {
    if (run_.without == Rule::stable_history) const_cast<History&>(site_->history()).set_stable(group().frontier());
    while (run_.without == Rule::stable_journal && site_->journal().can_trim(group().frontier()))
        site_->journal().trim();
    if (!site_->has_garbage()) return;
    run_.count("garbage collections");
    // A step of the Site would prune all of these few keys.
    if (run_.one_in(3)) return const_cast<History&>(site_->history()).prune(1);
    site_->collect_garbage();
}

void Node::spill() {
    Journal& journal = site_->journal();
    journal.close_chunk();
    for (const Chunk& chunk : journal.chunks()) {
        if (chunk.bytes != nullptr && run_.one_in(2))
            journal.set_spilled(chunk.begin, std::make_shared<StoredChunk>(*chunk.bytes));
    }
}

}  // namespace keel::sites::sim
