// SPDX-License-Identifier: BSD-3-Clause
//
// A profile lists the settings of one node that its peers compare with their own. It describes itself, so servers and
// keel-cluster compare profiles without knowing any setting.
//
//     appendonly,p,yes,1;consistency-user,p,#3f9a01c2d4e5b678,2,orders,strong,2
//     name,kind,value,rank[,member,value,rank ...];...
//
// A setting with members, such as one for each user, has their digest as its value.
//
// Invariants:
//   1. All texts consist of letters, digits and "_-.:/#%", so they are safe in logs, INFO and simple strings.
//   2. A setting that only one of two profiles has is unknown, not different. A missing member is different.
//   3. Members that would make the text too long are omitted. Their digest is still compared.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::profile {

inline constexpr std::size_t kMaxTextBytes = 12'000;

enum class Kind : char {
    essential = 'e',   // defines the meaning of keys: a node that lacks the value would corrupt them
    protective = 'p',  // a lower rank protects the data less
    allowed = 'a',     // the operator accepts any difference
};

struct Value {
    std::string text = "none";
    std::uint64_t rank = 0;
};

using Members = std::map<std::string, Value>;

struct Setting {
    Kind kind = Kind::protective;
    Value value{};
    Members members{};
};

using Profile = std::map<std::string, Setting>;

// Percent-encodes arbitrary bytes (invariant 1).
[[nodiscard]] std::string escape(Bytes bytes);
// Never 0.
[[nodiscard]] std::uint64_t digest(Bytes text);
[[nodiscard]] Setting yes_or_no(bool is_on);
[[nodiscard]] Setting count_of(std::uint64_t count);
[[nodiscard]] Setting with_members(Kind kind, Members members);

[[nodiscard]] std::string encode(const Profile& profile);
// Returns nothing if the text is empty, too long or invalid.
[[nodiscard]] std::optional<Profile> parse(Bytes text);

// For data that moves from one node to another.
struct Difference {
    std::string setting;
    std::string member;  // empty if the setting differs as a whole
    Value from;
    Value to;
    bool is_essential = false;

    [[nodiscard]] bool lowers_protection() const { return to.rank < from.rank; }
    // A node may add an essential value, but not drop or change one.
    [[nodiscard]] bool prevents_promotion() const { return is_essential && from.text != Value{}.text; }
    // "`appendonly` is yes on the source and no on the target"
    [[nodiscard]] std::string describe(Bytes from_node, Bytes to_node) const;
};

[[nodiscard]] std::vector<Difference> compare(const Profile& from, const Profile& to);

}  // namespace keel::profile
