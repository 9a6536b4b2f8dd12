// SPDX-License-Identifier: BSD-3-Clause
//
// Objects in an S3 bucket. It uses ListObjectsV2, GetObject, DeleteObject, and PutObject with `If-None-Match: *`.
//
// A transient failure is retried with exponential backoff, for up to 3.1 s of waiting. A timeout is retried only once.
#pragma once

#include "tools/backup/store/object_store.h"

namespace keel::backup::s3 {

// Sends no request.
[[nodiscard]] Result<std::unique_ptr<ObjectStore>> open_bucket_store(const StoreOptions& options);

}  // namespace keel::backup::s3
