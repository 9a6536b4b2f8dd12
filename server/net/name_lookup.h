// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the addresses of names in the background. A name server that does not answer holds up other names, and nothing else.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "protocol/base/result.h"

namespace boost::asio {
class io_context;
}

namespace keel {

class NameLookup {
  public:
    explicit NameLookup(boost::asio::io_context& context);
    ~NameLookup();
    NameLookup(const NameLookup&) = delete;
    NameLookup& operator=(const NameLookup&) = delete;

    // `done` gets one address: `preferred` if the name still has it, else IPv4 if there is one. It runs on the loop's thread,
    // and not after the end of this object.
    void find(const std::string& name, const std::string& preferred, std::function<void(Result<std::string>)> done);

  private:
    struct State;
    std::shared_ptr<State> state_;
};

}  // namespace keel
