// SPDX-License-Identifier: BSD-3-Clause
//
// Restores the ledger of atomic slot migrations (cluster/atomic/ledger.h) from snapshots, AOFs and replication streams.
//
//     PING "keel1-slot-migration <record>"                                  keel
//     CLUSTER SYNCSLOTS ESTABLISH SOURCE id NAME name SLOTSRANGE a b ...    Valkey, before the keys of an import
//     CLUSTER SYNCSLOTS FINISH STATE state NAME name                        Valkey, after them
#pragma once

#include <span>
#include <string>
#include <utility>

#include "cluster/atomic/ledger.h"

namespace keel {

// Ignores any other command. `words[0]` is PING or CLUSTER.
void replay_ledger_command(cluster::MigrationLedger& ledger, std::span<const Bytes> words);
// Replaces all records with those in a snapshot's auxiliary fields.
void load_ledger(cluster::MigrationLedger& ledger, std::span<const std::pair<std::string, std::string>> facts);

}  // namespace keel
