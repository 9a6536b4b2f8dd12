// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/local_site.h"

#include <fmt/core.h>

#include "conf/key_prefix.h"
#include "conf/settings/memory.h"
#include "conf/settings/sites.h"
#include "datatypes/keyspace/keyspace.h"
#include "protocol/base/log.h"
#include "protocol/base/random.h"
#include "replication/node.h"
#include "server/core/loading.h"
#include "server/core/own_writes.h"
#include "server/replication/replicator.h"
#include "server/sites/shareable.h"
#include "server/storage/append_log.h"
#include "server/storage/command_stream.h"

namespace keel::sites {

namespace {

void write_site_apply(Bytes part, PartField::CommandSink write) {
    std::vector<Bytes> arguments;
    make_site_apply(part, arguments);
    write(arguments);
}

}  // namespace

LocalSite::LocalSite(const Dependencies& deps, std::function<void()> on_replaced, std::function<void()> on_read)
    // Most of a large journal is already compressed.
    : DatasetPart({{.name = kSiteField, .kind = FieldKind::uncompressed, .to_command = write_site_apply}}),
      deps_(deps),
      on_replaced_(std::move(on_replaced)),
      on_read_(std::move(on_read)) {
    deps_.keyspace.parts.add(*this);
    deps_.keyspace.shared.state = this;
}

LocalSite::~LocalSite() { deps_.keyspace.shared = {}; }

SavedValues LocalSite::save(Bytes /*field*/) const { return site_ ? SavedValues::from(site_->save()) : SavedValues{}; }

Status LocalSite::load(Bytes /*field*/, Bytes part) {
    KEEL_TRY(take(part));
    if (deps_.role.is_applying) return {};
    // No background task keeps up with the loading of a file.
    while (site_ && site_->has_garbage()) site_->collect_garbage();
    on_read_();
    return {};
}

Status LocalSite::take(Bytes part) {
    if (deps_.settings.cluster_enabled)
        return Error{"the data is that of a site, which cluster mode does not support. Run SITE LEAVE on it first"};
    const Site* const before = site_.get();
    KEEL_TRY(std::unique_ptr<Site> old, Site::load(site_, part));
    if (site_.get() != before) {
        note_replaced(std::move(old));
        return check_new_prefixes();
    }
    if (site_ != nullptr) follow_prefixes(deps_, site_->group());
    return {};
}

Status LocalSite::end_startup() {
    has_started_ = true;
    return check_new_prefixes();
}

// During startup, a later SITE LEAVE in the AOF can still resolve a conflict.
Status LocalSite::check_new_prefixes() {
    if (!has_started_ || site_ == nullptr) return {};
    if (const auto warning = kept_prefix_warning(site_->group().prefixes(), "the group of sites",
                                                 "Other keys stay local. SITE SHARE adds a prefix."))
        log_warning("{}", *warning);
    Status shareable = check_shareable(deps_, deps_.keyspace.shared);
    // The error causes a full resync.
    if (deps_.role.is_applying && !deps_.replicator.divergence_text().empty())
        shareable = Error{"this replica has writes or evictions of its own, which may include shared keys"};
    if (!shareable) clear();
    return shareable;
}

void LocalSite::clear() {
    if (site_ != nullptr) note_replaced(std::exchange(site_, nullptr));
}

void LocalSite::note_replaced(std::unique_ptr<Site> old) {
    deps_.keyspace.share_prefixes(site_ ? site_->group().prefixes() : std::vector<std::string>{});
    deps_.keyspace.shared.proposed.clear();
    if (site_ != nullptr) follow_prefixes(deps_, site_->group());
    deps_.on_prefixes_changed();
    on_replaced_();
    if (old)
        deps_.lazy_free.submit(1,
                               [owner = std::make_shared<std::unique_ptr<Site>>(std::move(old))] { owner->reset(); });
}

Status LocalSite::apply(Bytes part) {
    KEEL_TRY(take(part));
    propagate(part);
    return {};
}

void LocalSite::propagate_records() {
    site_->take_log([this](Bytes part) {
        propagate(part);
        follow_prefixes(deps_, site_->group());
    });
}

void LocalSite::propagate(Bytes part) {
    if (!deps_.stream.on()) return;
    make_site_apply(part, arguments_);
    deps_.stream.write_for_command(0, arguments_);
}

Status LocalSite::check_settings() const {
    static constexpr ErrorText kCluster{"cluster mode does not support sites"};
    static constexpr ErrorText kNoName{"site-name is not set"};
    static constexpr ErrorText kNoAof{"a site needs appendonly yes, and an AOF whose first rewrite has ended"};
    if (deps_.settings.cluster_enabled) return kCluster;
    if (deps_.settings.sites.name.empty()) return kNoName;
    return deps_.append_log.has_all() ? Status{} : Status{kNoAof};
}

Status LocalSite::check_links() const {
    static constexpr ErrorText kReplica{"the server is a replica"};
    static constexpr ErrorText kLoading{"the server is loading its data"};
    static constexpr ErrorText kJoining{"SITE JOIN has not completed"};
    static constexpr ErrorText kNoMajority{"the server has no majority of its voters"};
    if (deps_.role.is_replica) return kReplica;
    if (deps_.loading.active()) return kLoading;
    if (site_ == nullptr) return kNoGroup;
    if (site_->is_joining()) return kJoining;
    KEEL_TRY(check_settings());
    if (const Bytes name = site_->group().self().name; name != deps_.settings.sites.name) {
        return Error{
            fmt::format("site-name is '{}', but the data is that of site '{}'. Correct the setting, or run "
                        "SITE JOIN with DISCARD",
                        deps_.settings.sites.name, name)};
    }
    return deps_.replicator.node().voters().lacks_majority() ? Status{kNoMajority} : Status{};
}

bool LocalSite::may_write() const { return deps_.append_log.on() && deps_.own_writes.allows(OwnWrite::merge); }

std::optional<std::uint64_t> LocalSite::max_history_bytes() const {
    constexpr std::uint64_t kMinBytes = std::uint64_t{1} << 20;
    const std::uint64_t max_bytes = deps_.settings.memory.max_bytes;
    return max_bytes == 0 ? std::nullopt : std::optional{std::max(max_bytes / 2, kMinBytes)};
}

SiteId random_site_id(Random& random) { return static_cast<SiteId>(1 + random.below(kAnySite - 1)); }

SiteId sponsored_id(SiteId id, SiteId sponsor) {
    constexpr SiteId kIdsPerMark = SiteId{1} << 20;
    constexpr SiteId kMarks = kAnySite / kIdsPerMark - 1;  // without those of 0 and kAnySite
    return (1 + sponsor % kMarks) * kIdsPerMark + id % kIdsPerMark;
}

}  // namespace keel::sites
