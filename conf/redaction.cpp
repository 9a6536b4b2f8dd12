// SPDX-License-Identifier: BSD-3-Clause
#include "conf/redaction.h"

#include <algorithm>
#include <optional>
#include <span>
#include <sstream>

#include "conf/near_name.h"
#include "conf/parameters.h"
#include "protocol/base/words.h"

namespace keel {
namespace {

using LineArguments = std::span<const std::string>;

bool is_letter_of_name(char c) { return to_lower(c) >= 'a' && to_lower(c) <= 'z'; }

// The name in arguments such as --name, "name and name=value.
Bytes name_within(Bytes argument) {
    const auto begin = std::ranges::find_if(argument, is_letter_of_name);
    const auto is_in_name = [](char c) { return is_letter_of_name(c) || c == '-' || c == '_'; };
    return {begin, std::find_if_not(begin, argument.end(), is_in_name)};
}

// The name in lower case, or the known one that it misspells.
std::string intended_name(Bytes argument) {
    const Bytes name = name_within(argument);
    const Bytes near = find_parameter(name) == nullptr ? near_name(name) : Bytes{};
    return lower(near.empty() ? name : near);
}

// Misspellings count only at the start of a line: finding them is too slow for each rule of each user.
bool is_directive_at(LineArguments arguments, std::size_t index, Bytes directive) {
    return index < 2 ? intended_name(arguments[index]) == directive
                     : equal_nocase(name_within(arguments[index]), directive);
}

bool names_secret(Bytes name) {
    if (const Parameter* const parameter = find_parameter(name)) return parameter->is_secret();
    return equal_nocase(name, "auth-pass") || equal_nocase(name, "sentinel-pass");
}

// In a position that must have a name.
bool may_name_secret(Bytes argument) {
    const std::string name = intended_name(argument);
    return find_parameter(name) != nullptr ? names_secret(name) : suggests_secret(name);
}

// Where a value begins that no blank separates from its name. The size of the argument if there is none.
std::size_t start_of_attached_value(Bytes argument, bool is_last) {
    const Bytes name = name_within(argument);
    const auto start = static_cast<std::size_t>(name.data() - argument.data());
    for (std::size_t size = 1; is_last && size < name.size(); ++size) {
        if (names_secret(name.substr(0, size))) return start + size;
    }
    return start + name.size();
}

struct SecretStart {
    std::size_t argument;
    std::size_t offset;
};

// From this position on, the whole line is secret.
std::optional<SecretStart> find_secret_tail(LineArguments arguments) {
    const std::string directive = intended_name(arguments[0]);
    const bool has_second_name = find_parameter(directive) == nullptr && directive != "user" && directive != "include";
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string& argument = arguments[i];
        if (is_directive_at(arguments, i, "rename-command")) {
            const std::size_t new_name = i + (i == 1 ? 3 : 2);  // Sentinel's has the name of a primary too
            if (new_name < arguments.size()) return SecretStart{new_name, 0};
        }
        const bool is_name = directive == "loadmodule" ? i > 1 : i == 0 || (i == 1 && has_second_name);
        if (is_name ? may_name_secret(argument) : names_secret(name_within(argument)))
            return SecretStart{i, start_of_attached_value(argument, i + 1 == arguments.size())};
    }
    return std::nullopt;
}

bool looks_like_acl_rule(Bytes argument) {
    constexpr Bytes kPrefixes[] = {"+", "-", "~", "%", "&", "(", "all", "reset", "db="};
    return argument == "on" || argument == "off" ||
           std::ranges::any_of(kPrefixes, [argument](Bytes prefix) { return argument.starts_with(prefix); });
}

// An unquoted password with blanks continues in the next arguments.
void mark_user_passwords(LineArguments arguments, bool is_balanced, std::vector<bool>& is_secret) {
    bool is_user = false;
    bool follows_password = false;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string& argument = arguments[i];
        is_user = is_user || is_directive_at(arguments, i, "user") || argument.starts_with('>');
        if (!is_user) continue;
        const bool continues = follows_password && (!is_balanced || !looks_like_acl_rule(argument));
        const Bytes unquoted = Bytes{argument}.substr(argument.starts_with('"') || argument.starts_with('\'') ? 1 : 0);
        if (continues || has_password_rule(unquoted)) is_secret[i] = follows_password = true;
    }
}

std::vector<std::string> split_at_blanks(Bytes line) {
    std::vector<std::string> arguments;
    std::istringstream text{std::string{line}};
    for (std::string argument; text >> argument;) arguments.push_back(argument);
    return arguments;
}

}  // namespace

bool has_password_rule(Bytes rule) {
    for (std::size_t at = rule.find_first_of("><#!"); at != Bytes::npos; at = rule.find_first_of("><#!", at + 1)) {
        if (at == 0 || static_cast<unsigned char>(rule[at - 1]) <= ' ' || rule[at - 1] == '(') return true;
    }
    return false;
}

bool suggests_secret(Bytes name) {
    constexpr Bytes kParts[] = {"pas", "pwd", "auth", "secret", "token", "header", "sentinel-"};
    const std::string lower_name = lower(name);
    return std::ranges::any_of(kParts, [&](Bytes part) { return lower_name.find(part) != std::string::npos; });
}

bool is_url_with_secret(Bytes argument) {
    return argument.find("://") != Bytes::npos && argument.find_first_of("@?") != Bytes::npos;
}

RedactedLine::RedactedLine(Bytes line) : text_(line) {
    std::vector<std::string> arguments;
    const bool is_balanced = split_words(line, arguments);
    if (!is_balanced) arguments = split_at_blanks(line);
    if (arguments.empty()) return;
    std::vector<bool> is_secret(arguments.size());
    mark_user_passwords(arguments, is_balanced, is_secret);

    const SecretStart tail = find_secret_tail(arguments).value_or(SecretStart{arguments.size(), 0});
    std::vector<std::string> shown;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const Bytes argument = arguments[i];
        std::size_t kept = i == tail.argument ? tail.offset : argument.size();
        if (i > tail.argument || is_secret[i] || is_url_with_secret(argument)) kept = 0;
        if (kept != 0 || argument.empty())
            shown.push_back(is_balanced ? file_word(argument.substr(0, kept)) : std::string{argument.substr(0, kept)});
        if (kept == argument.size()) continue;
        secrets_.emplace_back(argument.substr(kept));
        if (shown.empty() || shown.back() != kRedactedText) shown.emplace_back(kRedactedText);
    }
    if (!secrets_.empty()) text_ = joined(shown, " ");
}

std::string RedactedLine::redact_error(Bytes error) const {
    std::string text{error};
    for (const std::string& secret : secrets_) {
        for (std::size_t at = text.find(secret); at != std::string::npos; at = text.find(secret, at + 1)) {
            const std::size_t end = at + secret.size();
            const bool is_quoted = text.find('\'') < at && text.find('\'', end) != std::string::npos;
            const auto is_boundary = [](char c) { return c == '\'' || c == ' '; };
            if (!is_quoted || !is_boundary(text[at - 1]) || !is_boundary(text[end])) continue;
            text.replace(at, secret.size(), kRedactedText);
        }
    }
    return text;
}

}  // namespace keel
