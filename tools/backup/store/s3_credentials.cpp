// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_credentials.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <limits>

namespace keel::backup::s3 {
namespace {

constexpr std::int64_t kRenewAheadMs = 5 * 60'000;
constexpr std::int64_t kRenewRetryMs = 10'000;

using OpenedSource = Result<std::unique_ptr<CredentialSource>>;

bool is_regular_file(const std::string& path) {
    struct stat status = {};
    return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

Credentials variable_keys(const Environment& environment) {
    return {environment("AWS_ACCESS_KEY_ID"), environment("AWS_SECRET_ACCESS_KEY"), environment("AWS_SESSION_TOKEN")};
}

Credentials profile_keys(const Profile& profile) {
    return {profile.get("aws_access_key_id"), profile.get("aws_secret_access_key"), profile.get("aws_session_token")};
}

OpenedSource cached_source(Result<CredentialProvider> provider) {
    if (!provider) return provider.error();
    return std::make_unique<CredentialSource>(*std::move(provider), true);
}

// The file is read for each request. While it is missing or incomplete, the last valid keys apply.
OpenedSource file_source(const Profile& profile) {
    if (!profile_keys(profile).is_valid()) {
        return Error{fmt::format("{} has no valid aws_access_key_id and aws_secret_access_key in [{}]",
                                 profile.keys_file, profile.name)};
    }
    auto read = [profile, keys = profile_keys(profile)]() mutable -> Result<Credentials> {
        Profile again{profile.name, {}, {}};
        // A pipe can be read only once.
        if (is_regular_file(profile.keys_file) && read_profile(profile.keys_file, again).value_or(false) &&
            profile_keys(again).is_valid())
            keys = profile_keys(again);
        return keys;
    };
    return std::make_unique<CredentialSource>(std::move(read), false);
}

// Null if the profile says nothing about credentials.
OpenedSource profile_source(const ProviderSettings& settings) {
    const Profile& profile = settings.profile;
    if (!profile.keys_file.empty()) return file_source(profile);
    if (const std::string file = profile.get("web_identity_token_file"); !file.empty()) {
        return cached_source(
            web_identity_provider({profile.get("role_arn"), file, profile.get("role_session_name")}, settings));
    }
    for (const char* const setting : {"role_arn", "sso_session", "sso_start_url", "login_session"}) {
        if (profile.get(setting).empty()) continue;
        return Error{
            fmt::format("{} in the profile {} is not supported: select a profile whose credential_process is "
                        "'aws configure export-credentials --profile {}'",
                        setting, profile.name, profile.name)};
    }
    if (const std::string command = profile.get("credential_process"); !command.empty())
        return cached_source(process_provider(command, settings.cancelled));
    return std::unique_ptr<CredentialSource>{};
}

}  // namespace

Result<Credentials> CredentialSource::current(UnixMs now) {
    const std::lock_guard lock{mutex_};
    if (is_cached_ && credentials_ && now < renew_ms_) return *credentials_;
    Result<Credentials> renewed = provider_();
    if (renewed) credentials_ = *renewed;
    const UnixMs expiry_ms = credentials_ ? credentials_->expiry_ms : 0;
    if (!renewed) {
        if (!credentials_ || (expiry_ms != 0 && expiry_ms <= now)) return renewed;
        renew_ms_ = expiry_ms == 0 ? now + kRenewRetryMs : std::min(now + kRenewRetryMs, expiry_ms);
    } else if (expiry_ms == 0) {
        renew_ms_ = std::numeric_limits<UnixMs>::max();
    } else if (expiry_ms <= now) {  // the service decides: a clock may be wrong
        renew_ms_ = now + kRenewRetryMs;
    } else {
        renew_ms_ = expiry_ms - std::min(kRenewAheadMs, (expiry_ms - now) / 2);
    }
    return *credentials_;
}

void CredentialSource::reject(const Credentials& credentials) {
    const std::lock_guard lock{mutex_};
    if (credentials_ != credentials) return;
    credentials_->expiry_ms = 1;
    renew_ms_ = 0;
}

bool CredentialSource::has_succeeded() {
    const std::lock_guard lock{mutex_};
    return credentials_.has_value();
}

Result<Profile> select_profile(const StoreOptions& options, const Environment& environment) {
    const bool has_variables = options.credentials_file.empty() && variable_keys(environment) != Credentials{};
    if (options.instance_role || has_variables) return Profile{};
    return load_profile(options.credentials_file, environment);
}

OpenedSource open_credentials(const StoreOptions& options, const ProviderSettings& settings) {
    const Environment& environment = settings.environment;
    const bool has_file = !options.credentials_file.empty();
    if (options.instance_role) {
        if (has_file) return Error{"--instance-role and --credentials-file exclude each other"};
        return cached_source(instance_role_provider(settings));
    }
    if (const Credentials keys = variable_keys(environment); !has_file && keys != Credentials{}) {
        if (!keys.is_valid())
            return Error{"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must both be set, without blanks"};
        return cached_source(CredentialProvider{[keys] { return Result<Credentials>{keys}; }});
    }
    KEEL_TRY(auto source, profile_source(settings));
    if (source) return source;
    if (has_file) {
        return Error{fmt::format("{} has no valid aws_access_key_id and aws_secret_access_key in [{}]",
                                 options.credentials_file, settings.profile.name)};
    }
    if (const std::string file = environment("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty()) {
        return cached_source(
            web_identity_provider({environment("AWS_ROLE_ARN"), file, environment("AWS_ROLE_SESSION_NAME")}, settings));
    }
    KEEL_TRY(const std::optional<Url> container, container_url(environment));
    if (container) return cached_source(container_provider(*container, settings));
    return Error{
        "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give --credentials-file or, on EC2, "
        "--instance-role"};
}

}  // namespace keel::backup::s3
