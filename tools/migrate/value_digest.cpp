// SPDX-License-Identifier: BSD-3-Clause
#include "tools/migrate/value_digest.h"

#include <xxhash.h>

#include <algorithm>
#include <array>

namespace keel::migrate {

namespace {

enum class Shape {
    exact,    // the whole reply
    members,  // elements in any order
    pairs,    // pairs of elements in any order
    scored,   // pairs whose second element is a number, which servers format differently
    fields,   // a map, of which only kComparedFields count
    maps,     // a list of such maps
    json,     // a document whose members can be in any order
    pending,  // a list of pending entries, of which only the ID and the consumer count
};

struct Read {
    Bytes type;
    Bytes command;  // @ is the key
    Shape shape;
};

constexpr Read kReads[] = {
    {"string", "GET @", Shape::exact},
    {"list", "LRANGE @ 0 -1", Shape::exact},
    {"set", "SMEMBERS @", Shape::members},
    {"hash", "HGETALL @", Shape::pairs},
    {"zset", "ZRANGE @ 0 -1 WITHSCORES", Shape::scored},
    {"array", "ARSCAN @ 0 18446744073709551614", Shape::exact},
    {"array", "ARNEXT @", Shape::exact},
    {"stream", "XINFO STREAM @ FULL COUNT 0", Shape::fields},
    {"ReJSON-RL", "JSON.GET @", Shape::json},
    {"TSDB-TYPE", "TS.RANGE @ - +", Shape::exact},
    {"TSDB-TYPE", "TS.INFO @", Shape::fields},
    {"vectorset", "VCARD @", Shape::exact},
    {"vectorset", "VDIM @", Shape::exact},
};

constexpr std::array<Bytes, 6> kCompleteTypes = {"string", "list", "set", "hash", "zset", "array"};

// The other fields of XINFO and TS.INFO depend on the encoding, or differ between a primary and its replica.
constexpr std::pair<Bytes, Shape> kComparedFields[] = {
    {"last-generated-id", Shape::exact}, {"entries", Shape::exact},   {"groups", Shape::maps},
    {"last-delivered-id", Shape::exact}, {"name", Shape::exact},      {"pending", Shape::pending},
    {"retentionTime", Shape::exact},     {"sourceKey", Shape::exact}, {"labels", Shape::members},
};

std::uint64_t combine(std::uint64_t before, std::uint64_t next) {
    return XXH3_64bits_withSeed(&next, sizeof next, before);
}

// The length of the string, number or literal at the start of `text`.
std::size_t json_scalar_length(Bytes text) {
    if (text.front() != '"') return std::min(text.find_first_of(",:]}", 1), text.size());
    std::size_t at = 1;
    while (at < text.size() && text[at] != '"') at += text[at] == '\\' ? 2U : 1U;
    return std::min(at + 1, text.size());
}

// Servers order the members of objects and format numbers differently. Each value is hashed with its path, so the sum
// depends on everything else.
std::uint64_t hash_json(Bytes document) {
    struct Container {
        std::uint64_t path;
        std::uint64_t elements = 0;
        bool is_array;
    };
    std::vector<Container> open;
    std::uint64_t path = 0;
    std::uint64_t sum = 0;
    while (!document.empty()) {
        const char first = document.front();
        const Bytes token = document.substr(0, Bytes{"{}[],:"}.contains(first) ? 1 : json_scalar_length(document));
        document.remove_prefix(token.size());
        if (first == '{' || first == '[') {
            sum += hash_text(token, path);
            open.push_back({.path = path, .is_array = first == '['});
        } else if ((first == '}' || first == ']') && !open.empty()) {
            open.pop_back();
        } else if (document.starts_with(':') && !open.empty()) {
            path = hash_text(token, open.back().path);
        } else if (first != ',' && first != ':') {
            // A double would round a long integer.
            constexpr std::size_t kMaxExactDigits = 15;
            const bool is_long_integer = token.size() > kMaxExactDigits && parse_integer(token).has_value();
            const std::optional<double> number = is_long_integer ? std::nullopt : parse_double(token);
            sum += number ? hash_text(double_text(*number), path) : hash_text(token, path);
        }
        if ((first == '[' || first == ',') && !open.empty() && open.back().is_array)
            path = combine(open.back().path, open.back().elements++);
    }
    return sum;
}

class DigestReader {
  public:
    explicit DigestReader(Node& node) : node_(node) {}

    Result<std::uint64_t> read(Shape shape) {
        KEEL_TRY(const std::optional<std::size_t> length, node_.receive_array_header());
        if (!length) return read_scalar(shape);
        switch (shape) {
            case Shape::members: return read_unordered(*length, 1);
            case Shape::pairs: return read_unordered(*length, 2);
            case Shape::scored: return read_scored(*length);
            case Shape::fields: return read_fields(*length);
            case Shape::maps: return read_sequence(*length, Shape::fields);
            case Shape::pending: return read_pending(*length);
            case Shape::json:
            case Shape::exact: break;
        }
        return read_sequence(*length, Shape::exact);
    }

    [[nodiscard]] const std::string& error() const { return error_; }

  private:
    Result<std::uint64_t> read_scalar(Shape shape) {
        KEEL_TRY(const ReplyValue reply, node_.receive());
        if (is_temporary_reply(reply) || (reply.is_error() && reply.text.starts_with("NOPERM")))
            return node_.refusal("to read a value", reply);
        if (reply.is_error() && error_.empty()) error_ = reply.text;
        if (shape == Shape::json) return hash_json(reply.text);
        const std::optional<double> number = shape == Shape::scored ? parse_double(reply.text) : std::nullopt;
        if (number) return hash_text(double_text(*number == 0 ? 0 : *number), 0);  // keel stores -0 as 0
        return hash_text(reply.text, static_cast<std::uint64_t>(reply.integer));
    }

    Result<std::uint64_t> read_sequence(std::size_t length, Shape element_shape) {
        std::uint64_t hash = length;
        for (std::size_t i = 0; i < length; ++i) {
            KEEL_TRY(const std::uint64_t element, read(element_shape));
            hash = combine(hash, element);
        }
        return hash;
    }

    Result<std::uint64_t> read_unordered(std::size_t length, std::size_t group_length) {
        std::uint64_t sum = length;
        for (std::size_t i = 0; i < length; i += group_length) {
            KEEL_TRY(const std::uint64_t group, read_sequence(std::min(group_length, length - i), Shape::exact));
            sum += group;
        }
        return sum;
    }

    Result<std::uint64_t> read_scored(std::size_t length) {
        std::uint64_t hash = length;
        for (std::size_t i = 0; i < length; ++i) {
            KEEL_TRY(const std::uint64_t element, read_scalar(i % 2 == 1 ? Shape::scored : Shape::exact));
            hash = combine(hash, element);
        }
        return hash;
    }

    Result<std::uint64_t> read_fields(std::size_t length) {
        std::uint64_t sum = 0;
        for (std::size_t i = 0; i < length / 2; ++i) {
            KEEL_TRY(const ReplyValue name, node_.receive());
            const auto* const field = std::ranges::find(kComparedFields, name.text, &std::pair<Bytes, Shape>::first);
            const bool is_compared = field != std::end(kComparedFields);
            KEEL_TRY(const std::uint64_t value, read(is_compared ? field->second : Shape::exact));
            if (is_compared) sum += hash_text(name.text, value);
        }
        KEEL_TRY(const std::uint64_t unpaired, read_sequence(length % 2, Shape::exact));
        return sum + unpaired;
    }

    Result<std::uint64_t> read_pending(std::size_t length) {
        std::uint64_t hash = length;
        for (std::size_t i = 0; i < length; ++i) {
            KEEL_TRY(const ReplyValue entry, node_.receive());
            if (entry.elements.size() >= 2)
                hash = hash_text(entry.elements[1].text, hash_text(entry.elements[0].text, hash));
        }
        return hash;
    }

    Node& node_;
    std::string error_;
};

}  // namespace

std::uint64_t hash_text(Bytes text, std::uint64_t seed) { return XXH3_64bits_withSeed(text.data(), text.size(), seed); }

bool has_complete_digest(Bytes type) { return std::ranges::contains(kCompleteTypes, type); }

void request_digest(Node& node, Bytes key, Bytes type) {
    for (const Read& read : kReads) {
        if (read.type != type) continue;
        std::vector<Bytes> arguments = client::split(read.command, " ");
        std::ranges::replace(arguments, Bytes{"@"}, key);
        node.queue(arguments);
    }
}

Result<ValueDigest> receive_digest(Node& node, Bytes type) {
    DigestReader reader{node};
    std::uint64_t hash = 0;
    for (const Read& read : kReads) {
        if (read.type != type) continue;
        KEEL_TRY(const std::uint64_t part, reader.read(read.shape));
        hash = hash_text(read.command, hash ^ part);
    }
    return ValueDigest{hash, reader.error()};
}

}  // namespace keel::migrate
