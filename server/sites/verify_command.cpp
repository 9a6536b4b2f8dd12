// SPDX-License-Identifier: BSD-3-Clause
//
// SITE VERIFY: compares the shared keys with those of another site, one batch at a time.
//
//     find_peer ─> choose_batch ─┬─ scan_own_keys ──────────────────────────┬─> compare_batch ─> choose_batch ...
//                                ├─ await_peer_keys: those that are not here ┤   SITELINK DIGESTS
//                                `─ retry_keys ──────────────────────────────'
//
// replication/sites/key_digests.h says when a key can be compared. Other keys are retried, and finally skipped.
#include <deque>

#include "protocol/base/log.h"
#include "protocol/base/user_data.h"
#include "protocol/base/words.h"
#include "server/sites/handlers.h"
#include "server/sites/key_batches.h"
#include "server/sites/peer_client.h"
#include "server/sites/site_service.h"

namespace keel::sites {

namespace {

class SiteVerifier final : public SiteTask {
  public:
    SiteVerifier(SiteService& service, const SitePeer& peer, KeyAccess access)
        : settings_(service.deps().settings),
          keyspace_(service.deps().keyspace),
          site_(service.site()),
          access_(std::move(access)),
          peer_(service.deps(), peer) {
        access_.detach();
    }

    Result<Progress> step(Session* /*client*/, std::int64_t now_us) override {
        KEEL_TRY(site_.check_links());
        return (this->*stage_)(now_us);
    }
    void write_reply(Reply& out) override;

  private:
    using Stage = Result<Progress> (SiteVerifier::*)(std::int64_t now_us);
    struct Retry {
        std::string key;
        int attempts;
        std::int64_t time_us;
    };

    Result<Progress> find_peer(std::int64_t now_us);
    Result<Progress> choose_batch(std::int64_t now_us);
    Result<Progress> scan_own_keys(std::int64_t now_us);
    Result<Progress> await_peer_keys(std::int64_t now_us);
    Result<Progress> compare_batch(std::int64_t now_us);

    Progress enter(Stage stage) { return stage_ = stage, Progress::continues; }
    Progress retry_keys(std::int64_t now_us);
    Progress request_digests(std::int64_t now_us);
    void postpone(const std::string& key, int attempts, std::int64_t now_us);
    void note_difference(const std::string& key);
    [[nodiscard]] std::string greeting() const { return Greeting::of(*site_, {}).encode(); }

    const SettingsView& settings_;
    Keyspace& keyspace_;
    const LocalSite& site_;
    KeyAccess access_;
    PeerClient peer_;
    Stage stage_ = &SiteVerifier::find_peer;
    std::optional<std::uint64_t> own_cursor_ = 0;  // none at the end of the scan
    std::optional<std::uint64_t> peer_cursor_ = 0;
    BatchBuilder current_;
    std::vector<int> attempts_;  // the earlier ones, by key of current_
    std::optional<BatchDigester> digester_;
    std::deque<Retry> retries_;
    std::size_t retry_bytes_ = 0;
    std::int64_t compared_ = 0;
    std::int64_t skipped_ = 0;
    std::int64_t different_ = 0;
    std::vector<std::string> named_keys_;
};

Result<Progress> SiteVerifier::find_peer(std::int64_t now_us) {
    KEEL_TRY(const std::optional<Group> group, peer_.find_primary(now_us));
    if (!group) return Progress::waits;
    KEEL_TRY(check_peer(site_->group(), {.group = group->id(), .site = group->self().id}));
    return enter(&SiteVerifier::choose_batch);
}

Result<Progress> SiteVerifier::choose_batch(std::int64_t now_us) {
    constexpr std::size_t kMaxRetryBytes = std::size_t{4} << 20;
    digester_.reset();
    current_ = {{own_cursor_.value_or(0)}};
    attempts_.clear();
    if (retry_bytes_ > kMaxRetryBytes) return retry_keys(now_us);
    if (own_cursor_) return enter(&SiteVerifier::scan_own_keys);
    if (!peer_cursor_) return retries_.empty() ? Progress::done : retry_keys(now_us);
    peer_.send({"SITELINK", "KEYS", greeting(), std::to_string(*peer_cursor_)}, now_us);
    return enter(&SiteVerifier::await_peer_keys);
}

Result<Progress> SiteVerifier::scan_own_keys(std::int64_t now_us) {
    if (current_.scan(keyspace_)) return Progress::continues;
    own_cursor_ = current_.batch.cursor;
    if (*own_cursor_ == 0) own_cursor_.reset();
    return request_digests(now_us);
}

Result<Progress> SiteVerifier::await_peer_keys(std::int64_t now_us) {
    KEEL_TRY(const std::string reply, peer_.receive(now_us));
    if (reply.empty()) return Progress::waits;
    KEEL_TRY(const std::string message, decompress_frame(settings_, reply));
    KEEL_TRY(const KeyBatch listed, KeyBatch::decode(message));
    peer_cursor_ = listed.cursor;
    if (*peer_cursor_ == 0) peer_cursor_.reset();
    for (const std::string& key : listed.keys) {
        if (keyspace_.shared.has_prefix(key) && stored_entry(keyspace_, key) == nullptr) current_.add(key);
    }
    return request_digests(now_us);
}

Progress SiteVerifier::retry_keys(std::int64_t now_us) {
    for (; !retries_.empty() && retries_.front().time_us <= now_us && !current_.is_full(); retries_.pop_front()) {
        const Retry& retry = retries_.front();
        current_.add(retry.key);
        attempts_.push_back(retry.attempts);
        retry_bytes_ -= sizeof(Retry) + retry.key.size();
    }
    return attempts_.empty() ? Progress::waits : request_digests(now_us);
}

// The request leaves at this site's moment. So it usually arrives before the heartbeat that would move the other site's
// stable time past this site's frontier.
Progress SiteVerifier::request_digests(std::int64_t now_us) {
    if (current_.batch.keys.empty()) return enter(&SiteVerifier::choose_batch);
    attempts_.resize(current_.batch.keys.size());
    peer_.send({"SITELINK", "DIGESTS", greeting(), current_.batch.encode()}, now_us);
    digester_.emplace(keyspace_, *site_, current_.batch.keys);
    return enter(&SiteVerifier::compare_batch);
}

Result<Progress> SiteVerifier::compare_batch(std::int64_t now_us) {
    if (const Progress progress = digester_->step(); progress != Progress::done) return progress;
    KEEL_TRY(const std::string reply, peer_.receive(now_us));
    if (reply.empty()) return Progress::waits;
    KEEL_TRY(const KeyDigests other, KeyDigests::decode(reply));
    const KeyDigests& own = digester_->result();
    if (other.digests.size() != own.digests.size()) return Error{"the other site has sent a wrong number of digests"};
    for (std::size_t i = 0; i < own.digests.size(); ++i) {
        if (!own.can_compare(other, i)) {
            postpone(current_.batch.keys[i], attempts_[i] + 1, now_us);
            continue;
        }
        ++compared_;
        if (own.digests[i] != other.digests[i]) note_difference(current_.batch.keys[i]);
    }
    return enter(&SiteVerifier::choose_batch);
}

// A change is stable after two rounds of heartbeats.
void SiteVerifier::postpone(const std::string& key, int attempts, std::int64_t now_us) {
    constexpr int kMaxAttempts = 4;
    constexpr std::int64_t kRetryDelayUs = 330'000;
    if (attempts == kMaxAttempts) {
        ++skipped_;
        return;
    }
    retries_.push_back({key, attempts, now_us + kRetryDelayUs});
    retry_bytes_ += sizeof(Retry) + key.size();
}

void SiteVerifier::note_difference(const std::string& key) {
    constexpr std::size_t kMaxNamedKeys = 100;
    constexpr std::size_t kMaxLoggedBytes = 128;
    if (different_++ == 0) {
        log_warning(
            "SITE VERIFY: shared keys differ from those of site '{}', first {}. Delete and write them again, or "
            "replace one site with SITE FORGET and SITE JOIN with DISCARD",
            peer_.name(), user_data(quoted(Bytes{key}.substr(0, kMaxLoggedBytes))));
    }
    if (named_keys_.size() < kMaxNamedKeys && access_.allows(key, Use::read)) named_keys_.push_back(key);
}

void SiteVerifier::write_reply(Reply& out) {
    out.map(4);
    out.bulk("compared");
    out.integer(compared_);
    out.bulk("skipped");
    out.integer(skipped_);
    out.bulk("different");
    out.integer(different_);
    out.bulk("keys");
    out.array(named_keys_.size());
    for (const std::string& key : named_keys_) out.bulk(key);
}

}  // namespace

// SITE VERIFY name
Status site_verify(SiteService& service, Context& cx) {
    const auto name = cx.args.next<Bytes>();
    if (service.site().get() == nullptr) return kNotInGroup;
    KEEL_TRY(with_code("ERR ", service.site().check_links()));
    if (service.site()->group().find_active(name) == nullptr) return Error{"ERR the group has no such site"};
    KEEL_TRY(const SitePeer peer, with_code("ERR ", find_site_peer(cx.settings.sites, name)));
    return service.tasks().start(cx, TaskKind::for_client,
                                 std::make_unique<SiteVerifier>(service, peer, cx.key_access(0)));
}

}  // namespace keel::sites
