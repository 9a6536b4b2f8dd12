// SPDX-License-Identifier: BSD-3-Clause
//
// The protocols that return temporary AWS credentials: web identity (STS), credential_process, the container endpoint
// of ECS and EKS, and the instance metadata service (IMDSv2).
//
// Invariants:
//   1. Creating a provider sends no request. Each call fetches new credentials, and reads token files again.
//   2. An error quotes neither a token nor a reply, which can contain secrets.
#pragma once

#include <atomic>

#include "protocol/base/clock.h"
#include "tools/backup/store/aws_settings.h"

namespace keel::backup::s3 {

struct Credentials {
    std::string access_key;
    std::string secret_key;
    std::string session_token;
    UnixMs expiry_ms = 0;  // 0: none

    [[nodiscard]] bool is_valid() const;
    bool operator==(const Credentials&) const = default;
};

using CredentialProvider = std::function<Result<Credentials>()>;

struct ProviderSettings {
    Environment environment;
    Profile profile{};
    std::string region{};
    std::string ca_bundle{};
    const std::atomic<bool>* cancelled = nullptr;
};

struct WebIdentity {
    std::string role_arn;
    std::string token_file;
    std::string session_name;
};

[[nodiscard]] Result<Url> sts_url(const ProviderSettings& settings);
// None: the variables name no endpoint.
[[nodiscard]] Result<std::optional<Url>> container_url(const Environment& environment);
[[nodiscard]] Result<Url> instance_metadata_url(const Environment& environment);

[[nodiscard]] Result<CredentialProvider> web_identity_provider(const WebIdentity& identity,
                                                               const ProviderSettings& settings);
[[nodiscard]] Result<CredentialProvider> process_provider(Bytes command, const std::atomic<bool>* cancelled);
[[nodiscard]] CredentialProvider container_provider(const Url& url, const ProviderSettings& settings);
[[nodiscard]] Result<CredentialProvider> instance_role_provider(const ProviderSettings& settings);

}  // namespace keel::backup::s3
