// SPDX-License-Identifier: BSD-3-Clause
//
// One site of an active-active group (docs/internals/active-active.md), as a state machine without I/O.
//
//     a client's write ─ record(), commit() ─┬─> Group, History, Journal ─> take_log() ─> AOF, replicas ─> load()
//     another site's record ─ merge() ───────'          `─> Data
//
// Invariants:
//   1. The stamp of a new record is above all stamps that the site has.
//   2. The caller logs a record atomically with its changes of the data. load() therefore changes no data.
//   3. Between record() and commit(), no other record is added.
//
// Not here: what is durable enough to be sent, and to whom (link.h).
#pragma once

#include <memory>
#include <optional>

#include "datatypes/keyspace/dataset_part.h"
#include "datatypes/keyspace/shared_keys.h"
#include "replication/sites/conflict_log.h"
#include "replication/sites/group.h"
#include "replication/sites/history.h"
#include "replication/sites/journal.h"
#include "replication/sites/parts.h"

namespace keel::sites {

class Site {
  public:
    explicit Site(Group group, bool is_joining = false);

    [[nodiscard]] const Group& group() const { return group_; }
    [[nodiscard]] const History& history() const { return history_; }
    [[nodiscard]] const Journal& journal() const { return journal_; }
    [[nodiscard]] Journal& journal() { return journal_; }
    [[nodiscard]] const ConflictLog& conflicts() const { return conflicts_; }
    // It can neither write nor merge yet.
    [[nodiscard]] bool is_joining() const { return is_joining_; }
    // It is joining, but no sponsor has admitted it: a server has only learned that it was a member.
    [[nodiscard]] bool has_lost_group() const { return is_joining_ && group_.members().size() == 1; }
    // Of the last record of this site that has changes. 0 if all of them were stable when the journal was loaded.
    [[nodiscard]] Time last_write() const { return last_write_; }
    // Whether a change is not stable, or has only just become so. Heartbeats should then be frequent.
    [[nodiscard]] bool has_recent_changes() const;

    // ---- Records of this site

    // A change that the caller makes to the data.
    void record(Change change, UnixMs now_ms);
    // Whether no write that extends the TTL in time can still arrive.
    [[nodiscard]] bool may_expire(Bytes key, UnixMs expiry_ms) const;
    // The caller removes an expired key: when may_expire(), or else before a local write to it.
    void record_expiry(Bytes key, UnixMs expiry_ms, UnixMs now_ms);
    // For an expired key, when memory is short: whether it was created after the last record of each site that may_expire()
    // waits for, and after the `reach` of that site: the latest stamp that it can have received.
    [[nodiscard]] bool may_withdraw(Bytes key, UnixMs expiry_ms, absl::FunctionRef<Time(const Member&)> reach) const;
    // The caller removes that key. Unlike an expiry, this spares what the silent sites wrote after its last change.
    void record_withdrawal(Bytes key, UnixMs now_ms);
    // Ends the command or transaction.
    void commit();

    // Writes the restart record, if the next record would be the first after loading. `wall_ms` distinguishes two
    // restarts from one state, whose stamps can be equal.
    void note_restart(UnixMs now_ms, UnixMs wall_ms);
    // Announces the frontier, and repeats the forget records of other sites.
    void heartbeat(UnixMs now_ms);
    // Adds a site, which then starts from a later state of this one. May be repeated until that site has written.
    Status admit(SiteId site, Bytes name, UnixMs now_ms);
    Status forget(Bytes name, UnixMs now_ms);
    // Asks all sites, including this one, to share the prefix. Returns the stamp of the proposal.
    Result<Stamp> propose(Bytes prefix, UnixMs now_ms);
    // One that this site has to answer, or can decide; null if there is none.
    [[nodiscard]] const Proposal* open_proposal() const;
    // An empty objection agrees.
    void answer(Stamp proposal, Bytes objection, UnixMs now_ms);
    // Shares the prefix. All sites must have agreed.
    void decide(const Proposal& proposal, UnixMs now_ms);

    // ---- Records of other sites

    // For a record that the site lacks. Changes nothing if it fails.
    Status merge(const Record& record, Data& data, UnixMs now_ms);

    // ---- Joining again

    // Whether a record of the journal has writes of this site that another site may lack.
    [[nodiscard]] bool may_be_unsent(const Record& record) const {
        return record.kind == RecordKind::changes && record.stamp.site == group_.self().id &&
               record.stamp.time > group_.stable();
    }

    // ---- Persistence

    // Passes the part with the records since the last call to `write`, if there are any.
    void take_log(absl::FunctionRef<void(Bytes part)> write);
    // With `joiner`: as the state of that site, before its copy is complete.
    [[nodiscard]] SavedValues::Producer save(std::optional<SiteId> joiner = std::nullopt) const;
    // `site` is null outside a group. Returns the state that the part has replaced, if any.
    static Result<std::unique_ptr<Site>> load(std::unique_ptr<Site>& site, Bytes part);

    [[nodiscard]] bool has_garbage() const { return journal_.can_trim(group_.stable()) || history_.can_prune(); }
    // One short step.
    void collect_garbage();

  private:
    const Stamp& open_stamp(UnixMs now_ms);
    void write_record(RecordKind kind, Bytes body);
    void write_forget(SiteId site, UnixMs now_ms);
    void expire_recreated_keys(const Record& record, Data& data, UnixMs now_ms);
    std::string& log();
    void append(const Record& record);
    void add_to_journal(const Record& record);
    bool note_missed_ttl(const Change& change);
    void note_conflict(const Stamp& stamp, const Change& change, const History::Outcome& outcome);
    Status load_new_records(Bytes records);
    Status load_saved_records(Bytes records);
    Status load_compressed_records(Bytes frame);

    Group group_;
    History history_;
    Journal journal_;
    ConflictLog conflicts_;
    bool is_joining_;
    bool needs_restart_record_ = true;
    Stamp open_;  // of the record that is being written
    ChangeWriter changes_;
    std::string log_;
    VersionVector journaled_;
    Time last_write_ = 0;
    Time last_change_ = 0;  // by any site
};

}  // namespace keel::sites
