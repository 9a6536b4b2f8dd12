// SPDX-License-Identifier: BSD-3-Clause
//
// The one table that decides whether a request may run. The checks for each origin, and those of the simple run, are
// generated from it at compile time. To add a check, write a row (admission_checks.h) and name it in Checks below.
//
// A row reads its feature's own state to know whether it is active. A shared mask of active rows would save a few loads
// per pipeline, but each feature would have to keep a second copy of its state correct.
#pragma once

#include "server/request/admission_checks.h"

namespace keel::admission {

template <typename... Rows>
class Table {
  public:
    // The first verdict that is not to pass. `request.footprint` describes the call.
    template <Origin kOrigin>
    [[gnu::always_inline]] static Verdict check(auto& server, Session& session, const Call& call, Request& request) {
        Verdict verdict = Verdict::pass;
        static_cast<void>(
            (((verdict = check_row<Rows, kOrigin>(server, session, call, request)) == Verdict::pass) && ...));
        return verdict;
    }

    template <Origin kOrigin>
    [[gnu::always_inline]] static bool has_active_row(const auto& server, const Session& session) {
        return ((includes(Rows::kOrigins, kOrigin) && is_active<Rows>(server, session)) || ...);
    }

    // ---- Simple commands (Command::is_simple_call). These have no effects, and false means only: use check().

    // No simple command changes the result.
    [[gnu::always_inline]] static bool admits_simple_run(auto& server, const Session& session) {
        return ((kHasSimpleCheck<Rows, decltype(server)> || !restricts_client<Rows>(server, session)) && ...);
    }
    // Whether admits_simple_call() can be false.
    [[gnu::always_inline]] static bool checks_simple_calls(auto& server, const Session& session) {
        return ((kHasSimpleCheck<Rows, decltype(server)> && restricts_client<Rows>(server, session)) || ...);
    }
    [[gnu::always_inline]] static bool admits_simple_call(auto& server, const Session& session, const Call& call) {
        return (passes_simple<Rows>(server, session, call) && ...);
    }

  private:
    template <typename Row, typename ServerRef>
    static constexpr bool kHasSimpleCheck = requires(ServerRef server, const Session& session, const Call& call) {
        Row::passes_simple(server, session, call);
    };

    template <typename Row>
    [[gnu::always_inline]] static bool is_active([[maybe_unused]] const auto& server,
                                                 [[maybe_unused]] const Session& session) {
        if constexpr (requires { &Row::applies_to; })
            return false;
        else
            return Row::is_active(server, session);
    }

    template <typename Row>
    [[gnu::always_inline]] static bool restricts_client(const auto& server, const Session& session) {
        return includes(Row::kOrigins, Origin::client) && is_active<Row>(server, session);
    }

    template <typename Row>
    [[gnu::always_inline]] static bool passes_simple([[maybe_unused]] auto& server,
                                                     [[maybe_unused]] const Session& session,
                                                     [[maybe_unused]] const Call& call) {
        if constexpr (kHasSimpleCheck<Row, decltype(server)>)
            return !Row::is_active(server, session) || Row::passes_simple(server, session, call);
        else
            return true;
    }

    // Nearly every request passes a row's first test, so only that is inlined.
    template <typename Row, Origin kOrigin>
    [[gnu::always_inline]] static Verdict check_row([[maybe_unused]] auto& server, [[maybe_unused]] Session& session,
                                                    [[maybe_unused]] const Call& call,
                                                    [[maybe_unused]] Request& request) {
        if constexpr (!includes(Row::kOrigins, kOrigin)) {
            return Verdict::pass;
        } else {
            bool applies = false;
            if constexpr (requires { &Row::applies_to; })
                applies = Row::applies_to(call);
            else
                applies = Row::is_active(server, session);
            if (!applies) [[likely]]
                return Verdict::pass;
            return check_active_row<Row, kOrigin>(server, session, request);
        }
    }

    template <typename Row, Origin kOrigin>
    [[gnu::noinline]] static Verdict check_active_row(auto& server, Session& session, Request& request) {
        return Row::template check<kOrigin>(server, session, request);
    }
};

// The order decides which error a request gets, and follows Redis where Redis has the check.
using Checks =
    Table<ListeningPort,   // before all errors, as a session that is being moved must get none
          Authentication,  // early, so that an unauthenticated client cannot learn which commands exist
          UserCeiling,     // before the refusals, which take time too
          Syntax, ProtectedCommand, OpenTransaction, StaleReplicaInScript, Permissions, ReadOnlyScript, DepartedClient,
          LockedKeys,  // before the slot: a request for a locked key must not be redirected either
          KeysBeingRead,
          NamespaceLevel,  // before the slot, because ASK is a read at that level
          ClusterSlot,
          NamespaceMemory,  // before the server's limit, so that a namespace first evicts its own excess
          MaxMemory, ProcessMemory, WokenClients, FailedPersistence, Subscription, LoadingData, ReplicationRole,
          StaleReplica, ScriptSlot, ClientPause, BusyScript, FailedAuditLog, NamespaceFeeds, SiteKeys,
          KeyLoading,          // after the refusals, so that a refused request reads nothing
          Precomputing,        // likewise
          PartialFlush,        // after the refusals, as it deletes keys
          ConsistencyLevels>;  // last, as it prepares the request to run

}  // namespace keel::admission
