// SPDX-License-Identifier: BSD-3-Clause
//
// The connection to one node. It is opened on first use, and again after an error. Each Error names the node.
#pragma once

#include <memory>
#include <string>

#include "tools/client/connection.h"
#include "tools/client/fields.h"
#include "tools/client/view.h"

namespace keel::cluster_tool {

class Peer {
  public:
    Peer(const client::Connector& connector, client::Address address)
        : connector_(connector), address_(std::move(address)) {}

    [[nodiscard]] std::string name() const { return address_.text(); }
    [[nodiscard]] const client::Address& address() const { return address_; }

    // An error reply is a value.
    [[nodiscard]] Result<ReplyValue> send(const client::Command& command);
    // An error reply is an Error.
    [[nodiscard]] Result<ReplyValue> call(const client::Command& command);
    [[nodiscard]] Result<client::InfoFields> info(Bytes section = "default");
    [[nodiscard]] Result<client::InfoFields> cluster_info();
    // The node's own line always has a host: if the node does not know its IP address yet, the one that reached it.
    [[nodiscard]] Result<client::View> view();

  private:
    Status connect();

    const client::Connector& connector_;
    client::Address address_;
    std::unique_ptr<client::Connection> connection_;
    // After a slow failure, calls fail at once for a while, so that a frozen node does not delay every poll.
    std::string last_error_;
    double retry_at_s_ = 0;
};

// The number of keys in all databases.
[[nodiscard]] double count_keys(const client::InfoFields& info);

// Whether an error reply says that the server does not have the command.
[[nodiscard]] bool is_unknown_command(const ReplyValue& reply);

}  // namespace keel::cluster_tool
