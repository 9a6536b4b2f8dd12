// SPDX-License-Identifier: BSD-3-Clause
//
// The settings that keel-backup shares with AWS's tools: the AWS_* variables, the selected profile of ~/.aws/config and
// ~/.aws/credentials, and the URLs in them.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "protocol/base/result.h"

namespace keel::backup::s3 {

// Returns the value of an environment variable, or "".
using Environment = std::function<std::string(const char* name)>;

struct Profile {
    std::string name;
    std::map<std::string, std::string> values;  // names in lower case
    std::string keys_file;                      // the file that has aws_access_key_id

    [[nodiscard]] std::string get(const char* setting) const {
        const auto found = values.find(setting);
        return found == values.end() ? "" : found->second;
    }
};

// Adds the section `profile.name` of a file, which may be a pipe. False: the file has no such section.
[[nodiscard]] Result<bool> read_profile(const std::string& path, Profile& profile);
// The profile that AWS_PROFILE selects: of `only_file`, or else of the shared files.
[[nodiscard]] Result<Profile> load_profile(const std::string& only_file, const Environment& environment);

struct Url {
    std::string scheme;  // http or https
    std::string host;    // with the port, if one is given
    std::string path;    // empty, or begins with a slash; includes a query

    [[nodiscard]] std::string text() const { return scheme + "://" + host + path; }
};

// None: another scheme, a user name, or an invalid character.
[[nodiscard]] std::optional<Url> parse_url(Bytes text);
// "s3.eu-west-1.amazonaws.com"
[[nodiscard]] std::string aws_host(Bytes service, const std::string& region);

[[nodiscard]] std::string first_nonempty(std::initializer_list<std::string> values);
// False for an empty text.
[[nodiscard]] bool is_alphanumeric_or(Bytes others, Bytes text);
[[nodiscard]] bool has_control_character(Bytes text);

}  // namespace keel::backup::s3
