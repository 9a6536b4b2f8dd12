// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_location.h"

namespace keel::backup::s3 {
namespace {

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
    if (contains("//") || contains("/./") || contains("/../") || has_control_character(path)) {
        return Error{"the prefix in s3://BUCKET/PREFIX must not contain //, /./, /../ or control characters"};
    }
    location.prefix = path.substr(1);
    return {};
}

Result<Url> parse_endpoint(Bytes text) {
    while (text.ends_with('/')) text.remove_suffix(1);
    auto url = parse_url(text);
    if (url && is_alphanumeric_or("/.-_~", url->path + '/')) return *std::move(url);
    // The URL is not quoted, because it may contain a password.
    return Error{"--endpoint or AWS_ENDPOINT_URL must have the form https://HOST[:PORT] or http://HOST[:PORT]"};
}

Result<bool> uses_virtual_host(Bytes addressing, const std::string& bucket, bool is_aws) {
    const bool is_lower_case = lower(bucket) == bucket;
    // The wildcard certificate of AWS matches only a bucket name that is a single DNS label.
    if (addressing.empty()) return is_aws && is_lower_case && is_alphanumeric_or("-", bucket);
    if (addressing == "path") return false;
    if (addressing != "virtual") return Error{"--s3-addressing must be path or virtual"};
    if (is_lower_case && is_alphanumeric_or(".-", bucket)) return true;
    return Error{"--s3-addressing virtual needs a bucket name that is valid in a host name"};
}

}  // namespace

Result<Location> resolve_location(const StoreOptions& options, const Environment& environment, const Profile& profile) {
    Location location;
    KEEL_TRY(parse_bucket_and_prefix(options.location, location));
    location.region = first_nonempty({options.region, environment("AWS_REGION"), environment("AWS_DEFAULT_REGION"),
                                      profile.get("region"), "us-east-1"});
    if (!is_alphanumeric_or("-_", location.region)) return Error{"invalid S3 region '" + location.region + "'"};
    const std::string endpoint = first_nonempty({options.endpoint, environment("AWS_ENDPOINT_URL_S3"),
                                                 environment("AWS_ENDPOINT_URL"), profile.get("endpoint_url")});
    KEEL_TRY(const Url url, parse_endpoint(endpoint.empty() ? "https://" + aws_host("s3", location.region) : endpoint));
    KEEL_TRY(const bool is_virtual, uses_virtual_host(options.addressing, location.bucket, endpoint.empty()));
    location.scheme = url.scheme;
    location.host = is_virtual ? location.bucket + '.' + url.host : url.host;
    location.bucket_path = is_virtual ? url.path : url.path + '/' + location.bucket;
    return location;
}

}  // namespace keel::backup::s3
