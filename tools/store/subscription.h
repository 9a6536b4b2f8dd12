// SPDX-License-Identifier: BSD-3-Clause
//
// LISTEN on a PostgreSQL channel, with a self-test. A connection pooler or a broken network can lose notifications
// without an error, so a second connection sends one on a private channel every 5 seconds.
#pragma once

#include <vector>

#include "tools/store/postgres_connection.h"

namespace keel::connector {

class Subscription {
  public:
    // Returns after the first self-test. Notifications until then are dropped.
    [[nodiscard]] static Result<Subscription> open(const StoreConfig& store, StoreDescription description);

    // The next payloads, after waiting at most a second. An Error means that some may have been lost.
    [[nodiscard]] Result<std::vector<std::string>> receive();

  private:
    Subscription(PostgresConnection listener, PostgresConnection tester);
    Status advance_self_test();
    std::vector<std::string> take_payloads();

    PostgresConnection listener_;
    PostgresConnection tester_;
    std::string test_channel_;
    bool is_testing_ = false;
    Deadline test_deadline_{0};  // when the running test fails, or the next one starts
};

}  // namespace keel::connector
