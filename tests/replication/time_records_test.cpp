// SPDX-License-Identifier: BSD-3-Clause
#include "replication/time_records.h"

#include <catch2/catch.hpp>
#include <string>

namespace keel::repl {

TEST_CASE("time records: one for each millisecond, and another after a PSYNC or an epoch record") {
    ManualClock clock{1000};
    TimeRecords records{clock};
    CHECK(!records.is_active());
    records.start();
    const std::string first = "*2\r\n$4\r\nPING\r\n$15\r\nkeel1 time 1000\r\n";
    CHECK(records.take_record() == first);
    CHECK(!records.take_record());
    records.start();
    CHECK(records.take_record() == first);
    records.on_epoch_record();
    CHECK(records.take_record() == first);
    clock.advance_ms(-1);
    CHECK(records.take_record().value_or("").ends_with(" 999\r\n"));
}

TEST_CASE("time records: they end after an hour without a backup") {
    ManualClock clock{0};
    TimeRecords records{clock};
    records.on_record("0");
    clock.advance_ms(5'000'000);
    records.tick(true);
    clock.advance_ms(3'599'999);
    records.tick(false);
    CHECK(records.take_record().value_or("").ends_with(" 8599999\r\n"));
    clock.advance_ms(1);
    records.tick(false);
    REQUIRE(records.is_active());
    CHECK(records.take_record().value_or("").ends_with("keel1 time off\r\n"));
    CHECK(!records.is_active());
    records.on_record("1");
    records.on_record("off");
    CHECK(!records.is_active());
}

}  // namespace keel::repl
