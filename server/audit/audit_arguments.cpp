// SPDX-License-Identifier: BSD-3-Clause
#include "server/audit/audit_arguments.h"

#include <algorithm>
#include <span>

#include "conf/parameters.h"
#include "conf/redaction.h"
#include "server/session/secrets.h"

namespace keel {

namespace {

void redact_all_after(std::span<Bytes> arguments, std::size_t shown) {
    std::ranges::fill(arguments.subspan(std::min(shown, arguments.size())), kRedactedText);
}

// An unknown name may be a mistyped requirepass, or a password after a missing argument.
void redact_unknown_settings(std::span<Bytes> arguments) {
    for (std::size_t i = 0; i < arguments.size(); i += 2) {
        if (find_parameter(arguments[i]) == nullptr) return redact_all_after(arguments, i);
    }
}

}  // namespace

std::vector<Bytes> audit_arguments(const Call& call, bool was_accepted) {
    const Bytes name = call.command->name();
    const bool names_users = name == "acl|setuser" || name == "acl|getuser" || name == "acl|deluser";
    std::vector<Bytes> arguments =
        names_users ? std::vector<Bytes>{call.words.begin(), call.words.end()} : without_secrets(call);
    arguments.erase(arguments.begin(), arguments.begin() + (call.command->parent() != nullptr ? 2 : 1));

    if (names_users) std::ranges::replace_if(arguments, has_password_rule, kRedactedText);
    if (name == "config|set") redact_unknown_settings(arguments);
    if (name == "store|done") redact_all_after(arguments, 2);  // the job and the kind of result
    if (name == "acl|dryrun") redact_all_after(arguments, 2);  // the user and the command
    const bool is_site_message = name == "site|apply" || (name.starts_with("sitelink|") && name != "sitelink|admit");
    if (is_site_message) redact_all_after(arguments, 0);  // binary, and may contain data
    const bool takes_passwords = name == "acl|setuser" || name == "sentinel|set" || name == "sentinel|config";
    const bool takes_any_text = name == "debug" || name.starts_with("module|");
    if (takes_any_text || (takes_passwords && !was_accepted)) redact_all_after(arguments, 1);
    return arguments;
}

}  // namespace keel
