// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/object_store.h"

#include "tools/backup/store/directory_store.h"
#include "tools/backup/store/s3_store.h"

namespace keel::backup {

bool is_storable_name(Bytes name) {
    return !name.empty() && name.front() != '/' && name.back() != '/' &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789/-") == Bytes::npos;
}

Result<std::unique_ptr<ObjectStore>> open_store(const StoreOptions& options) {
    const std::string& location = options.location;
    if (location.starts_with("s3://")) return s3::open_bucket_store(options);
    // A mistyped URL must not become a local directory.
    if (location.empty() || location.find("://") != std::string::npos || lower(location).starts_with("s3:")) {
        return Error{"the archive must be a directory or s3://BUCKET/PREFIX; give an S3 server's URL with --endpoint"};
    }
    if (!options.endpoint.empty() || !options.region.empty() || !options.credentials_file.empty() ||
        !options.ca_file.empty()) {
        return Error{"--endpoint, --region, --credentials-file and --s3-cacert need an s3://BUCKET/PREFIX archive"};
    }
    if (options.instance_role || !(options.addressing + options.sse + options.kms_key).empty() || options.retry_ms != 0)
        return Error{"--instance-role and the --s3-* options need an s3://BUCKET/PREFIX archive"};
    return open_directory_store(options);
}

}  // namespace keel::backup
