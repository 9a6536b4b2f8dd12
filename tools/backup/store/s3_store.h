// SPDX-License-Identifier: BSD-3-Clause
//
// Objects in an S3 bucket. It uses ListObjectsV2, GetObject, DeleteObject, and PutObject with `If-None-Match: *`.
//
// A transient failure is retried with exponential backoff, for --s3-retry-time after the first failure.
#pragma once

#include "tools/backup/store/object_store.h"

namespace keel::backup::s3 {

// Sends no request.
[[nodiscard]] Result<std::unique_ptr<ObjectStore>> open_bucket_store(const StoreOptions& options);

}  // namespace keel::backup::s3
