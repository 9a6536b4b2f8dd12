// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/aws_settings.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>

#include "tools/backup/store/posix_file.h"

namespace keel::backup::s3 {
namespace {

// A configuration file has [profile NAME], and a credentials file [NAME].
Bytes section_name(Bytes line) {
    const Bytes name = posix::trim_blanks(line.substr(1, line.find(']') - 1));
    return name.starts_with("profile ") ? posix::trim_blanks(name.substr(name.find(' '))) : name;
}

// Empty if there is none.
std::string find_shared_file(const Environment& environment, const char* variable, const char* name) {
    const std::string home = environment("HOME");
    std::string path = first_nonempty({environment(variable), home.empty() ? "" : home + "/.aws/" + name});
    if (::access(path.c_str(), F_OK) != 0) path.clear();
    return path;
}

}  // namespace

Result<bool> read_profile(const std::string& path, Profile& profile) {
    KEEL_TRY(const auto lines, posix::read_indented_lines(path));
    bool is_selected = profile.name == "default";
    bool is_found = false;
    // A setting without a value, such as "dynamodb =", begins a block of further indented ones for that service.
    std::size_t block_indent = Bytes::npos;
    for (const Bytes indented : lines) {
        const Bytes line = posix::trim_blanks(indented);
        if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
        const std::size_t indent = indented.find_first_not_of(" \t");
        if (indent > block_indent && !line.starts_with('[')) continue;
        block_indent = line.find('=') == line.size() - 1 ? indent : Bytes::npos;
        if (line.starts_with('[')) is_selected = section_name(line) == profile.name;
        is_found = is_found || is_selected;
        const std::size_t equals = line.find('=');
        if (!is_selected || equals == Bytes::npos) continue;
        const std::string name = lower(posix::trim_blanks(line.substr(0, equals)));
        profile.values[name] = posix::trim_blanks(line.substr(equals + 1));
        if (name == "aws_access_key_id") profile.keys_file = path;
    }
    return is_found;
}

Result<Profile> load_profile(const std::string& only_file, const Environment& environment) {
    Profile profile;
    profile.name = first_nonempty({environment("AWS_PROFILE"), "default"});
    std::vector<std::string> paths{only_file};
    if (only_file.empty()) {
        paths = {find_shared_file(environment, "AWS_CONFIG_FILE", "config"),
                 find_shared_file(environment, "AWS_SHARED_CREDENTIALS_FILE", "credentials")};
    }
    bool is_found = profile.name == "default";
    for (const std::string& path : paths) {
        if (path.empty()) continue;
        KEEL_TRY(const bool has_section, read_profile(path, profile));
        is_found = is_found || has_section;
    }
    if (is_found) return profile;
    return Error{fmt::format("the profile {} of AWS_PROFILE is not in {}", profile.name,
                             first_nonempty({only_file, "the shared config and credentials files"}))};
}

std::optional<Url> parse_url(Bytes text) {
    const std::size_t separator = text.find("://");
    if (separator == Bytes::npos) return std::nullopt;
    const Bytes rest = text.substr(separator + 3);
    const Bytes host = rest.substr(0, rest.find('/'));
    Url url{lower(text.substr(0, separator)), std::string{host}, std::string{rest.substr(host.size())}};
    if ((url.scheme != "http" && url.scheme != "https") || !is_alphanumeric_or(".-_:[]", host)) return std::nullopt;
    if (has_control_character(url.path) || url.path.find(' ') != std::string::npos) return std::nullopt;
    return url;
}

std::string aws_host(Bytes service, const std::string& region) {
    return fmt::format("{}.{}.amazonaws.com{}", service, region, region.starts_with("cn-") ? ".cn" : "");
}

std::string first_nonempty(std::initializer_list<std::string> values) {
    for (const std::string& value : values) {
        if (!value.empty()) return value;
    }
    return {};
}

bool is_alphanumeric_or(Bytes others, Bytes text) {
    return !text.empty() && std::all_of(text.begin(), text.end(), [others](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 || others.find(c) != Bytes::npos;
    });
}

bool has_control_character(Bytes text) {
    return std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < ' '; });
}

}  // namespace keel::backup::s3
