// SPDX-License-Identifier: BSD-3-Clause
//
// A DumpRunner that inspects time series without the read commands.
#pragma once

#include <catch2/catch.hpp>

#include "datatypes/extension/extension.h"
#include "datatypes/timeseries/access.h"
#include "protocol/base/number.h"
#include "tests/support/dump_runner.h"

namespace keel::timeseries {

class SeriesRunner : public test::DumpRunner {
  public:
    // Runs commands that are separated by "; " and must succeed.
    void must(Bytes commands) {
        const std::size_t end = commands.find("; ");
        const std::string reply = (*this)(commands.substr(0, end));
        if (reply.starts_with('-')) FAIL(commands.substr(0, end) << ": " << reply);
        if (end != Bytes::npos) must(commands.substr(end + 2));
    }

    const Series* series(Bytes key) {
        const Entry* const entry = keyspace.db(caller.db_index).peek(Key{key});
        return entry == nullptr ? nullptr : &extension::payload_of<Series>(entry->value());
    }

    std::vector<Sample> samples(Bytes key) {
        std::vector<Sample> all;
        for (auto cursor = series(key)->range(0, kMaxTimestamp); const Sample* sample = cursor.next();)
            all.push_back(*sample);
        return all;
    }

    // Such as "10=1.5 20=2".
    std::string text(Bytes key) {
        std::string all;
        for (const Sample& sample : samples(key))
            all += (all.empty() ? "" : " ") + integer_text(sample.time) + '=' + double_text(sample.value);
        return all;
    }

    // As VERIFY compares it. Empty if the key does not exist.
    std::string content_hash(Bytes key) {
        if (series(key) == nullptr) return {};
        HashChain chain{0};
        series(key)->hash_content(chain).finish();
        return std::to_string(chain.value());
    }

    void reload(Bytes key) { REQUIRE(restore(key, dump(key)) == "+OK\r\n"); }
};

}  // namespace keel::timeseries
