// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_credentials.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>

#include "tools/backup/store/posix_file.h"

namespace keel::backup::s3 {
namespace {

bool is_valid(const Credentials& credentials) {
    const std::string in_headers = credentials.access_key + credentials.session_token;
    return !credentials.access_key.empty() && !credentials.secret_key.empty() &&
           std::all_of(in_headers.begin(), in_headers.end(), [](unsigned char c) { return c > ' '; });
}

bool is_regular_file(const std::string& path) {
    struct stat status = {};
    return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

Result<Credentials> read_profile(const std::string& path, const std::string& profile) {
    KEEL_TRY(const auto lines, posix::read_lines(path));
    Credentials credentials;
    Bytes section = "default";
    for (const Bytes line : lines) {
        if (line.starts_with('[')) section = posix::trim_blanks(line.substr(1, line.find(']') - 1));
        const std::size_t equals = line.find('=');
        if (section != profile || equals == Bytes::npos) continue;
        const std::string name = lower(posix::trim_blanks(line.substr(0, equals)));
        const Bytes value = posix::trim_blanks(line.substr(equals + 1));
        if (name == "aws_access_key_id") credentials.access_key = value;
        if (name == "aws_secret_access_key") credentials.secret_key = value;
        if (name == "aws_session_token") credentials.session_token = value;
    }
    if (is_valid(credentials)) return credentials;
    return Error{fmt::format("{} has no valid aws_access_key_id and aws_secret_access_key in [{}]", path, profile)};
}

Result<std::string> find_credentials_file(const Environment& environment) {
    std::string path = environment("AWS_SHARED_CREDENTIALS_FILE");
    if (!path.empty()) return path;
    const std::string home = environment("HOME");
    path = home + "/.aws/credentials";
    if (!home.empty() && is_regular_file(path)) return path;
    return Error{"no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give --credentials-file"};
}

}  // namespace

Result<std::unique_ptr<CredentialSource>> CredentialSource::open(const std::string& file,
                                                                 const Environment& environment) {
    auto source = std::make_unique<CredentialSource>();
    source->credentials_ = {environment("AWS_ACCESS_KEY_ID"), environment("AWS_SECRET_ACCESS_KEY"),
                            environment("AWS_SESSION_TOKEN")};
    if (file.empty() && source->credentials_ != Credentials{}) {
        if (is_valid(source->credentials_)) return source;
        return Error{"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must both be set, without blanks"};
    }
    KEEL_TRY(source->path_, file.empty() ? find_credentials_file(environment) : file);
    source->profile_ = environment("AWS_PROFILE");
    if (source->profile_.empty()) source->profile_ = "default";
    KEEL_TRY(source->credentials_, read_profile(source->path_, source->profile_));
    return source;
}

Credentials CredentialSource::current() {
    const std::lock_guard lock{mutex_};
    // A pipe can be read only once.
    if (is_regular_file(path_)) credentials_ = read_profile(path_, profile_).value_or(credentials_);
    return credentials_;
}

}  // namespace keel::backup::s3
