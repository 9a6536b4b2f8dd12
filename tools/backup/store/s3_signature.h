// SPDX-License-Identifier: BSD-3-Clause
//
// AWS Signature Version 4. libcurl's own signing is not used, because how it canonicalizes a URL depends on its version.
#pragma once

#include <ctime>
#include <string>

#include "tools/backup/store/credential_providers.h"
#include "tools/backup/store/http_client.h"

namespace keel::backup::s3 {

// Percent-encodes all but the unreserved characters and those in `kept`.
[[nodiscard]] std::string uri_encode(Bytes text, Bytes kept = "");

// The SHA-256 of the request's body, in hexadecimal.
[[nodiscard]] Result<std::string> hash_body(const HttpRequest& request);

// The value of Content-MD5. Empty if OpenSSL offers no MD5, as in FIPS mode.
[[nodiscard]] Result<std::string> content_md5(const TempFile& body);

// Adds the Host, x-amz-* and Authorization headers. The query must be sorted by name.
void sign_request(HttpRequest& request, Bytes body_hash, const Credentials& credentials, Bytes region, std::time_t now);

}  // namespace keel::backup::s3
