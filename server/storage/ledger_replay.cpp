// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/ledger_replay.h"

#include <fmt/format.h>

#include "persistence/rdb/format.h"
#include "protocol/base/log.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {

namespace {

void apply_ledger_record(cluster::MigrationLedger& ledger, Bytes text) {
    if (const auto record = cluster::MigrationRecord::parse(text)) return ledger.apply(*record);
    log_warning("Ignoring an invalid slot migration record: {}", quoted(text.substr(0, 200)));
}

}  // namespace

void replay_ledger_command(cluster::MigrationLedger& ledger, std::span<const Bytes> words) {
    if (words.size() == 2 && words[1].starts_with(rdb::kSlotMigrationPrefix))
        return apply_ledger_record(ledger, words[1].substr(rdb::kSlotMigrationPrefix.size()));
    if (words.size() < 3 || !equal_nocase(words[1], "syncslots")) return;
    const bool begins = equal_nocase(words[2], "establish");
    if (!begins && !equal_nocase(words[2], "finish")) return;
    Bytes name;
    Bytes source = "-";
    std::string ranges;
    for (std::size_t at = 3; at + 1 < words.size(); at += 2) {
        if (equal_nocase(words[at], "slotsrange") && ++at + 1 == words.size()) break;
        if (equal_nocase(words[at], "name")) name = words[at + 1];
        if (equal_nocase(words[at], "source")) source = words[at + 1];
        if (parse_integer(words[at]))
            ranges += fmt::format("{}{}-{}", ranges.empty() ? "" : ",", words[at], words[at + 1]);
    }
    apply_ledger_record(ledger,
                        fmt::format("{} {} {} other {}", name, begins ? "importing" : "finished", source, ranges));
}

void load_ledger(cluster::MigrationLedger& ledger, std::span<const std::pair<std::string, std::string>> facts) {
    ledger.clear();
    for (const auto& [name, value] : facts) {
        if (name == rdb::kSlotMigrationField) apply_ledger_record(ledger, value);
    }
}

}  // namespace keel
