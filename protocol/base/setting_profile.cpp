// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/setting_profile.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "protocol/base/number.h"

namespace keel::profile {

namespace {

// The rest of kMaxTextBytes is for the settings themselves.
constexpr std::size_t kMaxMemberBytes = 10'000;

bool is_literal(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           Bytes{"_-.:"}.find(c) != Bytes::npos;
}

std::vector<Bytes> split_at(Bytes text, char separator) {
    std::vector<Bytes> parts;
    for (std::size_t begin = 0; begin <= text.size(); begin += parts.back().size() + 1)
        parts.push_back(text.substr(begin, text.find(separator, begin) - begin));
    return parts;
}

std::string encode_members(const Members& members) {
    std::string out;
    for (const auto& [name, value] : members) out += fmt::format(",{},{},{}", name, value.text, value.rank);
    return out;
}

bool parse_setting(Bytes text, Profile& profile) {
    const std::vector<Bytes> fields = split_at(text, ',');
    if (fields.size() < 4 || fields.size() % 3 != 1 || fields[1].size() != 1) return false;
    Setting setting{.kind = static_cast<Kind>(fields[1][0])};  // a kind of a later release counts as protective
    for (std::size_t i = 1; i < fields.size(); i += 3) {
        const auto rank = parse_unsigned(fields[i + 2]);
        if (!rank) return false;
        Value& value = i == 1 ? setting.value : setting.members[std::string{fields[i]}];
        value = {std::string{fields[i + 1]}, *rank};
    }
    return profile.emplace(fields[0], std::move(setting)).second;
}

bool lists_members(const Setting& setting) { return !setting.members.empty() || setting.value.text == Value{}.text; }

}  // namespace

std::string escape(Bytes bytes) {
    std::string out;
    for (const char c : bytes)
        out += is_literal(c) ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
    return out;
}

// FNV-1a. All releases must compute the same value.
std::uint64_t digest(Bytes text) {
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
    return std::max<std::uint64_t>(hash, 1);
}

Setting yes_or_no(bool is_on) { return {.value = {is_on ? "yes" : "no", is_on ? 1U : 0U}}; }

Setting count_of(std::uint64_t count) { return {.value = {std::to_string(count), count}}; }

Setting with_members(Kind kind, Members members) {
    Setting setting{.kind = kind, .members = std::move(members)};
    if (!setting.members.empty()) setting.value.text = fmt::format("#{:x}", digest(encode_members(setting.members)));
    for (const auto& [name, value] : setting.members) setting.value.rank += value.rank;
    return setting;
}

std::string encode(const Profile& profile) {
    std::string out;
    for (const auto& [name, setting] : profile) {
        out += fmt::format("{}{},{},{},{}", out.empty() ? "" : ";", name, static_cast<char>(setting.kind),
                           setting.value.text, setting.value.rank);
        const std::string members = encode_members(setting.members);
        if (out.size() + members.size() <= kMaxMemberBytes) out += members;
    }
    return out;
}

std::optional<Profile> parse(Bytes text) {
    const auto is_valid = [](char c) { return is_literal(c) || Bytes{"/#%,;"}.find(c) != Bytes::npos; };
    if (text.size() > kMaxTextBytes || !std::ranges::all_of(text, is_valid)) return std::nullopt;
    Profile profile;
    for (const Bytes setting : split_at(text, ';')) {
        if (!parse_setting(setting, profile)) return std::nullopt;
    }
    return profile;
}

std::string Difference::describe(Bytes from_node, Bytes to_node) const {
    return fmt::format("`{}{}{:.100}` is {:.200} on {} and {:.200} on {}", setting, member.empty() ? "" : " ", member,
                       from.text, from_node, to.text, to_node);
}

std::vector<Difference> compare(const Profile& from, const Profile& to) {
    std::vector<Difference> differences;
    for (const auto& [name, first] : from) {
        const auto found = to.find(name);
        if (found == to.end()) continue;
        const Setting& second = found->second;
        if (first.value.text == second.value.text || first.kind == Kind::allowed || second.kind == Kind::allowed)
            continue;
        const bool is_essential = first.kind == Kind::essential || second.kind == Kind::essential;
        if (!lists_members(first) || !lists_members(second)) {
            differences.push_back({name, "", first.value, second.value, is_essential});
            continue;
        }
        std::map<std::string, std::pair<Value, Value>> pairs;
        for (const auto& [member, value] : first.members) pairs[member].first = value;
        for (const auto& [member, value] : second.members) pairs[member].second = value;
        for (const auto& [member, values] : pairs) {
            if (values.first.text != values.second.text)
                differences.push_back({name, member, values.first, values.second, is_essential});
        }
    }
    return differences;
}

}  // namespace keel::profile
