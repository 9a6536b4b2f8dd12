// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_response.h"

#include <fmt/format.h>

#include <algorithm>
#include <pugixml.hpp>

namespace keel::backup::s3 {
namespace {

std::string error_element(const HttpResponse& response, const char* name) {
    constexpr std::size_t kMaxElementBytes = 300;
    pugi::xml_document document;
    if (!document.load_buffer(response.body.data(), response.body.size())) return {};
    return std::string{Bytes{document.child("Error").child_value(name)}.substr(0, kMaxElementBytes)};
}

std::string bucket_region(const HttpResponse& response) {
    const auto header = response.headers.find("x-amz-bucket-region");
    return header != response.headers.end() ? header->second : error_element(response, "Region");
}

}  // namespace

std::optional<ListingPage> parse_listing(Bytes xml, Bytes prefix) {
    pugi::xml_document document;
    if (!document.load_buffer(xml.data(), xml.size())) return std::nullopt;
    const pugi::xml_node result = document.child("ListBucketResult");
    ListingPage page;
    if (Bytes{result.child_value("IsTruncated")} != "false") {
        page.next_token = result.child_value("NextContinuationToken");
        if (page.next_token.empty()) return std::nullopt;
    }
    for (const pugi::xml_node object : result.children("Contents")) {
        const Bytes key = object.child_value("Key");
        if (!key.starts_with(prefix)) return std::nullopt;
        const Bytes name = key.substr(prefix.size());
        if (is_storable_name(name))
            page.entries.push_back({std::string{name}, object.child("Size").text().as_ullong()});
    }
    return page;
}

// A missing bucket and a misconfigured proxy also give 404.
bool is_missing_object(const HttpResponse& response) {
    return response.status == 404 && error_element(response, "Code") == "NoSuchKey";
}

bool is_transient(const HttpResponse& response) {
    switch (response.status) {
        case 0:
        case 200:  // with a body that cannot be parsed
        case 408:
        case 409:  // ConditionalRequestConflict: a concurrent request for the same name
        case 429: return true;
        case 400: {
            const std::string code = error_element(response, "Code");
            return code == "RequestTimeout" || code == "IncompleteBody" || code == "XAmzContentSHA256Mismatch" ||
                   code == "BadDigest";
        }
        default: return response.status >= 500 && response.status != 501;
    }
}

bool is_not_implemented(const HttpResponse& response) {
    return response.status == 501 || (response.status == 400 && error_element(response, "Code") == "NotImplemented");
}

bool rejects_credentials(const HttpResponse& response) {
    const std::string code = error_element(response, "Code");
    return code == "ExpiredToken" || code == "InvalidToken" || code == "TokenRefreshRequired" ||
           code == "InvalidAccessKeyId";
}

std::string describe_failure(const HttpResponse& response, Bytes region) {
    if (response.status == 0) return response.failure;
    std::string text = fmt::format("HTTP {}", response.status);
    const std::string code = error_element(response, "Code");
    const std::string message = error_element(response, "Message");
    const std::string actual_region = bucket_region(response);
    if (!code.empty()) text += " " + code;
    if (!message.empty()) text += " (" + message + ")";
    if (!actual_region.empty() && actual_region != region) {
        text += fmt::format("; the bucket is not in {}: use --region {}", region, actual_region);
    } else if (code == "NoSuchBucket") {
        text += "; create the bucket first";
    } else if (code == "SecondLevelDomainForbidden" || code == "PathStyleDomainForbidden") {
        text += "; use --s3-addressing virtual";
    } else if (code == "RequestTimeTooSkewed") {
        text += "; correct this machine's clock";
    } else if (code.empty() && response.status < 500) {
        text += " without a valid S3 response; check --endpoint";
    }
    std::replace_if(
        text.begin(), text.end(), [](unsigned char c) { return c < ' '; }, ' ');
    return text;
}

}  // namespace keel::backup::s3
