// SPDX-License-Identifier: BSD-3-Clause
#include "cluster/message.h"

#include <arpa/inet.h>
#include <endian.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "protocol/base/setting_profile.h"

namespace keel::cluster {

namespace {

constexpr Bytes kSignature{"RCmb"};
constexpr std::uint16_t kVersion = 1;
constexpr std::uint16_t kCompactVersion = 0x4B01;
constexpr std::size_t kMinCompactBytes = kHeaderBytes - SlotSet::kBytes + 2;
constexpr std::size_t kRangeBytes = 4;
constexpr std::size_t kIpChars = 46;
constexpr std::size_t kReserved = 30;
constexpr Bytes kKeelMark{"keel1"};
static_assert(kReserved == 3 * sizeof(std::uint64_t) + 1 + kKeelMark.size());
constexpr std::uint8_t kElected = 1U << 0;  // in the byte before the mark
constexpr std::uint8_t kSeveralDatabases = 1U << 1;
constexpr std::uint8_t kReadsCompact = 1U << 2;
constexpr std::uint8_t kNominated = 1U << 3;
constexpr std::uint8_t kLacksReceiver = 1U << 4;
constexpr std::size_t kGossipBytes = 104;
constexpr std::size_t kExtensionHead = 8;

// The first byte of mflags.
constexpr std::uint8_t kPaused = 1U << 0;
constexpr std::uint8_t kForcesVote = 1U << 1;
constexpr std::uint8_t kReadsExtensions = 1U << 2;

enum class Extension : std::uint16_t {
    host_name,
    label,
    forgotten,
    shard,
    client_ipv4,
    client_ipv6,
    client_port,
    client_tls_port,
    zone,
    slot_query = 0x4B00,  // keel's own
    slot_report,
    profile,
    voter_groups
};

constexpr ErrorText kForeign{"not a cluster bus message"};
constexpr ErrorText kOtherVersion{"unsupported protocol version"};
constexpr ErrorText kBadLength{"the length does not match the content"};
constexpr ErrorText kBadId{"invalid node id"};
constexpr ErrorText kBadText{"invalid character in an address or name"};
constexpr ErrorText kBadSlots{"invalid slot range"};
constexpr ErrorText kUnknownKind{"unknown message type"};

// The caller checks that enough bytes are left.
class PacketReader {
  public:
    explicit PacketReader(Bytes bytes) : left_(bytes) {}
    template <typename T>
    T number() {
        std::uint64_t value = 0;
        if (const Bytes field = take(sizeof(T)); field.size() == sizeof(T))
            std::memcpy(&value, field.data(), sizeof(T));
        return static_cast<T>(be64toh(value) >> (64 - 8 * sizeof(T)));
    }
    Bytes take(std::size_t bytes) {
        const Bytes taken = left_.substr(0, bytes);
        left_.remove_prefix(taken.size());
        return taken;
    }
    // A fixed-width field, padded with NUL.
    std::string text(std::size_t width) {
        const Bytes field = take(width);
        return std::string{field.substr(0, field.find('\0'))};
    }
    [[nodiscard]] std::size_t left() const { return left_.size(); }

  private:
    Bytes left_;
};

class PacketWriter {
  public:
    template <typename T>
    void number(T value) {
        const std::uint64_t encoded = htobe64(std::uint64_t{value} << (64 - 8 * sizeof(T)));
        std::memcpy(extend(sizeof(T)), &encoded, sizeof(T));
    }
    void reserve(std::size_t bytes) { out_.resize(std::max(bytes, size_)); }
    void text(Bytes text, std::size_t width) { text.copy(extend(width), width); }
    void bytes(Bytes bytes) { text(bytes, bytes.size()); }
    void slots(const SlotSet& slots) { slots.write(extend(SlotSet::kBytes)); }
    [[nodiscard]] Bytes written() const { return {out_.data(), size_}; }
    // A whole packet, with its length filled in.
    [[nodiscard]] std::string take() {
        out_.resize(size_);
        const auto length = static_cast<std::uint32_t>(size_);
        for (unsigned i = 0; i < 4; ++i) out_[4 + i] = static_cast<char>(length >> (8 * (3 - i)));
        return std::move(out_);
    }

  private:
    // Appends so many NUL bytes, and returns the first.
    char* extend(std::size_t bytes) {
        constexpr std::size_t kSpareBytes = 96;
        size_ += bytes;
        if (size_ > out_.size()) out_.resize(size_ + kSpareBytes);
        return out_.data() + size_ - bytes;
    }

    std::string out_;  // NUL after the first `size_` bytes
    std::size_t size_ = 0;
};

bool is_optional_id(Bytes text) { return text.empty() || is_node_id(text); }

Status read_ranges(PacketReader& in, std::size_t packet_bytes, SlotSet& slots) {
    const std::size_t count = in.number<std::uint16_t>();
    if (packet_bytes < kMinCompactBytes + count * kRangeBytes) return kBadLength;
    unsigned next = 0;
    for (std::size_t i = 0; i < count; ++i) {
        const unsigned first = in.number<std::uint16_t>();
        const unsigned last = in.number<std::uint16_t>();
        if (first < next || last < first || last >= kSlotCount) return kBadSlots;
        slots.set_range(first, last);
        next = last + 1;
    }
    return {};
}

// Empty if the bitmap is no longer.
std::string write_ranges(const SlotSet& slots) {
    std::size_t count = 0;
    PacketWriter out;
    out.number(std::uint16_t{0});  // the count
    slots.each_range([&](unsigned first, unsigned last) {
        if (++count * kRangeBytes >= SlotSet::kBytes) return;
        out.number(static_cast<std::uint16_t>(first));
        out.number(static_cast<std::uint16_t>(last));
    });
    if (count * kRangeBytes >= SlotSet::kBytes) return {};
    std::string ranges{out.written()};
    ranges[0] = static_cast<char>(count >> 8);
    ranges[1] = static_cast<char>(count);
    return ranges;
}

void read_reserved(PacketReader& in, Message& message) {
    const auto voter_group = in.number<std::uint64_t>();
    const auto echoed_digest = in.number<std::uint64_t>();
    const auto id_digest = in.number<std::uint64_t>();
    const auto flags = in.number<std::uint8_t>();
    message.is_keel = in.take(kKeelMark.size()) == kKeelMark;
    if (!message.is_keel) return;
    message.voter_group = voter_group;
    message.id_digest = id_digest;
    message.echoed_digest = echoed_digest;
    message.is_elected = (flags & kElected) != 0;
    message.has_several_databases = (flags & kSeveralDatabases) != 0;
    message.reads_compact = (flags & kReadsCompact) != 0;
    message.is_nominated = (flags & kNominated) != 0;
    message.lacks_receiver = (flags & kLacksReceiver) != 0;
}

void write_reserved(PacketWriter& out, const Message& message) {
    out.number(message.voter_group);
    out.number(message.echoed_digest);
    out.number(message.id_digest);
    out.number(static_cast<std::uint8_t>(
        (message.is_elected ? kElected : 0) | (message.has_several_databases ? kSeveralDatabases : 0) |
        (message.reads_compact ? kReadsCompact : 0) | (message.is_nominated ? kNominated : 0) |
        (message.lacks_receiver ? kLacksReceiver : 0)));
    out.text(message.is_keel ? kKeelMark : Bytes{}, kKeelMark.size());
}

Status read_gossip(PacketReader& in, std::size_t count, Message& message) {
    message.gossip.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
        GossipEntry& entry = message.gossip.emplace_back();
        entry.id = in.text(kIdChars);
        entry.ping_sent_s = in.number<std::uint32_t>();
        entry.pong_received_s = in.number<std::uint32_t>();
        entry.ip = in.text(kIpChars);
        entry.port = in.number<std::uint16_t>();
        entry.bus_port = in.number<std::uint16_t>();
        entry.flags = in.number<std::uint16_t>();
        entry.other_port = in.number<std::uint16_t>();
        in.take(2);
        if (!is_node_id(entry.id)) return kBadId;
        if (!is_plain_word(entry.ip)) return kBadText;
    }
    return {};
}

std::string word_or_nothing(std::string text) { return is_plain_word(text) ? std::move(text) : std::string{}; }

std::string address_or_nothing(int family, const std::string& text) {
    std::array<unsigned char, sizeof(in6_addr)> address{};
    return ::inet_pton(family, text.c_str(), address.data()) == 1 ? text : std::string{};
}

void read_slot_query(PacketReader& in, std::vector<SlotQuery>& out) {
    constexpr std::size_t kBytes = 11;
    if (in.left() < kBytes) return;
    const SlotQuery query{.id = in.number<std::uint64_t>(),
                          .slot = in.number<std::uint16_t>(),
                          .has_keys = in.number<std::uint8_t>() != 0};
    if (query.slot < kSlotCount) out.push_back(query);
}

void take_extension(Extension type, Bytes data, Extensions& out) {
    PacketReader in{data};
    switch (type) {
        case Extension::host_name: out.host_name = word_or_nothing(in.text(data.size())); break;
        case Extension::label:
            out.label = in.text(data.size());
            if (!is_visible_ascii(out.label)) out.label.clear();
            break;
        case Extension::client_ipv4: out.client_ipv4 = address_or_nothing(AF_INET, in.text(data.size())); break;
        case Extension::client_ipv6: out.client_ipv6 = address_or_nothing(AF_INET6, in.text(data.size())); break;
        case Extension::client_port:
            if (data.size() >= 2) out.client_port = in.number<std::uint16_t>();
            break;
        case Extension::client_tls_port:
            if (data.size() >= 2) out.client_tls_port = in.number<std::uint16_t>();
            break;
        case Extension::zone: out.zone = in.text(kMaxZoneBytes); break;
        case Extension::shard:
            if (data.size() >= kIdChars && is_node_id(data.substr(0, kIdChars))) out.shard = in.text(kIdChars);
            break;
        case Extension::forgotten:
            if (data.size() >= kIdChars + 8 && is_node_id(data.substr(0, kIdChars))) {
                std::string id = in.text(kIdChars);
                out.forgotten.push_back({std::move(id), in.number<std::uint64_t>()});
            }
            break;
        case Extension::slot_query: read_slot_query(in, out.slot_queries); break;
        case Extension::slot_report: read_slot_query(in, out.slot_reports); break;
        case Extension::profile:
            out.profile = in.text(profile::kMaxTextBytes + 1);  // profile::parse() validates it
            break;
        case Extension::voter_groups:
            if (data.size() < 3 * sizeof(std::uint64_t)) break;
            out.own_group_version = in.number<std::uint64_t>();
            out.primary_group = {.digest = in.number<std::uint64_t>(), .version = in.number<std::uint64_t>()};
            break;
        default: break;  // of a newer version
    }
}

Status read_extensions(PacketReader& in, std::size_t count, Extensions& out) {
    for (std::size_t i = 0; i < count; ++i) {
        if (in.left() < kExtensionHead) return kBadLength;
        const std::size_t length = in.number<std::uint32_t>();
        const auto type = static_cast<Extension>(in.number<std::uint16_t>());
        in.take(2);
        if (length < kExtensionHead || length % 8 != 0 || length - kExtensionHead > in.left()) return kBadLength;
        take_extension(type, in.take(length - kExtensionHead), out);
    }
    return {};
}

Status read_publish(PacketReader& in, Message& message) {
    if (in.left() < 8) return kBadLength;
    const std::size_t channel = in.number<std::uint32_t>();
    const std::size_t text = in.number<std::uint32_t>();
    if (in.left() != channel + text) return kBadLength;
    message.channel = in.take(channel);
    message.text = in.take(text);
    return {};
}

Status read_rest(PacketReader& in, std::size_t entries, std::size_t extensions, Message& message) {
    switch (message.kind) {
        case Kind::ping:
        case Kind::pong:
        case Kind::meet:
            if (in.left() < entries * kGossipBytes) return kBadLength;
            KEEL_TRY(read_gossip(in, entries, message));
            if (message.reads_extensions) {
                KEEL_TRY(read_extensions(in, extensions, message.extensions));
            }
            break;
        case Kind::fail:
            if (in.left() < kIdChars) return kBadLength;
            message.subject = in.text(kIdChars);
            break;
        case Kind::update:
            if (in.left() < 8 + kIdChars + SlotSet::kBytes) return kBadLength;
            message.subject_epoch = in.number<std::uint64_t>();
            message.subject = in.text(kIdChars);
            message.subject_slots.read(in.take(SlotSet::kBytes).data());
            break;
        case Kind::publish:
        case Kind::publish_shard: return read_publish(in, message);
        case Kind::vote_request:
        case Kind::vote:
        case Kind::manual_failover_start: break;
        case Kind::module: return {};  // ignored
        default: return kUnknownKind;
    }
    if (in.left() != 0) return kBadLength;
    const bool has_subject = message.kind == Kind::fail || message.kind == Kind::update;
    return has_subject && !is_node_id(message.subject) ? Status{kBadId} : Status{};
}

void write_extension(PacketWriter& out, Extension type, Bytes data, std::size_t& count) {
    const std::size_t padded = (data.size() + 7) / 8 * 8;
    out.number(static_cast<std::uint32_t>(kExtensionHead + padded));
    out.number(static_cast<std::uint16_t>(type));
    out.number(std::uint16_t{0});
    out.text(data, padded);
    ++count;
}

std::string write_extensions(const Extensions& extensions, std::size_t& count) {
    PacketWriter out;
    const auto text = [&](Extension type, const std::string& value) {
        if (!value.empty()) write_extension(out, type, Bytes{value.c_str(), value.size() + 1}, count);
    };
    text(Extension::host_name, extensions.host_name);
    text(Extension::label, extensions.label);
    text(Extension::profile, extensions.profile);
    for (const Forgotten& one : extensions.forgotten) {
        PacketWriter data;
        data.text(one.id, kIdChars);
        data.number(one.for_s);
        write_extension(out, Extension::forgotten, data.written(), count);
    }
    if (!extensions.shard.empty()) write_extension(out, Extension::shard, extensions.shard, count);
    text(Extension::client_ipv4, extensions.client_ipv4);
    text(Extension::client_ipv6, extensions.client_ipv6);
    text(Extension::zone, extensions.zone);
    const auto port = [&](Extension type, std::uint16_t value) {
        if (value == 0) return;
        PacketWriter data;
        data.number(value);
        write_extension(out, type, data.written(), count);
    };
    port(Extension::client_port, extensions.client_port);
    port(Extension::client_tls_port, extensions.client_tls_port);
    const auto queries = [&](Extension type, const std::vector<SlotQuery>& all) {
        for (const SlotQuery& query : all) {
            PacketWriter data;
            data.number(query.id);
            data.number(static_cast<std::uint16_t>(query.slot));
            data.number(static_cast<std::uint8_t>(query.has_keys));
            write_extension(out, type, data.written(), count);
        }
    };
    queries(Extension::slot_query, extensions.slot_queries);
    queries(Extension::slot_report, extensions.slot_reports);
    if (extensions.own_group_version != 0 || extensions.primary_group.version != 0) {
        PacketWriter data;
        data.number(extensions.own_group_version);
        data.number(extensions.primary_group.digest);
        data.number(extensions.primary_group.version);
        write_extension(out, Extension::voter_groups, data.written(), count);
    }
    return std::string{out.written()};
}

void write_rest(PacketWriter& out, const Message& message, const std::string& extensions) {
    switch (message.kind) {
        case Kind::ping:
        case Kind::pong:
        case Kind::meet:
            for (const GossipEntry& entry : message.gossip) {
                out.text(entry.id, kIdChars);
                out.number(entry.ping_sent_s);
                out.number(entry.pong_received_s);
                out.text(entry.ip, kIpChars);
                out.number(entry.port);
                out.number(entry.bus_port);
                out.number(entry.flags);
                out.number(entry.other_port);
                out.number(std::uint16_t{0});
            }
            out.bytes(extensions);
            break;
        case Kind::fail: out.text(message.subject, kIdChars); break;
        case Kind::update:
            out.number(message.subject_epoch);
            out.text(message.subject, kIdChars);
            out.slots(message.subject_slots);
            break;
        case Kind::publish:
        case Kind::publish_shard:
            out.number(static_cast<std::uint32_t>(message.channel.size()));
            out.number(static_cast<std::uint32_t>(message.text.size()));
            out.bytes(message.channel);
            out.bytes(message.text);
            break;
        default: break;
    }
}

}  // namespace

const char* name_of(Kind kind) {
    static constexpr std::array<const char*, kKinds> kNames = {"ping",    "pong",     "meet",        "fail",
                                                               "publish", "auth-req", "auth-ack",    "update",
                                                               "mfstart", "module",   "publishshard"};
    return kNames[static_cast<std::size_t>(kind)];
}

bool is_node_id(Bytes text) {
    if (text.size() != kIdChars) return false;
    // Without branches: the digits and letters of an id alternate at random.
    std::uint8_t valid = 0;
    for (const char c : text) {
        const bool is_digit = static_cast<std::uint8_t>(c - '0') < 10;
        const bool is_letter = static_cast<std::uint8_t>((c | 0x20) - 'a') < 6;
        valid = static_cast<std::uint8_t>(valid + is_digit + is_letter);
    }
    return valid == kIdChars;
}

bool is_plain_word(Bytes text) {
    return std::all_of(text.begin(), text.end(), [](char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' || c == ':' ||
               c == '-' || c == '_' || c == '%';
    });
}

bool is_visible_ascii(Bytes text) {
    return std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c <= '~'; });
}

Result<std::size_t> packet_length(Bytes received) {
    if (received.substr(0, kSignature.size()) != kSignature.substr(0, received.size())) return kForeign;
    if (received.size() < 8) return std::size_t{0};
    PacketReader in{received.substr(4)};
    const std::size_t length = in.number<std::uint32_t>();
    if (length >= kHeaderBytes) return length;
    if (length < kMinCompactBytes) return kBadLength;
    if (in.left() < 2) return std::size_t{0};
    if (in.number<std::uint16_t>() != kCompactVersion) return kBadLength;
    return length;
}

Result<Message> parse_message(Bytes packet) {
    KEEL_TRY(const std::size_t length, packet_length(packet));
    if (length == 0 || packet.size() != length) return kBadLength;
    PacketReader in{packet.substr(8)};
    const auto version = in.number<std::uint16_t>();
    if (version != kVersion && version != kCompactVersion) return kOtherVersion;
    Message message;
    message.port = in.number<std::uint16_t>();
    message.kind = static_cast<Kind>(in.number<std::uint16_t>());
    const std::size_t entries = in.number<std::uint16_t>();
    message.current_epoch = in.number<std::uint64_t>();
    message.epoch = in.number<std::uint64_t>();
    message.offset = in.number<std::uint64_t>();
    message.sender = in.text(kIdChars);
    if (version == kCompactVersion) {
        KEEL_TRY(read_ranges(in, length, message.slots));
    } else {
        message.slots.read(in.take(SlotSet::kBytes).data());
    }
    message.primary = in.text(kIdChars);
    message.ip = in.text(kIpChars);
    const std::size_t extensions = in.number<std::uint16_t>();
    read_reserved(in, message);
    message.other_port = in.number<std::uint16_t>();
    message.bus_port = in.number<std::uint16_t>();
    message.flags = in.number<std::uint16_t>();
    message.is_down = in.number<std::uint8_t>() != 0;
    const auto mflags = in.number<std::uint8_t>();
    in.take(2);
    message.is_paused = (mflags & kPaused) != 0;
    message.forces_vote = (mflags & kForcesVote) != 0;
    message.reads_extensions = (mflags & kReadsExtensions) != 0;
    message.sends_extensions = message.reads_extensions && extensions > 0;
    if (!is_node_id(message.sender) || !is_optional_id(message.primary)) return kBadId;
    if (!is_plain_word(message.ip)) return kBadText;
    KEEL_TRY(read_rest(in, entries, extensions, message));
    return message;
}

std::string write_message(const Message& message, Encoding encoding) {
    const std::string ranges = encoding == Encoding::compact ? write_ranges(message.slots) : "";
    std::size_t count = 0;
    const std::string extensions = message.sends_extensions ? write_extensions(message.extensions, count) : "";
    PacketWriter out;
    out.reserve((ranges.empty() ? kHeaderBytes : kMinCompactBytes + ranges.size()) +
                message.gossip.size() * kGossipBytes + extensions.size());
    out.bytes(kSignature);
    out.number(std::uint32_t{0});  // set by take()
    out.number(ranges.empty() ? kVersion : kCompactVersion);
    out.number(message.port);
    out.number(static_cast<std::uint16_t>(message.kind));
    out.number(static_cast<std::uint16_t>(message.gossip.size()));
    out.number(message.current_epoch);
    out.number(message.epoch);
    out.number(message.offset);
    out.text(message.sender, kIdChars);
    if (ranges.empty())
        out.slots(message.slots);
    else
        out.bytes(ranges);
    out.text(message.primary, kIdChars);
    out.text(message.ip, kIpChars);
    out.number(static_cast<std::uint16_t>(count));
    write_reserved(out, message);
    out.number(message.other_port);
    out.number(message.bus_port);
    out.number(message.flags);
    out.number(static_cast<std::uint8_t>(message.is_down ? 1 : 0));
    unsigned mflags = kReadsExtensions;
    if (message.is_paused) mflags |= kPaused;
    if (message.forces_vote) mflags |= kForcesVote;
    out.number(static_cast<std::uint8_t>(mflags));
    out.number(std::uint16_t{0});
    write_rest(out, message, extensions);
    return out.take();
}

}  // namespace keel::cluster
