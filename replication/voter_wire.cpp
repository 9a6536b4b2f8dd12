// SPDX-License-Identifier: BSD-3-Clause
#include "replication/voter_wire.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "replication/history.h"

namespace keel::repl::wire {

namespace {

// In the order of VoterRequest::Kind.
constexpr std::array<Bytes, 11> kVerbs{"ask",  "try",    "alone", "leads", "ahead", "ready",
                                       "lead", "health", "left",  "yield", "resign"};
static_assert(kVerbs.size() == static_cast<std::size_t>(VoterRequest::Kind::resign) + 1);

// In the order of AnswerCode.
constexpr std::array<Bytes, 9> kCodeLines{"+OK",
                                          "+READY",
                                          "-NO",
                                          "-INELIGIBLE",
                                          "-LOADING this voter is loading a snapshot",
                                          "-ERR this server is not a voter: it has `consistency-voters 0`",
                                          "-ERR malformed voter request",
                                          "-ERR this server is not the voter that had this address",
                                          "-ERR this server belongs to another group of voters"};
static_assert(kCodeLines.size() == static_cast<std::size_t>(AnswerCode::other_error));

constexpr Bytes kOlderMalformedLine = "-ERR what a voter is asked has another form";
constexpr Bytes kDataFilesLine = "-MISCONF the replica cannot write to its disk";
constexpr Bytes kVoterFileLine = "-MISCONF the replica cannot write its voter file";
constexpr Bytes kAbsentMark = "voter-absent";

// In the order of GroupState.
constexpr std::array<Bytes, 4> kStateWords{"0", "1", "2", "3"};

// The enumerator that has this text in a table.
template <typename Enum, std::size_t kSize>
std::optional<Enum> find_in(const std::array<Bytes, kSize>& table, Bytes text) {
    const auto found = std::find(table.begin(), table.end(), text);
    return found == table.end() ? std::nullopt : std::optional{static_cast<Enum>(found - table.begin())};
}

std::string id_or_empty(Bytes word) { return std::string{is_id(word) ? word : Bytes{}}; }

struct AnswerFormatter {
    std::string operator()(AnswerCode code) const {
        KEEL_CHECK(code < AnswerCode::other_error);
        return std::string{kCodeLines[static_cast<std::size_t>(code)]};
    }
    std::string operator()(const SyncedOffsets& synced) const { return "+SYNCED " + synced.text(); }
    std::string operator()(const VoteGranted& granted) const {
        const Vote& vote = granted.vote;
        return fmt::format("+PROMISE {:x} {:x} {:x} {} {}", granted.epoch, vote.end.epoch, vote.end.offset,
                           (vote.is_recovering ? 1 : 0) + (vote.is_modified ? 2 : 0), granted.voters.text());
    }
    std::string operator()(const VoteRejected& rejected) const {
        return fmt::format("-PROMISED {:x}", rejected.voted_epoch);
    }
    std::string operator()(const PreVoteGranted& granted) const { return "+WOULD " + granted.voters.text(); }
    std::string operator()(const KnownPrimary& primary) const {
        const Address address = primary.address.value_or(Address{});
        return fmt::format("-LEADS {} {:x} {},{} {}", primary.id, primary.epoch, address.port, address.host,
                           primary.voters.text());
    }
    std::string operator()(const DiskFailure& failure) const {
        return std::string{failure.cause == DiskFailure::Cause::voter_file ? kVoterFileLine : kDataFilesLine};
    }
    std::string operator()(const ConfiguredVoters& voters) const { return fmt::format("+VOTERS {:x}", voters.count); }
    std::string operator()(const VoterFileState& file) const { return file.has_failed ? "+FILE failed" : "+FILE ok"; }
    std::string operator()(VoterHealth health) const { return fmt::format("+HEALTH {}", health_name(health)); }
};

// Unknown flags count as recovering, the safe choice.
VoterAnswer parse_vote(Bytes fields) {
    std::uint64_t epoch = 0;
    Vote vote;
    const bool is_valid = read_epoch(take_word(fields, ' '), epoch) &&
                          read_epoch(take_word(fields, ' '), vote.end.epoch) &&
                          read_hex(take_word(fields, ' '), vote.end.offset);
    const Bytes flags = take_word(fields, ' ');
    vote.is_recovering = flags != "0" && flags != "2";
    vote.is_modified = flags == "2" || flags == "3";
    auto voters = VoterList::parse(fields);
    if (!is_valid || !voters) return AnswerCode::unknown;
    return VoteGranted{epoch, vote, *std::move(voters)};
}

VoterAnswer parse_rejection(Bytes fields) {
    VoteRejected rejected;
    if (!read_epoch(fields, rejected.voted_epoch)) return AnswerCode::unknown;
    return rejected;
}

VoterAnswer parse_known_primary(Bytes fields) {
    KnownPrimary primary;
    primary.id = id_or_empty(take_word(fields, ' '));
    if (!read_epoch(take_word(fields, ' '), primary.epoch)) return AnswerCode::unknown;
    primary.address = read_address(take_word(fields, ' '));
    primary.voters = VoterList::parse(fields).value_or(VoterList{});
    return primary;
}

ConfiguredVoters parse_configured_voters(Bytes fields) {
    std::uint64_t count = 0;
    return {read_hex(fields, count) ? count : 0};
}

// A voter that answers is reachable. The problem of a later release is taken for none.
VoterHealth parse_health(Bytes name) {
    for (const VoterHealth health :
         {VoterHealth::disk_error, VoterHealth::modified, VoterHealth::mismatch, VoterHealth::priority_zero}) {
        if (name == health_name(health)) return health;
    }
    return VoterHealth::ok;
}

// The rest of the word that contains `name`.
std::optional<Bytes> find_word(Bytes text, Bytes name) {
    const std::size_t at = text.find(name);
    if (at == Bytes::npos) return std::nullopt;
    text.remove_prefix(at + name.size());
    return text.substr(0, text.find(' '));
}

LogEnd parse_log_end(Bytes word) {
    LogEnd end;
    const bool is_valid = read_epoch(take_word(word, ','), end.epoch) && read_hex(word, end.offset);
    return is_valid ? end : LogEnd{};
}

}  // namespace

// ---- Requests

std::string format_request(const VoterRequest& request) {
    const Voter& sender = request.sender;
    return fmt::format("{} {:x} {} {},{},{} {}", kVerbs[static_cast<std::size_t>(request.kind)], request.epoch,
                       request.voter, sender.id, sender.address.port, sender.address.host, request.voters.text());
}

std::optional<VoterRequest> parse_request(Bytes text) {
    VoterRequest out;
    const auto kind = find_in<VoterRequest::Kind>(kVerbs, take_word(text, ' '));
    if (!kind || !read_epoch(take_word(text, ' '), out.epoch)) return std::nullopt;
    out.kind = *kind;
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

bool precedes_failover(Bytes request) {
    return request.starts_with("try ") || request.starts_with("ask ") || request.starts_with("ready ");
}

// ---- Answers

std::string format_reply(const VoterReply& reply) {
    std::string out;
    for (const VoterAnswer& answer : reply) {
        if (!out.empty()) out += "\r\n";
        out += std::visit(AnswerFormatter{}, answer);
    }
    return out;
}

VoterAnswer parse_answer(Bytes line) {
    if (const auto code = find_in<AnswerCode>(kCodeLines, line)) return *code;
    if (line == kOlderMalformedLine) return AnswerCode::malformed_request;
    if (role_of(line) == LineRole::access_denied) return AnswerCode::access_denied;
    if (line.starts_with("-MISCONF")) {
        using Cause = DiskFailure::Cause;
        return DiskFailure{line == kVoterFileLine ? Cause::voter_file : Cause::data_files, std::string{line}};
    }
    Bytes fields = line;
    const Bytes word = take_word(fields, ' ');
    if (word == "+SYNCED") return SyncedOffsets::parse(fields);
    if (word == "+PROMISE") return parse_vote(fields);
    if (word == "-PROMISED") return parse_rejection(fields);
    if (word == "+WOULD") return PreVoteGranted{VoterList::parse(fields).value_or(VoterList{})};
    if (word == "-LEADS") return parse_known_primary(fields);
    if (word == "+VOTERS") return parse_configured_voters(fields);
    if (word == "+FILE") return VoterFileState{fields != "ok"};
    if (word == "+HEALTH") return parse_health(fields);
    if (word == "-INELIGIBLE") return AnswerCode::ineligible;
    return word == "-ERR" ? AnswerCode::other_error : AnswerCode::unknown;
}

LineRole role_of(Bytes line) {
    if (line.starts_with("+SYNCED") || line.starts_with("+VOTERS") || line.starts_with("+FILE"))
        return LineRole::continued;
    if (line.starts_with("+PROMISE ")) return LineRole::vote;
    if (line.starts_with("-NOAUTH") || line.starts_with("-NOPERM")) return LineRole::access_denied;
    return line.starts_with("-ERR") || line.starts_with("-DENIED") ? LineRole::wrong_server : LineRole::other;
}

// ---- The handshake

std::string format_greeting(const VoterGreeting& greeting) {
    std::string out;
    if (greeting.primary) out += fmt::format("leader:{} ", *greeting.primary);
    if (greeting.has_absent_voter) out += fmt::format("{} ", kAbsentMark);
    if (greeting.is_ready) out += *greeting.is_ready ? "status:1 " : "status:0 ";
    if (greeting.epoch && greeting.voters) {
        out += fmt::format("voter:{} epoch:{:x} end:{:x},{:x} voters:{} ", greeting.voter, *greeting.epoch,
                           greeting.end.epoch, greeting.end.offset, greeting.voters->text());
    }
    if (greeting.data_group) out += fmt::format("levels:{} ", *greeting.data_group);
    if (!greeting.copies.empty()) out += fmt::format("copies:{} ", fmt::join(greeting.copies, ","));
    return out;
}

VoterGreeting parse_greeting(Bytes text) {
    const auto word = [text](Bytes name) { return find_word(text, name).value_or(Bytes{}); };
    VoterGreeting out;
    out.voter = word("voter:");
    if (const auto primary = find_word(text, "leader:")) out.primary.emplace(*primary);
    if (const auto status = find_word(text, "status:")) out.is_ready = *status != "0";
    out.has_absent_voter = find_word(text, kAbsentMark).has_value();
    if (std::uint64_t epoch = 0; read_epoch(word("epoch:"), epoch)) out.epoch = epoch;
    out.end = parse_log_end(word("end:"));
    out.voters = VoterList::parse(word("voters:"));
    if (const auto group = find_word(text, "levels:")) out.data_group = id_or_empty(*group);
    for (Bytes copies = word("copies:"); !copies.empty();) {
        if (const Bytes id = take_word(copies, ','); is_id(id)) out.copies.emplace_back(id);
    }
    return out;
}

// ---- Control records

std::string format_record(const VoterList& list) { return fmt::format("{} {}", kListRecord, list.text()); }

std::string format_record(const GroupStatus& status) {
    return fmt::format("{} {} {};{} {}", kStatusRecord, kStateWords[static_cast<std::size_t>(status.state)],
                       status.synced.text(), status.has_absent_voter ? kAbsentMark : Bytes{}, status.group);
}

std::optional<VoterList> parse_list_record(Bytes text) { return VoterList::parse(text); }

GroupStatus parse_status_record(Bytes text) {
    GroupStatus out;
    out.group = id_or_empty(text.substr(text.rfind(' ') + 1));
    out.state = find_in<GroupState>(kStateWords, take_word(text, ' ')).value_or(GroupState::degraded);
    const Bytes offsets = take_word(text, ' ');
    out.synced = SyncedOffsets::parse(offsets);
    out.has_absent_voter = offsets.ends_with(kAbsentMark);
    return out;
}

}  // namespace keel::repl::wire
