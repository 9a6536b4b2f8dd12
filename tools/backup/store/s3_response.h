// SPDX-License-Identifier: BSD-3-Clause
//
// Interprets S3's responses: listings and errors.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/backup/store/http_client.h"
#include "tools/backup/store/object_store.h"

namespace keel::backup::s3 {

struct ListingPage {
    std::vector<ObjectStore::Entry> entries;  // without the prefix. A page may be empty although others follow
    std::string next_token;                   // empty on the last page
};

// None: this is not a complete ListObjectsV2 result.
[[nodiscard]] std::optional<ListingPage> parse_listing(Bytes xml, Bytes prefix);

[[nodiscard]] bool is_missing_object(const HttpResponse& response);
[[nodiscard]] bool is_transient(const HttpResponse& response);
// The service does not implement a header of the request.
[[nodiscard]] bool is_not_implemented(const HttpResponse& response);
// The credentials have expired or were revoked, so new ones may work.
[[nodiscard]] bool rejects_credentials(const HttpResponse& response);
// Quotes only the code and the message: other elements of an error repeat the request, with its session token.
[[nodiscard]] std::string describe_failure(const HttpResponse& response, Bytes region);

}  // namespace keel::backup::s3
