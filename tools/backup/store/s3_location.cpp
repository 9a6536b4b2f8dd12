// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_location.h"

#include <algorithm>
#include <cctype>

namespace keel::backup::s3 {
namespace {

bool is_alphanumeric_or(Bytes others, Bytes text) {
    return !text.empty() && std::all_of(text.begin(), text.end(), [others](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 || others.find(c) != Bytes::npos;
    });
}

std::string first_nonempty(std::initializer_list<std::string> values) {
    for (const std::string& value : values) {
        if (!value.empty()) return value;
    }
    return {};
}

Status parse_bucket_and_prefix(Bytes url, Location& location) {
    url.remove_prefix(Bytes{"s3://"}.size());
    while (url.ends_with('/')) url.remove_suffix(1);
    location.bucket = url.substr(0, url.find('/'));
    if (!is_alphanumeric_or(".-_", location.bucket) || location.bucket.front() == '.') {
        return Error{"the bucket name in s3://BUCKET/PREFIX is invalid; give an S3 server's URL with --endpoint"};
    }
    const std::string path = std::string{url.substr(location.bucket.size())} + '/';
    const auto contains = [&](Bytes part) { return path.find(part) != std::string::npos; };
    // Proxies and some servers normalize such paths, and XML listings cannot contain control characters.
    if (contains("//") || contains("/./") || contains("/../") ||
        std::any_of(path.begin(), path.end(), [](unsigned char c) { return c < ' '; })) {
        return Error{"the prefix in s3://BUCKET/PREFIX must not contain //, /./, /../ or control characters"};
    }
    location.prefix = path.substr(1);
    return {};
}

Status use_endpoint(Bytes url, Location& location) {
    while (url.ends_with('/')) url.remove_suffix(1);
    const std::size_t separator = url.find("://");
    location.scheme = lower(url.substr(0, separator));
    const Bytes rest = separator == Bytes::npos ? "" : url.substr(separator + 3);
    location.host = rest.substr(0, rest.find('/'));
    location.bucket_path = std::string{rest.substr(location.host.size())} + '/' + location.bucket;
    if ((location.scheme != "http" && location.scheme != "https") || !is_alphanumeric_or(".-_:[]", location.host) ||
        !is_alphanumeric_or("/.-_~", location.bucket_path)) {
        // The URL is not quoted, because it may contain a password.
        return Error{"--endpoint or AWS_ENDPOINT_URL must have the form https://HOST[:PORT] or http://HOST[:PORT]"};
    }
    return {};
}

void use_aws(Location& location) {
    location.scheme = "https";
    location.host = "s3." + location.region + ".amazonaws.com" + (location.region.starts_with("cn-") ? ".cn" : "");
    // The wildcard certificate of AWS matches only a bucket name that is a single DNS label.
    if (is_alphanumeric_or("-", location.bucket) && lower(location.bucket) == location.bucket) {
        location.host = location.bucket + '.' + location.host;
    } else {
        location.bucket_path = '/' + location.bucket;
    }
}

}  // namespace

Result<Location> resolve_location(const StoreOptions& options, const Environment& environment) {
    Location location;
    KEEL_TRY(parse_bucket_and_prefix(options.location, location));
    location.region =
        first_nonempty({options.region, environment("AWS_REGION"), environment("AWS_DEFAULT_REGION"), "us-east-1"});
    if (!is_alphanumeric_or("-_", location.region)) return Error{"invalid S3 region '" + location.region + "'"};
    const std::string endpoint =
        first_nonempty({options.endpoint, environment("AWS_ENDPOINT_URL_S3"), environment("AWS_ENDPOINT_URL")});
    if (endpoint.empty()) {
        use_aws(location);
    } else {
        KEEL_TRY(use_endpoint(endpoint, location));
    }
    return location;
}

}  // namespace keel::backup::s3
