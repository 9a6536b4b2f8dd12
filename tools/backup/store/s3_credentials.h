// SPDX-License-Identifier: BSD-3-Clause
//
// S3 credentials, from the first of: --credentials-file, AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY,
// AWS_SHARED_CREDENTIALS_FILE, ~/.aws/credentials. AWS_PROFILE selects the section of a file.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "tools/backup/store/s3_location.h"

namespace keel::backup::s3 {

struct Credentials {
    std::string access_key;
    std::string secret_key;
    std::string session_token;

    bool operator==(const Credentials&) const = default;
};

class CredentialSource {
  public:
    [[nodiscard]] static Result<std::unique_ptr<CredentialSource>> open(const std::string& file,
                                                                        const Environment& environment);

    // Reads the file again. While it is missing or incomplete, returns the last valid credentials. Thread-safe.
    [[nodiscard]] Credentials current();

  private:
    std::string path_;  // empty if the credentials come from the environment
    std::string profile_;
    std::mutex mutex_;
    Credentials credentials_;
};

}  // namespace keel::backup::s3
