// SPDX-License-Identifier: BSD-3-Clause
//
// Selects the source of the S3 credentials, and renews them. docs/reference/keel-backup.md has the order of the sources.
//
// Invariants:
//   1. The source is selected once. If it fails, no other is tried, because that would be another identity.
//   2. The instance metadata service is used only with --instance-role.
//
// Not here: the protocols of the sources (credential_providers.h).
#pragma once

#include <memory>
#include <mutex>

#include "tools/backup/store/credential_providers.h"
#include "tools/backup/store/object_store.h"

namespace keel::backup::s3 {

// Thread-safe.
class CredentialSource {
  public:
    // `is_cached`: the provider is asked again only when its credentials are about to expire, or were rejected.
    CredentialSource(CredentialProvider provider, bool is_cached)
        : provider_(std::move(provider)), is_cached_(is_cached) {}

    // If a renewal fails, returns the previous credentials until they expire.
    [[nodiscard]] Result<Credentials> current(UnixMs now);
    // The service no longer accepts these.
    void reject(const Credentials& credentials);
    [[nodiscard]] bool has_succeeded();

  private:
    const CredentialProvider provider_;
    const bool is_cached_;
    std::mutex mutex_;
    std::optional<Credentials> credentials_;
    UnixMs renew_ms_ = 0;
};

// The profile that applies to this run. It is empty if --instance-role or the variables give the credentials.
[[nodiscard]] Result<Profile> select_profile(const StoreOptions& options, const Environment& environment);
// Sends no request, and starts no process.
[[nodiscard]] Result<std::unique_ptr<CredentialSource>> open_credentials(const StoreOptions& options,
                                                                         const ProviderSettings& settings);

}  // namespace keel::backup::s3
