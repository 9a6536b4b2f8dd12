// SPDX-License-Identifier: BSD-3-Clause
//
// What a script needs from the layers above server/script. ScriptHost (server/request) implements it.
#pragma once

#include "server/core/propagation.h"

namespace keel::script {

class Host {
  public:
    // For the commands that follow.
    virtual void set_propagation(Propagation propagation) = 0;
    // Serves other clients in the middle of a slow script.
    virtual void serve_while_busy() = 0;

  protected:
    ~Host() = default;
};

}  // namespace keel::script
