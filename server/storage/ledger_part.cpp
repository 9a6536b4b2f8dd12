// SPDX-License-Identifier: BSD-3-Clause
#include "server/storage/ledger_part.h"

#include <fmt/format.h>

#include <array>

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

void write_ledger_ping(Bytes record, PartField::CommandSink write) {
    const std::string text = std::string{rdb::kSlotMigrationPrefix}.append(record);
    write(std::array<Bytes, 2>{"PING", text});
}

}  // namespace

LedgerPart::LedgerPart(DatasetParts& parts, cluster::MigrationLedger& ledger)
    : DatasetPart({{.name = rdb::kSlotMigrationField, .kind = FieldKind::header, .to_command = write_ledger_ping}}),
      ledger_(ledger) {
    parts.add(*this);
}

SavedValues LedgerPart::save(Bytes /*field*/) const {
    std::vector<std::string> texts;
    for (const auto& [name, record] : ledger_.records()) texts.push_back(record.text());
    return SavedValues{std::move(texts)};
}

Status LedgerPart::load(Bytes /*field*/, Bytes record) {
    loaded_.emplace_back(record);
    return {};
}

void LedgerPart::end_load() {
    ledger_.clear();
    for (const std::string& record : std::exchange(loaded_, {})) apply_ledger_record(ledger_, record);
}

Status LedgerPart::replay(std::span<const Bytes> words) {
    replay_ledger_command(ledger_, words);
    return {};
}

}  // namespace keel
