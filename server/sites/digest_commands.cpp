// SPDX-License-Identifier: BSD-3-Clause
//
// SITE DIGEST; and SITELINK KEYS and DIGESTS, which answer the SITE VERIFY of another site (verify_command.cpp).
#include <fmt/core.h>

#include "replication/sites/compression.h"
#include "server/sites/handlers.h"
#include "server/sites/key_batches.h"
#include "server/sites/site_service.h"

namespace keel::sites {

namespace {

class SharedDigestTask final : public SiteTask, private KeyDigestSink {
  public:
    explicit SharedDigestTask(Keyspace& keyspace) : scan_(keyspace, kDigestSalt, *this, DigestScan::Scope::shared) {}

    Result<Progress> step(Session* /*client*/, std::int64_t /*now_us*/) override { return step_digest_scan(scan_); }
    void write_reply(Reply& out) override { out.bulk(fmt::format("{:016x}", sum_)); }

  private:
    [[nodiscard]] bool selects(std::uint64_t /*name_hash*/) const override { return true; }
    void add(const KeyDigest& key) override { sum_ += key.digest; }

    std::uint64_t sum_ = 0;
    DigestScan scan_;
};

class KeyListTask final : public SiteTask {
  public:
    KeyListTask(const Keyspace& keyspace, std::uint64_t cursor) : keyspace_(keyspace), builder_{{cursor}} {}

    Result<Progress> step(Session* /*client*/, std::int64_t /*now_us*/) override {
        return builder_.scan(keyspace_) ? Progress::continues : Progress::done;
    }
    void write_reply(Reply& out) override { out.bulk(compress(builder_.batch.encode())); }

  private:
    const Keyspace& keyspace_;
    BatchBuilder builder_;
};

class BatchDigestTask final : public SiteTask {
  public:
    BatchDigestTask(Keyspace& keyspace, const Site& site, KeyBatch batch)
        : batch_(std::move(batch)), digester_(keyspace, site, batch_.keys) {}

    Result<Progress> step(Session* /*client*/, std::int64_t /*now_us*/) override { return digester_.step(); }
    void write_reply(Reply& out) override { out.bulk(digester_.result().encode()); }

  private:
    const KeyBatch batch_;
    BatchDigester digester_;
};

Status check_verifying_site(SiteService& service, Bytes greeting) {
    KEEL_TRY(with_code(kUnavailableCode, service.working_links()));
    KEEL_TRY(const Greeting peer, with_code(kRefusedCode, Greeting::take(greeting)));
    return with_code(kRefusedCode, check_peer(service.site()->group(), peer));
}

}  // namespace

// SITE DIGEST
Status site_digest(SiteService& service, Context& cx) {
    if (service.site().get() == nullptr) return kNotInGroup;
    if (service.site()->is_joining()) return Error{"ERR SITE JOIN has not completed"};
    const KeyAccess access = cx.key_access(0);
    for (const std::string& prefix : cx.keyspace.shared.prefixes) {
        KEEL_TRY(access.require_prefix(prefix, Use::read));
    }
    return service.tasks().start(cx, TaskKind::for_client, std::make_unique<SharedDigestTask>(cx.keyspace));
}

// SITELINK KEYS greeting cursor
Status sitelink_keys(SiteService& service, Context& cx) {
    const auto greeting = cx.args.next<Bytes>();
    const auto cursor = static_cast<std::uint64_t>(cx.args.next<std::int64_t>());
    KEEL_TRY(cx.args.done());
    KEEL_TRY(check_verifying_site(service, greeting));
    return service.tasks().start(cx, TaskKind::for_site, std::make_unique<KeyListTask>(cx.keyspace, cursor));
}

// SITELINK DIGESTS greeting batch
// The batch is not compressed, so that proto-max-bulk-len bounds it.
Status sitelink_digests(SiteService& service, Context& cx) {
    KEEL_TRY(check_verifying_site(service, cx.args.next<Bytes>()));
    KEEL_TRY(KeyBatch batch, with_code(kRefusedCode, KeyBatch::decode(cx.args.next<Bytes>())));
    return service.tasks().start(cx, TaskKind::for_site,
                                 std::make_unique<BatchDigestTask>(cx.keyspace, *service.site(), std::move(batch)));
}

}  // namespace keel::sites
