// SPDX-License-Identifier: BSD-3-Clause
//
// What a script needs from the layers above server/script. ScriptHost (server/request) implements it.
#pragma once

#include "protocol/base/result.h"
#include "server/session/call.h"
#include "server/session/session.h"

namespace keel::script {

class Host {
  public:
    // Checks replication and persistence before the first write of a script.
    virtual Status admit_write() = 0;
    // admit_write() has refused a script of this client.
    virtual void note_refusal(const Session& client, const Error& error) = 0;
    // Cluster mode: checks the keys of a command. `slot` is the slot that the script has used so far, or -1, and is updated.
    virtual Status check_slot(Session& client, const Call& call, int& slot) = 0;
    // Serves other clients in the middle of a slow script.
    virtual void serve_while_busy() = 0;

  protected:
    ~Host() = default;
};

}  // namespace keel::script
