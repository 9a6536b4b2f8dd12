// SPDX-License-Identifier: BSD-3-Clause
//
// Connects the gate of the server's own writes (server/core/own_writes.h) to the layers above it.
#pragma once

#include "server/core/own_writes.h"

namespace keel {

struct Server;

class OwnWriteHost final : public OwnWrites {
  public:
    explicit OwnWriteHost(Server& server);

    // A row from a backing store also needs memory. Evicts for it, unless it is refused anyway.
    [[nodiscard]] Status admit_loaded_row();

  private:
    [[nodiscard]] Status check_higher_layers(StopState set) const override;
    void begin_transaction() override;
    void end_transaction() override;
    void propagate(int db, std::span<const Bytes> arguments) override;

    Server& server_;
};

}  // namespace keel
