// SPDX-License-Identifier: BSD-3-Clause
#include "server/request/undeclared_keys.h"

#include <string>
#include <vector>

#include "server/acl/permitted_keys.h"
#include "server/request/audit_hooks.h"
#include "server/script/scripting.h"
#include "server/server.h"

namespace keel {

namespace {

class RequestPermissions final : public KeyPermissions {
  public:
    RequestPermissions(Server& server, const Session& session, acl::Request& request, int db)
        : server_(server),
          session_(session),
          command_(request.command),
          arguments_(request.words),
          db_(db),
          keys_(*session.rights, request) {}

    [[nodiscard]] bool allows_key(Bytes key, Use use) const override { return keys_.has_key(db_, key, use); }
    [[nodiscard]] bool allows_prefix(Bytes prefix, Use use) const override {
        return keys_.has_prefix(db_, prefix, use);
    }
    [[nodiscard]] bool allows_database() const override { return keys_.has_database(db_); }
    [[nodiscard]] bool allows_everything() const { return keys_.has_prefix(db_, "", Use::change); }

    void report_key(Bytes key) const override { report(acl::Denied::key, key); }
    void report_database() const override { report(acl::Denied::database, std::to_string(db_)); }

    void detach() override {
        keys_.detach();
        copies_ = std::vector<std::string>(arguments_.begin(), arguments_.end());
        views_.assign(copies_.begin(), copies_.end());
        arguments_ = views_;
    }

  private:
    void report(acl::Denied reason, Bytes object) const {
        const script::Runner& runner = server_.scripting->runner;
        const acl::Where outside_script = session_.deny_blocking ? acl::Where::exec : acl::Where::toplevel;
        acl::log_denial(server_.access, runner.client_of(session_), reason, object,
                        runner.is_own(session_) ? acl::Where::lua : outside_script);
        // A Call's command is mutable only for its statistics.
        const Call call{.words = arguments_, .command = const_cast<Command*>(&command_)};
        server_.audit.record_denial(audit_origin(server_, session_, session_.db_index), call, reason, object);
    }

    Server& server_;
    const Session& session_;  // a sliced command is cancelled before its session is freed
    const Command& command_;
    std::span<const Bytes> arguments_;
    const int db_;
    acl::PermittedKeys keys_;
    std::vector<std::string> copies_;
    std::vector<Bytes> views_;
};

}  // namespace

std::unique_ptr<KeyPermissions> UndeclaredKeys::permissions_of(const Context& cx, int db) {
    const Session& session = session_of(cx);
    KEEL_CHECK(session.rights != nullptr);  // admission refuses every request of such a session
    if (session.rights->unrestricted()) return nullptr;
    acl::Request request{*cx.command, cx.args.words(), declared_keys_, session.db_index};
    auto permissions = std::make_unique<RequestPermissions>(server_, session, request, db);
    if (permissions->allows_everything()) return nullptr;
    return permissions;
}

}  // namespace keel
