// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/info_text.h"

#include <catch2/catch.hpp>

using namespace keel;

TEST_CASE("info text: sections are parted by a blank line, and every line ends in CR LF") {
    InfoText out;
    out.heading("First");
    out.field("hz", 7);
    out.field("os", "seven");
    out.heading("Second");
    out.field("process_id", -1);
    CHECK(out.text() == "# First\r\nhz:7\r\nos:seven\r\n\r\n# Second\r\nprocess_id:-1\r\n");
}

TEST_CASE("info text: decimals have the digits asked for, and sizes come for people too") {
    InfoText out;
    out.decimal("rss_overhead_ratio", 1.005, 1);
    out.percent("used_memory_peak_perc", 12.5);
    out.size("maxmemory", 1536);
    CHECK(out.text() ==
          "rss_overhead_ratio:1.0\r\nused_memory_peak_perc:12.50%\r\nmaxmemory:1536\r\nmaxmemory_human:1.50K\r\n");
}

TEST_CASE("info text: a share of nothing is nothing") {
    CHECK(share(1, 0) == 0);
    CHECK(share(1, 4) == 0.25);
}
