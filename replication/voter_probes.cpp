// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_probes.h"

#include "replication/history.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kProbePeriodUs = 1'000'000;
constexpr std::int64_t kProbeTimeoutUs = 5'000'000;

}  // namespace

Bytes health_name(VoterHealth health) {
    switch (health) {
        case VoterHealth::unreachable: return "unreachable";
        case VoterHealth::disk_error: return "disk-error";
        case VoterHealth::modified: return "data-differs";
        case VoterHealth::mismatch: return "settings-differ";
        case VoterHealth::priority_zero: return "priority-0";
        case VoterHealth::ok: break;
    }
    return "ok";
}

bool VoterProbes::begin_probe(const Voter& voter, std::uint64_t session) {
    Probe& probe = probes_[voter.id];
    if (probe.address != voter.address || probe.session != session) probe = {voter.address, session};
    if (clock_.steady_us() < probe.next_us) return false;
    probe.next_us = clock_.steady_us() + kProbePeriodUs;
    return true;
}

void VoterProbes::on_answer(const std::string& voter, Bytes line) {
    const auto found = probes_.find(voter);
    if (found == probes_.end()) return;
    Probe& probe = found->second;
    if (line.starts_with("-NOAUTH") || line.starts_with("-NOPERM")) {
        probe.health = VoterHealth::unreachable;
        probe.next_us = clock_.steady_us() + kProbeTimeoutUs;  // each refusal is logged
        return;
    }
    const bool is_older_release =
        line == "-ERR what a voter is asked has another form" || line == "-ERR malformed voter request";
    const Bytes word = take_word(line, ' ');
    if (word == "+VOTERS" && !read_hex(line, probe.configured_voters)) probe.configured_voters = 0;
    if (word == "+FILE") probe.has_failed_file = line != "ok";
    if (word != "+HEALTH" && !is_older_release) return;
    probe.answered_us = clock_.steady_us();
    probe.health = VoterHealth::ok;
    for (const VoterHealth health :
         {VoterHealth::disk_error, VoterHealth::modified, VoterHealth::mismatch, VoterHealth::priority_zero}) {
        if (line == health_name(health)) probe.health = health;
    }
}

void VoterProbes::retain(const VoterList& list) {
    std::erase_if(probes_, [&list](const auto& entry) { return list.find(entry.first) == nullptr; });
}

VoterHealth VoterProbes::health(const Voter& voter) const {
    const auto found = probes_.find(voter.id);
    const bool is_current = found != probes_.end() && found->second.address == voter.address &&
                            clock_.steady_us() - found->second.answered_us < kProbeTimeoutUs;
    return is_current ? found->second.health : VoterHealth::unreachable;
}

bool VoterProbes::has_failed_voter_file(const Voter& voter) const {
    return health(voter) == VoterHealth::disk_error && probes_.at(voter.id).has_failed_file;
}

std::uint64_t VoterProbes::configured_voters(const Voter& voter) const {
    const auto found = probes_.find(voter.id);
    return found == probes_.end() ? 0 : found->second.configured_voters;
}

}  // namespace keel::repl
