// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/nodes_file.h"

#include <fmt/compile.h>
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>

#include "cluster/message.h"
#include "conf/file_text.h"
#include "protocol/base/number.h"

namespace keel::cluster {

namespace {

// Variables whose names end with a node id.
constexpr Bytes kGroupVariable{"keelGroup."};
constexpr Bytes kGroupVersionVariable{"keelGroupVersion."};

std::vector<Bytes> split(Bytes text, Bytes separators) {
    std::vector<Bytes> parts;
    while (true) {
        const std::size_t end = text.find_first_of(separators);
        parts.push_back(text.substr(0, end));
        if (end == Bytes::npos) return parts;
        text.remove_prefix(end + 1);
    }
}

std::vector<Bytes> words_of(Bytes line) {
    std::vector<Bytes> words = split(line, " \t\r");
    std::erase_if(words, [](Bytes word) { return word.empty(); });
    return words;
}

std::optional<std::uint16_t> port_of(Bytes text) {
    const auto number = parse_unsigned(text);
    return number && *number <= 65535 ? std::optional{static_cast<std::uint16_t>(*number)} : std::nullopt;
}

std::optional<unsigned> slot_number(Bytes text) {
    const auto number = parse_unsigned(text);
    return number && *number < kSlotCount ? std::optional{static_cast<unsigned>(*number)} : std::nullopt;
}

class NodesReader {
  public:
    explicit NodesReader(bool tls) : tls_(tls) {}

    Status line(Bytes line);
    Result<SavedNodes> finish();

  private:
    Status vars(const std::vector<Bytes>& words);
    Status address(Bytes word, SavedNode& node);
    Status field(Bytes word, SavedNode& node, std::optional<std::uint16_t>& tcp, std::optional<std::uint16_t>& tls);
    void flags(Bytes word, SavedNode& node);
    Status slots(Bytes word, SavedNode& node);
    static Error bad(Bytes what, Bytes word) { return Error{fmt::format("{}: '{}'", what, word)}; }

    const bool tls_;
    SavedNodes out_;
    std::map<Bytes, AnnouncedGroup> voter_groups_;  // by node id
};

Status NodesReader::line(Bytes line) {
    const std::vector<Bytes> words = words_of(line);
    if (words.empty()) return {};
    if (equal_nocase(words[0], "vars")) return vars(words);
    if (words.size() < 8) return Error{fmt::format("expected at least 8 fields, found {}", words.size())};
    if (!is_node_id(words[0])) return bad("invalid node id", words[0]);
    const auto is_same = [&words](const SavedNode& one) { return one.id == words[0]; };
    if (std::any_of(out_.nodes.begin(), out_.nodes.end(), is_same)) return bad("duplicate node", words[0]);
    SavedNode node;
    node.id = words[0];
    KEEL_TRY(address(words[1], node));
    flags(words[2], node);
    if (words[3] != "-") {
        if (!is_node_id(words[3])) return bad("invalid primary id", words[3]);
        node.primary = words[3];
        if (node.primary == node.id) return bad("a node cannot be its own primary", words[3]);
    }
    const auto epoch = parse_unsigned(words[6]);
    if (!epoch) return bad("invalid epoch", words[6]);
    node.epoch = *epoch;
    for (std::size_t i = 8; i < words.size(); ++i) KEEL_TRY(slots(words[i], node));
    out_.nodes.push_back(std::move(node));
    return {};
}

Status NodesReader::vars(const std::vector<Bytes>& words) {
    if (words.size() % 2 == 0) return Error{std::string{"a name without a value"}};
    for (std::size_t i = 1; i < words.size(); i += 2) {
        const auto value = parse_unsigned(words[i + 1]);
        if (!value) return bad("invalid epoch", words[i + 1]);
        if (equal_nocase(words[i], "currentEpoch"))
            out_.current_epoch = *value;
        else if (equal_nocase(words[i], "lastVoteEpoch"))
            out_.last_vote_epoch = *value;
        else if (equal_nocase(words[i], "keelForeignData"))
            out_.has_foreign_data = *value != 0;
        else if (words[i].starts_with(kGroupVariable))
            voter_groups_[words[i].substr(kGroupVariable.size())].digest = *value;
        else if (words[i].starts_with(kGroupVersionVariable))
            voter_groups_[words[i].substr(kGroupVersionVariable.size())].version = *value;
        else
            out_.notes.push_back(fmt::format("ignoring the unknown variable '{}'", words[i]));
    }
    return {};
}

Status NodesReader::address(Bytes word, SavedNode& node) {
    const std::vector<Bytes> parts = split(word, ",");
    std::optional<std::uint16_t> tcp;
    std::optional<std::uint16_t> tls;
    if (parts.size() > 1) {
        if (!is_plain_word(parts[1])) return bad("invalid host name", parts[1]);
        node.host_name = parts[1];
    }
    for (std::size_t i = 2; i < parts.size(); ++i) {
        std::string part{parts[i]};
        // Existing files may have a node name with commas.
        while (part.starts_with("nodename=") && i + 1 < parts.size() && parts[i + 1].find('=') == Bytes::npos)
            part.append(",").append(parts[++i]);
        KEEL_TRY(field(part, node, tcp, tls));
    }
    const std::size_t colon = parts[0].rfind(':');  // an IPv6 address has some of its own
    if (colon == Bytes::npos) return bad("an address is <ip>:<port>@<bus port>", word);
    node.at.ip = parts[0].substr(0, colon);
    const std::vector<Bytes> ports = split(parts[0].substr(colon + 1), "@");
    const auto port = port_of(ports[0]);
    const auto bus = ports.size() > 1 ? port_of(ports[1]) : std::optional<std::uint16_t>{};
    if (!port || (ports.size() > 1 && !bus)) return bad("invalid port", parts[0].substr(colon + 1));
    if (!is_visible_ascii(node.at.ip)) return bad("invalid address", node.at.ip);
    node.at.port = tcp.value_or(tls_ ? std::uint16_t{0} : *port);
    node.at.tls_port = tls.value_or(tls_ ? *port : std::uint16_t{0});
    // Files from before Redis 4 have no bus port.
    constexpr unsigned kBusDistance = 10000;
    node.at.bus_port = bus ? *bus : static_cast<std::uint16_t>(*port + kBusDistance);
    return {};
}

Status NodesReader::field(Bytes word, SavedNode& node, std::optional<std::uint16_t>& tcp,
                          std::optional<std::uint16_t>& tls) {
    const std::size_t sign = word.find('=');
    if (sign == Bytes::npos) return bad("a field is <name>=<value>", word);
    const Bytes name = word.substr(0, sign);
    const Bytes value = word.substr(sign + 1);
    if (name == "shard-id") {
        if (!is_node_id(value)) return bad("invalid shard id", value);
        node.shard = value;
    } else if (name == "nodename") {
        if (!is_visible_ascii(value)) return bad("invalid node name", value);
        node.label = value;
    } else if (name == "tcp-port" || name == "tls-port") {
        const auto port = port_of(value);
        if (!port) return bad("invalid port", value);
        (name == "tcp-port" ? tcp : tls) = port;
    } else {
        out_.notes.push_back(fmt::format("ignoring the unknown field '{}'", name));
    }
    return {};
}

void NodesReader::flags(Bytes word, SavedNode& node) {
    for (const Bytes flag : split(word, ",")) {
        if (flag == "myself")
            node.is_self = true;
        else if (flag == "slave" || flag == "replica")
            node.is_replica = true;
        else if (flag == "fail")
            node.is_fail = true;
        else if (flag == "noaddr")
            node.has_no_address = true;
        else if (flag == "nofailover")
            node.no_failover = true;
        else if (flag != "master" && flag != "primary" && flag != "fail?" && flag != "handshake" && flag != "noflags")
            out_.notes.push_back(fmt::format("ignoring the unknown flag '{}'", flag));
    }
}

// 5, 5-9, [5->-id] or [5-<-id]
Status NodesReader::slots(Bytes word, SavedNode& node) {
    if (word.front() == '[') {
        const std::size_t sign = word.find("-<-") != Bytes::npos ? word.find("-<-") : word.find("->-");
        if (sign == Bytes::npos || word.back() != ']') return bad("invalid migrating or importing slot", word);
        const auto slot = slot_number(word.substr(1, sign - 1));
        const Bytes id = word.substr(sign + 3, word.size() - sign - 4);
        if (!slot || !is_node_id(id)) return bad("invalid migrating or importing slot", word);
        out_.moves.push_back({*slot, std::string{id}, word[sign + 1] == '<'});
        return {};
    }
    const std::size_t dash = word.find('-');
    const auto first = slot_number(word.substr(0, dash));
    const auto last = dash == Bytes::npos ? first : slot_number(word.substr(dash + 1));
    if (!first || !last || *first > *last) return bad("invalid slot range", word);
    node.slots.set_range(*first, *last);
    return {};
}

Result<SavedNodes> NodesReader::finish() {
    for (SavedNode& node : out_.nodes) node.voter_group = voter_groups_[node.id];
    const auto selves =
        std::count_if(out_.nodes.begin(), out_.nodes.end(), [](const auto& one) { return one.is_self; });
    if (selves != 1) return Error{fmt::format("expected one node with the flag 'myself', found {}", selves)};
    return std::move(out_);
}

std::string flags_of(const Node& node) {
    std::string flags;
    const auto add = [&flags](bool is_set, const char* name) {
        if (is_set) flags.append(flags.empty() ? "" : ",").append(name);
    };
    add(node.is_self, "myself");
    add(!node.in_handshake && !node.is_replica, "master");
    add(!node.in_handshake && node.is_replica, "slave");
    add(node.is_pfail, "fail?");
    add(node.is_fail, "fail");
    add(node.in_handshake, "handshake");
    add(node.has_no_address, "noaddr");
    add(node.no_failover, "nofailover");
    return flags;
}

}  // namespace

Result<SavedNodes> read_nodes(Bytes text, bool tls) {
    KEEL_TRY(Bytes plain, after_mark(text));
    NodesReader reader{tls};
    unsigned number = 0;
    while (!plain.empty()) {
        const Bytes line = take_line(plain);
        ++number;
        if (const Status read = reader.line(line); !read)
            return Error{fmt::format("line {}: {}", number, read.error().text())};
    }
    return reader.finish();
}

std::string line_of(const Nodes& nodes, const Node& node, const LineStyle& style) {
    const auto unix_ms = [&style](std::int64_t us) { return us == 0 ? 0 : style.unix_ms_at_zero + us / 1000; };
    const std::uint16_t own_port = style.tls ? node.at.tls_port : node.at.port;
    const std::uint16_t port = style.for_file ? own_port : node.port_for_clients(style.tls);
    fmt::memory_buffer line;
    const fmt::appender out{line};
    fmt::format_to(out, FMT_COMPILE("{} {}:{}@{}"), node.id, style.ip.empty() ? node.at.ip : style.ip, port,
                   node.at.bus_port);
    if (style.for_file || !node.host_name.empty()) fmt::format_to(out, FMT_COMPILE(",{}"), node.host_name);
    if (style.for_file) {
        // A name with separators or quotes is omitted. It is restored from the configuration or the bus.
        if (!node.label.empty() && node.label.find_first_of(",=\"'") == std::string::npos)
            fmt::format_to(out, ",nodename={}", node.label);
        fmt::format_to(out, FMT_COMPILE(",{}-port={}"), style.tls ? "tcp" : "tls",
                       style.tls ? node.at.port : node.at.tls_port);
        if (is_node_id(node.shard)) fmt::format_to(out, FMT_COMPILE(",shard-id={}"), node.shard);
    }
    const std::uint64_t epoch = node.primary != nullptr ? node.primary->epoch : node.epoch;
    fmt::format_to(out, FMT_COMPILE(" {} {} {} {} {} {}"), flags_of(node),
                   node.primary != nullptr ? Bytes{node.primary->id} : "-", unix_ms(node.ping_sent_us),
                   unix_ms(node.pong_received_us), epoch,
                   node.link != 0 || node.is_self ? "connected" : "disconnected");
    node.slots.each_range([out](unsigned first, unsigned last) {
        fmt::format_to(out, FMT_COMPILE(" {}"), first);
        if (last != first) fmt::format_to(out, FMT_COMPILE("-{}"), last);
    });
    if (node.is_self) {
        for (const auto& [slot, to] : nodes.leaving()) fmt::format_to(out, " [{}->-{}]", slot, to->id);
        for (const auto& [slot, from] : nodes.arriving()) fmt::format_to(out, " [{}-<-{}]", slot, from->id);
    }
    return fmt::to_string(line);
}

std::string voter_group_variables(const Nodes& nodes) {
    std::string text;
    for (const auto& [id, node] : nodes.all()) {
        if (node->voter_group.version == 0 || !is_voter_group_saved(*node)) continue;
        text += fmt::format(" {}{} {} {}{} {}", kGroupVariable, id, node->voter_group.digest, kGroupVersionVariable, id,
                            node->voter_group.version);
    }
    return text;
}

}  // namespace keel::cluster
