// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/secrets.h"

#include <algorithm>

#include "conf/parameters.h"
#include "conf/redaction.h"

namespace keel {

namespace {

constexpr Bytes kRedacted = "(redacted)";

void hide_from(std::vector<Bytes>& words, std::size_t first) {
    for (std::size_t i = first; i < words.size(); ++i) words[i] = kRedacted;
}

// A secret with blanks and without quotes continues in the arguments that seem to be the next setting.
void hide_settings(std::vector<Bytes>& words) {
    bool follows_secret = false;
    for (std::size_t i = 2; i < words.size(); i += 2) {
        const Parameter* const parameter = find_parameter(words[i]);
        if (parameter == nullptr && follows_secret) return hide_from(words, i);
        if (i + 1 == words.size()) return;
        const bool has_token =
            equal_nocase(words[i], "otlp-endpoint") && words[i + 1].find_first_of("@?") != Bytes::npos;
        follows_secret = has_token || (parameter != nullptr ? parameter->is_secret() : suggests_secret(words[i]));
        if (follows_secret || is_url_with_secret(words[i + 1])) words[i + 1] = kRedacted;
    }
}

// HELLO 3 AUTH name password: whatever follows the keyword, be it right or not.
void hide_login(std::vector<Bytes>& words) {
    const auto auth = std::find_if(words.begin(), words.end(), [](Bytes word) { return equal_nocase(word, "auth"); });
    const auto behind = static_cast<std::size_t>(auth - words.begin()) + 1;
    for (std::size_t i = behind; i < words.size() && i < behind + 2; ++i) words[i] = kRedacted;
}

// MIGRATE ... AUTH password, or AUTH2 user password; not the keys behind KEYS.
void hide_migration_login(std::vector<Bytes>& words) {
    for (std::size_t i = 6; i < words.size() && !equal_nocase(words[i], "keys"); ++i) {
        const std::size_t hidden = equal_nocase(words[i], "auth") ? 1U : equal_nocase(words[i], "auth2") ? 2U : 0U;
        for (std::size_t end = i + hidden; i < end && i + 1 < words.size();) words[++i] = kRedacted;
    }
}

// SENTINEL SET primary auth-pass password, SENTINEL CONFIG SET sentinel-pass password
void hide_behind(std::vector<Bytes>& words, Bytes option) {
    // Backwards, so that a value that equals the option's name hides nothing from the search.
    for (std::size_t i = words.size(); i > 4; --i) {
        if (equal_nocase(words[i - 2], option)) words[i - 1] = kRedacted;
    }
}

}  // namespace

std::vector<Bytes> without_secrets(const Call& call) {
    std::vector<Bytes> words{call.words.begin(), call.words.end()};
    const Bytes name = call.command->name();
    if (name == "config|set") hide_settings(words);
    if (name == "auth") hide_from(words, 1);
    if (name == "hello") hide_login(words);
    if (name == "sentinel|set") hide_behind(words, "auth-pass");
    if (name == "sentinel|config") hide_behind(words, "sentinel-pass");
    if (name == "migrate") hide_migration_login(words);
    if (name == "cluster|fanout") hide_from(words, 3);  // each node logs the command itself
    if (name == "acl|setuser" || name == "acl|getuser" || name == "acl|deluser") hide_from(words, 2);
    return words;
}

}  // namespace keel
