// SPDX-License-Identifier: BSD-3-Clause
//
// "Run these commands again": the door through which the log is replayed, and later a primary's stream. The server's
// dispatcher implements it with a session of its own: no rights are asked for, nothing is refused for memory or disk,
// no reply is kept, nobody waits, and nothing goes to the log again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "protocol/base/result.h"
#include "protocol/resp/argument_list.h"
#include "protocol/resp/request_parser.h"

namespace keel {

// The kind of server that first propagated a command (peer_rules.h).
enum class Author : std::uint8_t {
    keel,
    peer,  // Redis or Valkey; the last snapshot shows which
    valkey,
    unknown,  // the last snapshot shows whether it was keel
    // Possibly a peer, but release f4801fab applied the command: by keel's rules, except for geo COUNT ANY.
    peer_via_release,
};

class Applier {
  public:
    virtual ~Applier() = default;

    // A command that returned an error without stopping the replay.
    struct Failure {
        std::size_t number;  // counts requests since reset(), from 0; a transaction can begin in an earlier batch
        std::string text;
    };

    struct Outcome {
        std::size_t applied = 0;  // from the front of the batch
        Status status;            // why the next one was not; good when all were
        std::size_t queued = 0;   // the last requests, of this or earlier batches, that wait for EXEC
        std::vector<Failure> failures{};
    };

    // From here on as a client that has just connected: database 0, and no transaction; what one had queued is dropped.
    virtual void reset() = 0;
    // Of the next commands.
    virtual void set_author(Author /*author*/) {}

    // Runs the requests in order: SELECT, MULTI and EXEC mean what they mean to a client. Words are views of the
    // caller's, good until this returns. A batch, so that what it will touch can be fetched ahead. An error in
    // `status` stops the replay (an unknown command); its text is followed by "reading the append only file".
    [[nodiscard]] virtual Outcome apply(ArgumentList& words, std::span<const Request> batch) = 0;
};

}  // namespace keel
