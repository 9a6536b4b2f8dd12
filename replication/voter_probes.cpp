// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_probes.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kProbePeriodUs = 1'000'000;
constexpr std::int64_t kProbeTimeoutUs = 5'000'000;

}  // namespace

bool VoterProbes::begin_probe(const Voter& voter, std::uint64_t session) {
    Probe& probe = probes_[voter.id];
    if (probe.address != voter.address || probe.session != session) probe = {voter.address, session};
    if (clock_.steady_us() < probe.next_us) return false;
    probe.next_us = clock_.steady_us() + kProbePeriodUs;
    return true;
}

void VoterProbes::on_answer(const std::string& voter, const VoterAnswer& answer) {
    const auto found = probes_.find(voter);
    if (found == probes_.end()) return;
    Probe& probe = found->second;
    if (has_code(answer, AnswerCode::access_denied)) {
        probe.health = VoterHealth::unreachable;
        probe.next_us = clock_.steady_us() + kProbeTimeoutUs;  // each refusal is logged
        return;
    }
    if (const auto* const voters = std::get_if<ConfiguredVoters>(&answer)) probe.configured_voters = voters->count;
    if (const auto* const file = std::get_if<VoterFileState>(&answer)) probe.has_failed_file = file->has_failed;
    const auto* const health = std::get_if<VoterHealth>(&answer);
    const bool is_older_release = has_code(answer, AnswerCode::malformed_request);
    if (health == nullptr && !is_older_release) return;
    probe.answered_us = clock_.steady_us();
    probe.health = health != nullptr ? *health : VoterHealth::ok;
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
