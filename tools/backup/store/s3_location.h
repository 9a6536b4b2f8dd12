// SPDX-License-Identifier: BSD-3-Clause
//
// The URL and region of an archive in S3, from the options and the AWS_* variables.
#pragma once

#include <functional>
#include <string>

#include "tools/backup/store/object_store.h"

namespace keel::backup::s3 {

// Returns the value of an environment variable, or "".
using Environment = std::function<std::string(const char* name)>;

struct Location {
    std::string scheme;       // http or https
    std::string host;         // with the port, if one is given
    std::string bucket_path;  // "/BUCKET", or empty if the bucket is part of the host name
    std::string bucket;
    std::string prefix;  // empty, or ends with a slash; not encoded
    std::string region;
};

// `options.location` begins with s3://.
[[nodiscard]] Result<Location> resolve_location(const StoreOptions& options, const Environment& environment);

}  // namespace keel::backup::s3
