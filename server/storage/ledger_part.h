// SPDX-License-Identifier: BSD-3-Clause
//
// The ledger of atomic slot migrations (cluster/atomic/ledger.h) as a part of the dataset. A value is one record. In an
// AOF or a replication stream, these commands change it:
//
//     PING "keel1-slot-migration <record>"                                  keel
//     CLUSTER SYNCSLOTS ESTABLISH SOURCE id NAME name SLOTSRANGE a b ...    Valkey, before the keys of an import
//     CLUSTER SYNCSLOTS FINISH STATE state NAME name                        Valkey, after them
#pragma once

#include <string>
#include <vector>

#include "cluster/atomic/ledger.h"
#include "datatypes/keyspace/dataset_part.h"

namespace keel {

class LedgerPart final : public DatasetPart {
  public:
    LedgerPart(DatasetParts& parts, cluster::MigrationLedger& ledger);

    [[nodiscard]] SavedValues save(Bytes field) const override;
    void begin_load(LoadMode /*mode*/) override { loaded_.clear(); }
    Status load(Bytes field, Bytes record) override;
    // Replaces all records. Only now, because the ledger's users act on the keys of its slots.
    void end_load() override;
    void clear() override { ledger_.clear(); }
    // No release compares it, so it would differ from that of an older node.
    void digest(DigestVisitor /*visit*/) const override {}
    Status replay(std::span<const Bytes> words) override;

  private:
    cluster::MigrationLedger& ledger_;
    std::vector<std::string> loaded_;
};

}  // namespace keel
