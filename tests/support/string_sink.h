// SPDX-License-Identifier: BSD-3-Clause
//
// A ByteSink that keeps what it is given.
#pragma once

#include <string>

#include "persistence/rdb/writer.h"

namespace keel::test {

struct StringSink final : rdb::ByteSink {
    Status write(Bytes more) override {
        bytes += more;
        return {};
    }
    std::string bytes;
};

}  // namespace keel::test
