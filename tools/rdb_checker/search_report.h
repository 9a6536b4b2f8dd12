// SPDX-License-Identifier: BSD-3-Clause
//
// The search definitions of a snapshot as commands, and whether keel can use them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/base/bytes.h"

namespace keel::check_rdb {

struct SearchReport {
    // An auxiliary field of datatypes/search/saved_indexes.h.
    void add(Bytes name, Bytes value);

    std::string commands;  // one per line, quoted for redis-cli
    std::uint32_t selected_db = 0;
    std::vector<std::string> notes;
};

}  // namespace keel::check_rdb
