// SPDX-License-Identifier: BSD-3-Clause
//
// Parses input into requests, and executes them in batches of up to kMaxRequests from any number of connections. The
// commands of a batch are looked up, the memory of their keys is prefetched, and then they run in order.
//
//     input ─ parse ─> | GET of A | GET of A | SET of B | ... ─ run ─> output, WriteQueue
//                                      `─ A is parked: its remaining requests return to its pending input
//
// Invariants:
//   1. The requests of one connection run in the order of their arrival. A parked session runs none, and keeps what it
//      has sent.
//   2. Arguments are views into the input. The caller keeps those bytes unchanged until the batch is empty.
//   3. The batch holds no request of a closed connection (remove).
//   4. No request starts when the TurnBudget is out of time. So after run(), any connection of the batch may have
//      postponed requests, which must run before its further input.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "conf/settings_view.h"
#include "protocol/resp/argument_list.h"
#include "server/clients/connection.h"
#include "server/session/call.h"

namespace keel {

class ClientLimits;
class Clock;
class Dispatcher;
class RunQueue;
class Sessions;
class Shares;
class TurnBudget;
class WriteQueue;
struct Stats;
enum class TraceMode : std::uint8_t;

class RequestBatch {
  public:
    struct Dependencies {
        Sessions& sessions;
        Dispatcher& dispatcher;
        RunQueue& run_queue;
        WriteQueue& write_queue;
        const TurnBudget& budget;
        ClientLimits& limits;
        Shares& shares;
        SettingsView settings;
        Stats& stats;
        const Clock& clock;
    };
    explicit RequestBatch(const Dependencies& deps) : deps_(deps) { items_.reserve(kMaxRequests); }

    // These add requests, and run the batch whenever it is full. Bytes that are left over become pending input.
    void add_input(Connection& connection, Bytes input);
    // `calls` are the requests that an I/O thread has parsed from the beginning of `input`.
    void add_parsed(Connection& connection, std::span<const Call> calls, Bytes input);
    // Adds requests from the connection's pending input, and runs the batch.
    void run_pending_input(Connection& connection);

    void run();
    void remove(const Connection& connection);
    // Replies with the parser's error, and closes the connection after that reply.
    void reply_protocol_error(Connection& connection);

    [[nodiscard]] bool empty() const { return items_.empty(); }
    [[nodiscard]] bool is_running() const { return running_ != nullptr; }
    // For shutdown: no further request runs, not even in this batch.
    void stop() { stopped_ = true; }
    [[nodiscard]] bool stopped() const { return stopped_; }

    // ---- While the running request is a slow script ----

    // Whether a caller further up the stack is executing or parsing the input of this connection.
    [[nodiscard]] bool is_using(const Connection& connection) const {
        return &connection == running_ || &connection == parsing_;
    }
    // Removes the requests of other clients that follow the running one, and passes each to `answer`.
    void take_other_requests(absl::FunctionRef<void(Connection&, Call&)> answer);
    // If the input of another client was being parsed, moves the rest to its pending input and returns that client.
    [[nodiscard]] Connection* take_interrupted_input();

  private:
    static constexpr std::size_t kMaxRequests = 64;

    struct Item {
        Item(Connection* sender, const Call& resolved) : connection(sender), word_count(0), call(resolved) {}
        Item(Connection* sender, const Request& request, ArgumentList* list)
            : connection(sender),
              word_count(request.count),
              call{.words = {},
                   .list = list,
                   .first_word = request.first,
                   .request_bytes = request.raw.size(),
                   .raw = request.raw,
                   .stays = true} {}

        Connection* connection;  // null: the request was removed
        std::size_t word_count;  // until run() sets call.words; 0: an I/O thread has resolved the call
        Call call;
    };

    std::size_t parse(Connection& connection, Bytes input);
    std::size_t add_plain(Connection& connection, Bytes input);
    void keep_rest(Connection& connection, Bytes rest);
    void prepare();
    // `kCharges`: for the weights and ceilings of users.
    template <TraceMode kMode, bool kCharges>
    void execute_items();
    void execute_observed_items();
    bool yield_to_other_users(Connection& connection, const Call& call);
    void charge(Session& session, const Call& call, Share& share, std::uint64_t cpu_ns, std::uint64_t output_before);
    bool run_before(Bytes rest);
    void look_ahead(const Connection& connection);
    void take_back(Connection& connection, std::size_t from);
    void postpone(std::size_t from);
    void postpone(Connection& connection, std::size_t from, bool was_served);
    [[nodiscard]] std::size_t running_index() const { return static_cast<std::size_t>(running_item_ - items_.data()); }

    const Dependencies deps_;
    ArgumentList words_;
    std::vector<Item> items_;
    bool stopped_ = false;
    bool has_removed_ = false;             // some item may have no connection
    const Item* running_item_ = nullptr;   // the running request
    const Connection* running_ = nullptr;  // its connection
    Connection* parsing_ = nullptr;        // the connection whose input is being parsed
    std::optional<Bytes> rest_;            // the unparsed part of that input, during run_before()
};

}  // namespace keel
