// SPDX-License-Identifier: BSD-3-Clause
//
// What both sites do for SITE VERIFY, in short steps: list their shared keys in batches, and compute the digests of a batch.
#pragma once

#include <unordered_map>

#include "datatypes/digest/digest_scan.h"
#include "replication/sites/key_digests.h"
#include "replication/sites/site.h"
#include "server/sites/site_tasks.h"

namespace keel::sites {

// The digests of separate commands and servers are compared.
inline constexpr std::uint64_t kDigestSalt = 0;

[[nodiscard]] Progress step_digest_scan(DigestScan& scan);

struct BatchBuilder {
    void add(Bytes key);
    [[nodiscard]] bool is_full() const;
    // Adds the shared keys at the batch's cursor, with the guarantees of SCAN. Returns false if the batch is complete.
    bool scan(const Keyspace& keyspace);

    KeyBatch batch{};
    std::size_t bytes = 0;
};

class BatchDigester final : private KeyDigestSink {
  public:
    // The moment is now. A key that is not shared counts as absent. `keys` must outlive this object.
    BatchDigester(Keyspace& keyspace, const Site& site, const std::vector<std::string>& keys);

    [[nodiscard]] Progress step();
    // After Progress::done.
    [[nodiscard]] const KeyDigests& result() const { return result_; }

  private:
    [[nodiscard]] bool selects(std::uint64_t /*name_hash*/) const override { return true; }
    void add(const KeyDigest& key) override;

    const std::vector<std::string>& keys_;
    std::unordered_map<Bytes, std::uint64_t> by_key_;
    KeyDigests result_;
    std::optional<DigestScan> scan_;  // until it has ended
};

}  // namespace keel::sites
