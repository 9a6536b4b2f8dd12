// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/verification.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "conf/settings/observation.h"
#include "conf/settings/replication.h"
#include "datatypes/digest/digest_scan.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "protocol/base/slice_pacer.h"
#include "protocol/resp/request_writer.h"
#include "replication/node.h"
#include "replication/verify/coordinator.h"
#include "replication/verify/responder.h"
#include "server/core/loading.h"
#include "server/core/own_writes.h"
#include "server/replication/dependencies.h"
#include "server/replication/key_repair.h"
#include "server/replication/primary_connection.h"
#include "server/replication/replicator.h"
#include "server/replication/stream_applier.h"
#include "server/session/pause.h"
#include "server/storage/command_stream.h"

namespace keel {

namespace {

constexpr ErrorText kVerifyOnReplica{"ERR VERIFY START must be sent to the primary"};
constexpr ErrorText kVerifyInProgress{"ERR A check is already in progress. See VERIFY STATUS, or use VERIFY CANCEL"};

}  // namespace

// Scans the keys and the DatasetParts.
class DatasetScanner final : public repl::verify::Scanner {
  public:
    explicit DatasetScanner(const ReplicationDependencies& deps) : deps_(deps) {}

    void begin_scan(std::uint64_t salt, repl::verify::Summary& summary) override {
        const auto add_item = [&](const PartField& field, Bytes item, Bytes content) {
            const std::string name =
                field.kind == FieldKind::function ? std::string{item} : repl::verify::kIndexMark + std::string{item};
            const std::uint64_t name_hash = salted_name_hash(salt, repl::verify::kLibraryDb, name);
            summary.add({repl::verify::kLibraryDb, name, name_hash, HashChain{name_hash}.add(content).value()});
        };
        for (const DatasetPart* const part : deps_.keyspace.parts.all()) part->digest(add_item);
        scan_.emplace(deps_.keyspace, salt, summary);
    }
    void stop_scan() override { scan_.reset(); }
    [[nodiscard]] bool is_scanning() const { return scan_.has_value(); }
    [[nodiscard]] bool awaits_disk() const { return scan_ && scan_->awaits_disk(); }

    // Returns true if this step has completed a scan.
    bool step() {
        if (!scan_ || scan_->step()) return false;
        scan_.reset();
        return true;
    }

  private:
    const ReplicationDependencies& deps_;
    std::optional<DigestScan> scan_;
};

struct Verification::Parts final : repl::verify::Coordinator::Host, repl::verify::Responder::Host {
    explicit Parts(const ReplicationDependencies& the_deps) : deps(the_deps) {}

    [[nodiscard]] bool awaits_disk() const { return primary_scanner.awaits_disk() || replica_scanner.awaits_disk(); }

    [[nodiscard]] bool is_online(std::uint64_t session) const override {
        const repl::Replica* const replica = deps.replicator.node().replicas().find(session);
        return replica != nullptr && replica->is_online();
    }
    // All voters are in sync, and their only problem is one that a full resync ends.
    [[nodiscard]] bool is_degraded_by_local_writes() const {
        const repl::VoterGroup& voters = deps.replicator.node().voters();
        const repl::VoterList& list = voters.record().voters;
        bool has_modified = false;
        for (const repl::Voter& voter : list.all) {
            if (voter.id == voters.record().id) continue;
            const repl::VoterHealth health = voters.health(voter);
            if (voters.acks().find_responsive(voter) == nullptr || health < repl::VoterHealth::modified) return false;
            has_modified = has_modified || health == repl::VoterHealth::modified;
        }
        return has_modified && list.all.size() > list.majority();
    }
    [[nodiscard]] bool can_spare_replica() const override {
        repl::Node& node = deps.replicator.node();
        if (node.voters().has_list() && node.voters().state() != "ready" && !is_degraded_by_local_writes())
            return false;
        return std::ranges::all_of(node.replicas().all(), [](const repl::Replica* replica) {
            return replica->is_online() || replica->wants_only_snapshot ||
                   replica->state == repl::Replica::State::greeting;
        });
    }
    void write_query(Bytes text) override {
        std::string record;
        append_request(record, {"PING", std::string{repl::StreamReader::kVerifyRecord}.append(text)});
        if (deps.role.feeds_replicas) deps.stream.tell_replicas(record);
    }
    Repair repair(const repl::verify::KeyName& key) override { return propagate_repair(deps, key); }

    [[nodiscard]] Bytes connected_primary() const override {
        const repl::ReplicaLink& link = deps.replicator.node().link();
        return deps.role.is_replica && link.up() && !link.above().empty() ? Bytes{link.above().front()} : Bytes{};
    }
    void send_answer(Bytes text) override {
        std::string request;
        append_request(request, {"REPLCONF", "keel-verify", text});
        deps.replicator.primary_connection().send(request);
    }
    void resynchronize() override {
        log_warning("VERIFY START REPAIR on the primary has requested a full resynchronization of this replica");
        deps.replicator.break_history();
    }

    [[nodiscard]] bool can_advance() const {
        return coordinator.can_advance() && deps.own_writes.allows(OwnWrite::control_record);
    }

    const ReplicationDependencies& deps;
    DatasetScanner primary_scanner{deps};
    DatasetScanner replica_scanner{deps};
    repl::verify::Coordinator coordinator{*this, primary_scanner, deps.run_id, deps.clock};
    repl::verify::Responder responder{*this, replica_scanner, deps.run_id};
    SlicePacer pacer{deps.clock, deps.keyspace.background_time, deps.settings.debug.slice_delay_us};
};

Verification::Verification(const ReplicationDependencies& deps)
    : deps_(deps), parts_(std::make_unique<Parts>(deps)), interval_start_us_(deps.clock.steady_us()) {}

Verification::~Verification() = default;

const repl::verify::Coordinator& Verification::coordinator() const { return parts_->coordinator; }

Status Verification::start(bool repairs) {
    if (deps_.role.is_replica) return kVerifyOnReplica;
    if (coordinator().is_running()) return kVerifyInProgress;
    std::vector<repl::verify::Peer> peers;
    for (const repl::Replica* const replica : deps_.replicator.node().replicas().all()) {
        if (replica->state == repl::Replica::State::greeting || replica->wants_only_snapshot) continue;
        const bool is_supported = replica->supports_verify && repl::is_id(replica->node);
        peers.push_back({replica->session, is_supported ? replica->node : "", replica->name()});
    }
    parts_->coordinator.start(peers, repairs, deps_.random.next());
    update_has_work();
    return {};
}

void Verification::cancel() {
    parts_->coordinator.cancel("VERIFY CANCEL");
    update_has_work();
}

void Verification::on_demoted() { parts_->coordinator.on_demoted(); }

void Verification::on_answer(std::uint64_t session, Bytes text) {
    parts_->coordinator.on_answer(session, text);
    update_has_work();
}

void Verification::on_query(Bytes text) {
    deps_.replicator.applier().queue().run_in_order([this, query = std::string{text}] {
        parts_->responder.on_query(query);
        update_has_work();
    });
}

bool Verification::work() {
    Parts& parts = *parts_;
    bool has_advanced = false;
    parts.pacer.run([&] {
        if (parts.can_advance()) {
            parts.coordinator.advance();
            has_advanced = true;
        } else if (parts.primary_scanner.step()) {
            parts.coordinator.on_scanned();
        }
        if (parts.replica_scanner.step()) parts.responder.on_scanned();
        update_has_work();
        return has_work_ && !parts.awaits_disk();
    });
    return has_advanced;
}

std::int64_t Verification::next_work_us() const {
    constexpr std::int64_t kDiskPollUs = 1000;
    return parts_->awaits_disk() ? deps_.clock.steady_us() + kDiskPollUs : parts_->pacer.next_us();
}

void Verification::cron() {
    constexpr std::int64_t kUsPerSecond = 1'000'000;
    const Replication& settings = deps_.settings.replication;
    parts_->responder.tick();
    parts_->coordinator.tick(settings.timeout_s * kUsPerSecond);
    update_has_work();
    const std::int64_t now_us = deps_.clock.steady_us();
    if (settings.verify_interval_s == 0 || deps_.role.is_replica || coordinator().is_running()) {
        interval_start_us_ = now_us;
        return;
    }
    const std::int64_t idle_us = now_us - std::max(interval_start_us_, coordinator().check().ended_us);
    if (idle_us >= settings.verify_interval_s * kUsPerSecond) static_cast<void>(start(false));
}

void Verification::update_has_work() {
    has_work_ = parts_->primary_scanner.is_scanning() || parts_->replica_scanner.is_scanning() || parts_->can_advance();
}

}  // namespace keel
