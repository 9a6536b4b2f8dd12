// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_request.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/base/number.h"
#include "replication/history.h"

namespace keel::repl {

namespace {

// In the order of VoterRequest::Kind.
constexpr std::array<Bytes, 11> kVerbs{"ask",  "try",    "alone", "leads", "ahead", "ready",
                                       "lead", "health", "left",  "yield", "resign"};

}  // namespace

std::string VoterRequest::text() const {
    return fmt::format("{} {:x} {} {},{},{} {}", kVerbs[static_cast<std::size_t>(kind)], epoch, voter, sender.id,
                       sender.address.port, sender.address.host, voters.text());
}

std::optional<VoterRequest> VoterRequest::parse(Bytes text) {
    VoterRequest out;
    const auto found = std::find(kVerbs.begin(), kVerbs.end(), take_word(text, ' '));
    if (found == kVerbs.end()) return std::nullopt;
    out.kind = static_cast<Kind>(found - kVerbs.begin());
    if (!read_epoch(take_word(text, ' '), out.epoch)) return std::nullopt;
    out.voter = take_word(text, ' ');
    Bytes sender = take_word(text, ' ');
    out.sender.id = take_word(sender, ',');
    const auto port = parse_integer(take_word(sender, ','));
    auto voters = VoterList::parse(text);
    if (!is_id(out.sender.id) || !port || *port <= 0 || *port > 65535 || !voters) return std::nullopt;
    out.sender.address = {std::string{sender}, static_cast<std::int32_t>(*port)};
    out.voters = *std::move(voters);
    return out;
}

}  // namespace keel::repl
