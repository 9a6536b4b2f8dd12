// SPDX-License-Identifier: BSD-3-Clause
//
// This server's copy of its site's state. It is part of the dataset: snapshots hold it, and the command SITE APPLY carries
// its changes to the AOF and the replicas. So a server is in a group by its data, whatever its settings are.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "replication/sites/site.h"
#include "server/sites/dependencies.h"
#include "server/sites/site_clock.h"

namespace keel::sites {

// Other sites recognize it in the error of SITELINK.
inline constexpr ErrorText kNoGroup{"the server is in no group of sites"};

class LocalSite final : public DatasetPart {
  public:
    // `on_replaced`: the Site is another object now, or none. `on_read`: a part of a file has been loaded; it may block.
    LocalSite(const Dependencies& deps, std::function<void()> on_replaced, std::function<void()> on_read);
    ~LocalSite();
    LocalSite(const LocalSite&) = delete;
    LocalSite& operator=(const LocalSite&) = delete;

    // Null outside a group.
    [[nodiscard]] Site* get() const { return site_.get(); }
    Site& operator*() const { return *site_; }
    Site* operator->() const { return site_.get(); }

    [[nodiscard]] SavedValues save(Bytes field) const override;
    Status load(Bytes field, Bytes part) override;
    void clear() override;
    [[nodiscard]] bool describes_keys() const override { return true; }
    [[nodiscard]] bool is_empty() const override { return site_ == nullptr; }
    // Each node trims and compresses its journal at its own pace.
    void digest(DigestVisitor /*visit*/) const override {}

    // Fails if the settings conflict with the loaded prefixes. From now on, load() checks that.
    Status end_startup();

    // On the primary: loads the part and propagates it.
    Status apply(Bytes part);
    // Propagates the new records. Must be in one unit of the command stream with their changes of the data.
    void propagate_records();

    [[nodiscard]] SiteClock& clock() { return clock_; }
    [[nodiscard]] const SiteClock& clock() const { return clock_; }
    // The time for the stamps of new records.
    [[nodiscard]] UnixMs now_ms() { return clock_.now_ms(site_->group()); }

    // Why the configuration allows no group.
    [[nodiscard]] Status check_settings() const;
    // Why this server cannot have links to other sites now.
    [[nodiscard]] Status check_links() const;
    // Whether the server may now merge, and add records to its journal.
    [[nodiscard]] bool may_write() const;
    // Above it, clients cannot write to shared keys. Even a DEL adds to the history, so `maxmemory` alone is no bound.
    [[nodiscard]] std::optional<std::uint64_t> max_history_bytes() const;

  private:
    Status take(Bytes part);
    Status check_new_prefixes();
    void propagate(Bytes part);
    void note_replaced(std::unique_ptr<Site> old);

    const Dependencies& deps_;
    const std::function<void()> on_replaced_;
    const std::function<void()> on_read_;
    std::unique_ptr<Site> site_;
    std::vector<Bytes> arguments_;
    SiteClock clock_{deps_};
    bool has_started_ = false;
};

[[nodiscard]] SiteId random_site_id(Random& random);
// Replaces the high bits of `id` by a mark of the sponsor. Two sites that admitted the same id could not link again.
[[nodiscard]] SiteId sponsored_id(SiteId id, SiteId sponsor);

}  // namespace keel::sites
