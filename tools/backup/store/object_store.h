// SPDX-License-Identifier: BSD-3-Clause
//
// Where an archive's objects are kept: a directory or an S3 bucket. Names consist of [a-z0-9/-].
//
// Invariants:
//   1. An object is complete and durable once it is visible, and is never overwritten.
//   2. All methods may be called from several threads. Transient failures are retried for a while.
//   3. An Error means that the outcome is unknown. It never stands for a missing object, and contains no secret.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "persistence/temp_file.h"

namespace keel::backup {

struct StoreOptions {
    std::string location;  // a directory, or s3://bucket/prefix
    std::string endpoint;
    std::string region;
    std::string credentials_file;
    std::string ca_file;
    bool instance_role = false;
    std::string addressing;  // path or virtual; empty: by the endpoint
    std::string sse;
    std::string kms_key;
    std::int64_t retry_ms = 0;                     // 0: the default
    bool for_writing = false;                      // creates a missing directory
    const std::atomic<bool>* cancelled = nullptr;  // when true, transfers and retries end with an error
};

class ObjectStore {
  public:
    struct Entry {
        std::string name;
        std::uint64_t size = 0;
    };

    virtual ~ObjectStore() = default;
    // All objects, in any order.
    [[nodiscard]] virtual Status list(const std::function<void(const Entry&)>& visit) = 0;
    // False: the name exists, possibly from an earlier attempt of this call.
    [[nodiscard]] virtual Result<bool> create(const std::string& name, const TempFile& content) = 0;
    // Replaces the contents of `content`. False: there is no such object.
    [[nodiscard]] virtual Result<bool> download(const std::string& name, TempFile& content) = 0;
    // The first bytes of an object, or all of a shorter one. None: there is no such object.
    [[nodiscard]] virtual Result<std::optional<std::string>> read_start(const std::string& name, std::size_t size) = 0;
    // A missing object is no error.
    [[nodiscard]] virtual Status remove(const std::string& name) = 0;
};

// Files and keys with other names are not listed.
[[nodiscard]] bool is_storable_name(Bytes name);

[[nodiscard]] Result<std::unique_ptr<ObjectStore>> open_store(const StoreOptions& options);

}  // namespace keel::backup
