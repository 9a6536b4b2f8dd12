// SPDX-License-Identifier: BSD-3-Clause
//
// The servers of one site: the real Site, its keys, and a log that stands for the AOF and the replicas.
//
//     log    | parts of a snapshot | part | part | part | part | part |
//                                         `- durable    `- requested: a failover may keep it, a power loss does not
#pragma once

#include "replication/sites/link.h"
#include "tests/sim/sites/ledger.h"

namespace keel::sites::sim {

class Node {
  public:
    Node(Run& run, Ledger& ledger) : run_(run), ledger_(ledger) {}

    [[nodiscard]] bool is_active() const { return site_ != nullptr && !site_->is_joining(); }
    [[nodiscard]] Site& site() const { return *site_; }
    [[nodiscard]] const Group& group() const { return site_->group(); }
    [[nodiscard]] const Member& self() const { return group().self(); }
    [[nodiscard]] const Keys& keys() const { return keys_; }
    [[nodiscard]] const RecordSet& known() const { return known_; }
    [[nodiscard]] JournalMark sendable() const;
    // As SITE UNSENT finds them.
    [[nodiscard]] RecordSet unsent() const;
    // Changes whenever the Site is replaced, which ends its links.
    [[nodiscard]] int generation() const { return generation_; }
    [[nodiscard]] UnixMs now_ms() const { return run_.now_ms + skew_ms_; }
    void set_skew(std::int64_t skew_ms) { skew_ms_ = skew_ms; }

    void create(SiteId id, Bytes name);
    // The source has admitted `id`.
    void copy_from(Node& source, SiteId id, bool completes);
    void leave();

    // A transaction is any number of these two, then commit().
    void write(const Change& change);
    void expire_before_write(Bytes key);
    // Also logs the records that a call of the Site has written.
    void commit();
    void expire_keys();
    void heartbeat();
    [[nodiscard]] bool may_write(Bytes key) const;
    void propose(Bytes prefix);
    void answer_proposals(bool objects);
    Status merge_next(Receiver& receiver);

    void request_fsync() { requested_ = checkpoint(); }
    void finish_fsync() { durable_ = requested_; }
    void fsync();
    void rewrite_log();
    void crash(bool keeps_requested);
    void back_up();
    void restore();
    void collect_garbage();
    void spill();

  private:
    struct Checkpoint {
        std::size_t part_count = 0;
        Keys keys;
        RecordSet known;
        JournalMark mark;
    };
    using Log = std::vector<std::string>;

    [[nodiscard]] Checkpoint checkpoint() const { return {log_.size(), keys_, known_, JournalMark::end_of(*site_)}; }
    [[nodiscard]] Log save(std::optional<SiteId> joiner = std::nullopt) const;
    void start(Log log, const Checkpoint& state);
    void load(Bytes part);
    void log_own_records(Bytes part);
    void commit_with_wall_clock();
    void expire(Bytes key, bool is_background);
    void withdraw(Bytes key);
    Record skip_own_records(Bytes records, const Keys& before);
    void check_creation(const Ledger::Entry& entry, const Keys& before, const RecordSet& known_before);
    void check_merge(const Ledger::Entry& entry, const Keys& before);

    Run& run_;
    Ledger& ledger_;
    std::unique_ptr<Site> site_;
    Keys keys_;
    RecordSet known_;
    Changes open_;
    Log log_;
    Checkpoint durable_;
    Checkpoint requested_;
    Log backup_log_;
    Checkpoint backup_;
    std::int64_t skew_ms_ = 0;
    int generation_ = 0;
};

}  // namespace keel::sites::sim
