// SPDX-License-Identifier: BSD-3-Clause
//
// AuditLog: decides which events are logged and what their lines contain. All methods run on the event loop, and the
// record methods do nothing while the log is off.
//
// Invariants:
//   1. No line has a value, a password or the text of an error. Only administrative commands show arguments.
//   2. A command has at most one `command` line, written when it ends. That of a blocked command waits in `blocked_`,
//      and that of a write-through write in `uncommitted_`.
//   3. Each line takes the next sequence number, also if it is dropped.
//   4. Commands from a primary, the AOF or a slot migration are not logged. The server that first ran them did that.
//   5. CLUSTER FANOUT with an audited command is logged as that command. Its parts run on links, which do not know the
//      client's address.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "server/acl/commands.h"
#include "server/audit/audit_file.h"
#include "server/audit/audit_line.h"
#include "server/session/call.h"

namespace keel {

struct Acl;
class Clock;
struct KeyLoad;
class Session;
namespace acl {
class Users;
struct Refusal;
enum class Denied : std::uint8_t;
}  // namespace acl

inline constexpr ErrorText kMisconfAudit{"MISCONF the audit log can't be written"};

enum class LoginMethod : std::uint8_t { password, certificate, http };

// The client and the context of a command.
struct AuditOrigin {
    const Session& client;
    int db;
    Bytes via{};  // "exec", "script", "function" or "fanout"; empty for a plain request
};

class AuditLog {
  public:
    AuditLog(const Acl& settings, const acl::Users& users, const Clock& clock)
        : settings_(settings), users_(users), clock_(clock) {}

    // ---- Lifetime

    // Parses `audit-commands` and checks `audit-file`. Creates nothing.
    Status configure();
    // After configure(), and after daemonizing.
    Status open();
    // Periodically: follows the writer's state.
    void update_refusal();
    // Waits until the lines so far are on disk, or a write has failed.
    void flush();
    // Before the process exits: logs the commands that are still blocked or uncommitted, and the stop.
    void record_stop();

    // ---- Events

    // A failed password login shows the name only if the user exists: it may be a password in the wrong place.
    void record_login(Bytes user, Bytes address, bool succeeded, LoginMethod method);
    // The metrics port has refused a user who may not run `command`.
    void record_http_denial(Bytes user, Bytes address, Bytes command);
    void record_denial(const AuditOrigin& origin, const Call& call, const acl::Refusal& refusal);
    // The same if `object` is not among the arguments.
    void record_denial(const AuditOrigin& origin, const Call& call, acl::Denied reason, Bytes object);
    // The command was not executed. ACL denials are skipped, since record_denial() has logged them.
    void record_rejection(const AuditOrigin& origin, const Call& call, Bytes error);
    // `error` is empty after a success. `commit` is null, or that of a write-through store, which decides the outcome.
    // The ACL denials of handlers are skipped too.
    void record_result(const AuditOrigin& origin, const Call& call, Bytes error, std::shared_ptr<const KeyLoad> commit);
    // Writes the lines whose commit is done.
    void record_commits();
    void record_blocking(const AuditOrigin& origin, const Call& call);
    // Returns false if the session has no blocked command that is logged.
    bool record_late_result(const Session& session, Bytes error);
    void record_disconnect(const Session& session);
    // For a command that ends the process without returning. Flushes.
    void record_fatal_command(const AuditOrigin& origin, const Call& call);

    // ---- audit-on-error refuse

    [[nodiscard]] bool is_refusing() const { return is_refusing_; }
    // The file cannot be written, and this command is audited. A queue that is only long does not count.
    [[nodiscard]] bool refuses_until_repair(Bytes command) const;
    [[nodiscard]] bool refuses_writes() const { return has_refused_demotion_ || refuses_until_repair("set"); }
    // A primary that refuses REPLICAOF has probably been replaced, so it also refuses writes until refusal ends.
    void note_refusal_on_primary(const Call& call);
    [[nodiscard]] bool refuses(const Session& client, const Call& call) const {
        return is_refusing_ && needs_working_log(client, call);
    }

    // ---- State

    [[nodiscard]] bool is_on() const { return is_on_; }
    [[nodiscard]] std::uint64_t written_lines() const { return file_.written_lines(); }
    [[nodiscard]] std::uint64_t dropped_lines() const { return dropped_lines_; }
    [[nodiscard]] bool last_write_failed() const { return file_.last_write_failed(); }

  private:
    struct UncommittedLine {
        AuditFields fields;
        std::shared_ptr<const KeyLoad> commit;
        Bytes outcome;  // a literal; it and the code apply if the commit succeeds
        std::string error_code;

        [[nodiscard]] std::size_t bytes() const { return sizeof(UncommittedLine) + fields.text().size(); }
    };

    [[nodiscard]] std::optional<Call> audited_fanout_call(const Call& call) const;
    [[nodiscard]] bool selects(const Session& client, const Call& call) const;
    [[nodiscard]] bool needs_working_log(const Session& client, const Call& call) const;
    void begin_line(Bytes event);
    void begin_audited_line(const AuditOrigin& origin, const Call& call, bool was_accepted);
    void begin_command_line(const AuditOrigin& origin, const Call& call, bool was_accepted);
    bool end_blocked_line(std::uint64_t session_id, Bytes outcome, Bytes error);
    void end_uncommitted_line(UncommittedLine& line);
    void write_line();

    bool is_on_ = false;
    bool is_refusing_ = false;
    bool has_refused_demotion_ = false;
    const Acl& settings_;
    const acl::Users& users_;
    const Clock& clock_;
    acl::Bits selected_;
    std::uint64_t sequence_ = 0;
    std::uint64_t dropped_lines_ = 0;
    std::unordered_map<std::uint64_t, AuditFields> blocked_;  // by session id
    std::vector<UncommittedLine> uncommitted_;                // in the order of execution
    std::size_t uncommitted_bytes_ = 0;

    // Reused for each line.
    AuditFields fields_;
    AuditLineFormatter formatter_;
    KeyList key_positions_;
    std::vector<Bytes> keys_;

    AuditFile file_;
};

}  // namespace keel
