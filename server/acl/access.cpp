// SPDX-License-Identifier: BSD-3-Clause
#include "server/acl/access.h"

#include <fmt/core.h>

#include <algorithm>

#include "conf/machine.h"
#include "conf/parameter.h"
#include "conf/settings/acl.h"
#include "datatypes/command/flusher.h"
#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "protocol/resp/errors.h"
#include "server/acl/replication_access.h"
#include "server/metrics/stats.h"
#include "server/session/call.h"
#include "server/session/client_info.h"
#include "server/session/sessions.h"

namespace keel::acl {

namespace {

constexpr ErrorText kBothWays{
    "Configuring Redis with users defined in redis.conf and at the same setting an ACL file path is invalid. This "
    "setup "
    "is very likely to lead to configuration errors and security holes, please define either an ACL file or declare "
    "users directly in your redis.conf, but not both."};
constexpr Bytes kNoPerm = "NOPERM ";  // what such errors begin with
constexpr ErrorText kNotSaved{
    "ERR There was an error trying to save the ACLs. Please check the server logs for more information"};

bool may_go_on_listening(const Session& session, const User& user) {
    if (!session.subscribed()) return true;
    for (const TopicKind kind : {TopicKind::channel, TopicKind::pattern, TopicKind::shard}) {
        for (const Subscription* subscription : session.subscriber->of(kind)) {
            if (!user.may_listen(subscription->topic->name, kind == TopicKind::pattern)) return false;
        }
    }
    return true;
}

// Until its connection is closed it is a stranger: what it sent before is not run with rights it no longer has.
void end_session(const Access& access, Session& session, bool after_reply) {
    if (session.authenticated) session.revoked_user = session.rights;
    session.rights = access.users.default_user();
    session.authenticated = false;
    access.clients.assign_share(session);
    access.clients.close(session, after_reply);
}

void warn_of_disabled(const Users& users) {
    users.each([](const User& user) {
        if (user.enabled() || user.name() == "default") return;
        log_notice(
            "The user '{}' is disabled (there is no 'on' modifier in the user description). Make sure this is not "
            "a configuration error.",
            user_data(user.name()));
    });
}

}  // namespace

void greet(const Users& users, Session& session) {
    session.rights = users.default_user();
    session.is_eventual = false;
    session.authenticated = users.open();
    session.known = session.known || session.authenticated;
}

// ---- Where users come from ----

Status load_users(const Access& access) {
    const bool by_file = !access.settings.acl.file.empty();
    if (by_file && !access.configured.empty()) return kBothWays;
    if (by_file) {
        const Status loaded = load_file(access);
        if (!loaded) {
            return Error{
                fmt::format("Aborting Redis startup because of ACL errors: {}", loaded.error().text().substr(4))};
        }
    }
    for (UserLine& line : access.configured) {
        KEEL_TRY(access.users.define(line.words));
        line.loaded = access.users.find(line.words[0])->text();
    }
    warn_of_disabled(access.users);
    warn_of_idle_password(access);
    return {};
}

Status load_file(const Access& access) {
    const std::string& path = access.settings.acl.file;
    const Result<std::string> text = RealMachine{}.read(path);
    if (!text) return Error{fmt::format("ERR Error loading ACLs, opening file '{}': {}", path, text.error().text())};
    if (const Status loaded = access.users.load(*text, path); !loaded) {
        return Error{fmt::format("ERR {}", loaded.error().text())};
    }
    return {};
}

Status save_file(const Access& access) {
    const Status saved = RealMachine{}.replace(access.settings.acl.file, access.users.text());
    if (saved) return {};
    log_warning("Saving the ACL file '{}': {}", access.settings.acl.file, saved.error().text());
    return kNotSaved;
}

void warn_of_idle_password(const Access& access) {
    const std::string& required = access.settings.acl.require_pass;
    const User& user = *access.users.default_user();
    if (required.empty() || (!user.without_password() && user.accepts(hash_password(required)))) return;
    log_warning("WARNING: 'requirepass' has no effect. The user 'default' {}, as {} says.",
                !user.without_password() ? "has another password"
                : user.enabled()         ? "needs no password, so that anyone who can connect is let in"
                                         : "needs no password, and is switched off",
                access.settings.acl.file.empty() ? "its 'user' line in the configuration" : "the ACL file");
}

std::vector<std::string> user_lines(const Access& access) {
    std::vector<std::string> out;
    if (!access.settings.acl.file.empty()) return out;
    // An edit of an included file is to count at the next start.
    const auto left_to_its_file = [&](const User& user) {
        const auto& lines = access.configured;
        return std::any_of(lines.begin(), lines.end(), [&](const UserLine& line) {
            return line.source == Config::Source::included_file && line.words[0] == user.name() &&
                   line.loaded == user.text();
        });
    };
    for (const UserLine& line : access.configured) {
        const bool deleted = access.users.find(line.words[0]) == nullptr;
        if (deleted && line.included)
            out.push_back("user " + file_word(line.words[0]) + " reset");  // that file brings the name back
    }
    const bool default_included =
        std::any_of(access.configured.begin(), access.configured.end(),
                    [](const UserLine& line) { return line.included && line.words[0] == "default"; });
    access.users.each([&](const User& user) {
        if (left_to_its_file(user)) return;
        // requirepass says the same, but an included file with such a line would outvote it.
        const bool is_default = &user == access.users.default_user().get();
        if (is_default && access.users.default_is_required() && !default_included) return;
        std::string line = "user " + file_word(user.name());
        const std::string text = user.text();
        for (Bytes rest = text; !rest.empty();) {
            const std::size_t end = std::min(rest.find(' '), rest.size());
            (line += ' ') += file_word(rest.substr(0, end));
            rest.remove_prefix(std::min(end + 1, rest.size()));
        }
        out.push_back(std::move(line));
    });
    return out;
}

// ---- Sessions ----

void apply_to_sessions(const Access& access, const Session& caller) {
    std::vector<Session*> ended;
    access.clients.each([&](Session& session) {
        if (!session.authenticated && access.users.open()) greet(access.users, session);
        const User& user = *session.rights;
        if (user.gone() || !may_go_on_listening(session, user)) ended.push_back(&session);
    });
    for (Session* session : ended) end_session(access, *session, session == &caller);
}

// ---- Refusals ----

namespace {

void note(const Access& access, const Session& session, AccessLog::Entry entry) {
    const std::int64_t now_ms = access.clock.wall_ms();
    entry.client = client_line(session, now_ms, false, 0, AccessLog::kMaxText);
    access.access_log.add(std::move(entry), now_ms, access.settings.acl.log_max_entries);
}

std::uint64_t& counter(Stats& stats, Denied what) {
    switch (what) {
        case Denied::key: return stats.acl_denied_key;
        case Denied::channel: return stats.acl_denied_channel;
        case Denied::database: return stats.acl_denied_database;
        case Denied::auth: return stats.acl_denied_auth;
        case Denied::certificate: return stats.acl_denied_certificate;
        default: return stats.acl_denied_command;
    }
}

Bytes force_hint(const Command& command, std::span<const Bytes> arguments) {
    return command.is(Flag::flushes) && is_forced_flush(arguments) ? " with FORCE, which needs @admin" : "";
}

Error told(const Session& session, const Call& call, const Refusal& refusal) {
    const Denied what = refusal.what;
    if (what == Denied::key) return errors::kNoPermKey;
    if (what == Denied::channel) return errors::kNoPermChannel;
    if (what == Denied::database) return errors::kNoPermDatabase;
    const Error error = errors::no_permission(session.user_name(), missing_permission(*call.command, refusal));
    return Error{fmt::format("{}{}", error.text(), force_hint(*call.command, call.words))};
}

// A replica ignores most errors in its handshake, so its own log may not show the cause.
void warn_of_missing_voter_permission(const Access& access, const Session& session) {
    if (!access.access_log.should_warn(session.user_name(), access.clock.steady_us())) return;
    log_warning(
        "Refused a replication request from {0}: user '{1}' lacks a permission that voting and failovers need. If it "
        "is the `masteruser` of another server, run ACL SETUSER {1} +{2} on all servers, and save the ACLs",
        session.peer_address, user_data(session.user_name()), kVoterPermission);
}

Error refused_in_exec(Denied what) {
    const Bytes why = what == Denied::key        ? "no permission to touch the specified keys"
                      : what == Denied::channel  ? "no permission to access one of the channels used as arguments"
                      : what == Denied::database ? "no permission to access the database"
                                                 : "no permission to execute the command or subcommand";
    return Error{
        fmt::format("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "
                    "This command is "
                    "no longer allowed for the following reason: {}",
                    why)};
}

}  // namespace

void log_denial(const Access& access, const Session& session, Denied reason, Bytes object, Where where) {
    ++counter(access.stats, reason);
    note(access, session,
         {.reason = reason,
          .where = where,
          .object = std::string{object},
          .user = std::string{session.user_name()},
          .client = {}});
}

Error refused(const Access& access, Session& session, const Call& call, const Refusal& refusal, Where where) {
    if (refusal.what == Denied::malformed) return errors::kInvalidArguments;
    // What the client's line in the log shows: this one, or the EXEC or script that it is of.
    if (where == Where::toplevel || where == Where::multi) session.last_command = call.command;
    const bool command = refusal.what == Denied::command;
    if (command && missing_permission(*call.command, refusal) == kVoterPermission)
        warn_of_missing_voter_permission(access, session);
    // Libraries send this on every connection. Only on primary-port does its refusal have a consequence.
    const bool is_noise = session.move == nullptr && call.command->name() == "client|maint_notifications";
    if (!is_noise) {
        log_denial(access, session, refusal.what,
                   command ? missing_permission(*call.command, refusal) : call.words[refusal.word], where);
    }
    if (where == Where::exec) return refused_in_exec(refusal.what);
    Error error = told(session, call, refusal);
    if (where != Where::lua) return error;
    return Error{fmt::format("NOPERM ACL failure in script: {}", error.text().substr(kNoPerm.size()))};
}

bool welcome(const Access& access, Session& session, const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        auto user = access.users.find(name);
        if (user == nullptr || !user->enabled()) continue;
        log_verbose("TLS: the client at {} is user '{}' by its certificate", session.peer_address, user_data(name));
        if (!access.clients.admits_connection_of(name, session)) {
            session.reply.error(errors::kTooManyClients);
            access.clients.close(session, /*politely=*/true);
            return false;
        }
        session.rights = std::move(user);
        session.is_eventual = false;
        session.authenticated = session.known = true;
        access.clients.assign_share(session);
        return true;
    }
    ++counter(access.stats, Denied::certificate);
    note(access, session,
         {.reason = Denied::certificate,
          .where = Where::toplevel,
          .object = names.front(),
          .user = names.front(),
          .client = {}});
    return false;
}

Error refused_login(const Access& access, const Session& session, Bytes command, Bytes user) {
    ++counter(access.stats, Denied::auth);
    note(access, session,
         {.reason = Denied::auth,
          .where = Where::toplevel,
          .object = std::string{command},
          .user = std::string{user},
          .client = {}});
    return errors::kWrongPass;
}

std::string reason_text(const User& user, const Request& request, const Refusal& refusal) {
    if (refusal.what == Denied::command) {
        return fmt::format("User {} has no permissions to run the '{}' command{}", user.name(),
                           missing_permission(request.command, refusal), force_hint(request.command, request.words));
    }
    if (refusal.what == Denied::database) {
        return fmt::format("User {} has no permissions to access database {}", user.name(),
                           request.words[refusal.word]);
    }
    return fmt::format("User {} has no permissions to access the '{}' {}", user.name(), request.words[refusal.word],
                       reason_name(refusal.what));
}

}  // namespace keel::acl
