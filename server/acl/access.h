// SPDX-License-Identifier: BSD-3-Clause
//
// Access rules and the server as a whole: where users come from at the start, what becomes of sessions when rules
// change, and how a refusal is told.
#pragma once

#include "conf/settings_view.h"
#include "protocol/base/clock.h"
#include "server/acl/access_log.h"
#include "server/acl/users.h"

namespace keel {
struct Call;
class Session;
class Sessions;
struct Stats;
}  // namespace keel

namespace keel::acl {

// The ACL state and what it acts on. All references are borrowed.
struct Access {
    Users& users;
    std::vector<UserLine>& configured;  // the `user` lines of the configuration
    AccessLog& access_log;
    Sessions& clients;
    const SettingsView& settings;
    Stats& stats;
    const Clock& clock;
};

// A session begins: it is the default user, and in if that one lets everyone in.
void greet(const Users& users, Session& session);

// Its certificate names it (tls-auth-clients-user): the first of `names` that is a user makes it that user, without a
// password; if none is, or it is switched off, it stays who it is, and the refusal is counted and logged.
// Returns whether it has become a user.
bool welcome(const Access& access, Session& session, const std::vector<std::string>& names);

// The users of the configuration's lines, or of the aclfile. The error is ready for the log.
Status load_users(const Access& access);
// Reads the aclfile. The error is ready to be replied.
Status load_file(const Access& access);
Status save_file(const Access& access);
// A line in the log if requirepass is set, but the default user's rules say something else.
void warn_of_idle_password(const Access& access);
// CONFIG REWRITE: a line for each user, but for those that an included file or requirepass still describes. None if there
// is an ACL file.
[[nodiscard]] std::vector<std::string> user_lines(const Access& access);

// To be called after users changed: ends sessions whose user is gone, or who listen to what they no longer may; the one
// that runs the command gets its answer first. Lets everyone in if the default user does so now.
void apply_to_sessions(const Access& access, const Session& caller);

// Counts a denial and adds it to ACL LOG. `object` is the command, key, channel or database.
void log_denial(const Access& access, const Session& session, Denied reason, Bytes object, Where where);
// The same for a refused request; the error tells the client.
Error refused(const Access& access, Session& session, const Call& call, const Refusal& refusal, Where where);
// The same for a name and password that do not let anyone in. `command` as the client spelled it.
Error refused_login(const Access& access, const Session& session, Bytes command, Bytes user);

// "User bob has no permissions to ...", of a refusal that names a command, key or channel.
[[nodiscard]] std::string reason_text(const User& user, const Request& request, const Refusal& refusal);

}  // namespace keel::acl
