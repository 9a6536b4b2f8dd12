// SPDX-License-Identifier: BSD-3-Clause
//
// The URL and region of an archive in S3, from the options, the AWS_* variables and the profile.
#pragma once

#include <string>

#include "tools/backup/store/aws_settings.h"
#include "tools/backup/store/object_store.h"

namespace keel::backup::s3 {

struct Location {
    std::string scheme;       // http or https
    std::string host;         // with the port, if one is given
    std::string bucket_path;  // "/BUCKET", or empty if the bucket is part of the host name
    std::string bucket;
    std::string prefix;  // empty, or ends with a slash; not encoded
    std::string region;
};

// `options.location` begins with s3://.
[[nodiscard]] Result<Location> resolve_location(const StoreOptions& options, const Environment& environment,
                                                const Profile& profile);

}  // namespace keel::backup::s3
