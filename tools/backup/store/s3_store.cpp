// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_store.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <thread>

#include "protocol/base/log.h"
#include "protocol/base/single_line.h"
#include "tools/backup/store/posix_file.h"
#include "tools/backup/store/s3_credentials.h"
#include "tools/backup/store/s3_location.h"
#include "tools/backup/store/s3_response.h"
#include "tools/backup/store/s3_signature.h"
#include "tools/backup/time_text.h"

namespace keel::backup::s3 {
namespace {

constexpr std::int64_t kDefaultRetryMs = 60'000;
constexpr int kFirstBackoffMs = 100;
constexpr int kMaxBackoffMs = 3200;

using HttpHeaders = std::map<std::string, std::string>;

struct BucketSettings {
    Location location;
    HttpHeaders upload_headers;
    std::string ca_file;
};

class BucketStore final : public ObjectStore {
  public:
    BucketStore(BucketSettings settings, std::unique_ptr<CredentialSource> credentials, const StoreOptions& options)
        : location_(std::move(settings.location)),
          upload_headers_(std::move(settings.upload_headers)),
          retry_ms_(options.retry_ms != 0 ? options.retry_ms : kDefaultRetryMs),
          credentials_(std::move(credentials)),
          http_(std::move(settings.ca_file), options.cancelled) {}

    Status list(const std::function<void(const Entry&)>& visit) override {
        std::string token;
        do {
            KEEL_TRY(ListingPage page, list_page(token));
            for (const Entry& entry : page.entries) visit(entry);
            token = std::move(page.next_token);
        } while (!token.empty());
        return {};
    }

    Result<bool> create(const std::string& name, const TempFile& content) override {
        HttpRequest request = make_request("PUT", name);
        request.headers = upload_headers_;
        request.body = &content;
        KEEL_TRY(const std::string md5, content_md5(content));  // a bucket with Object Lock requires it
        if (!md5.empty()) request.headers["content-md5"] = md5;
        if (lacks_conditions_) return create_unconditionally(name, request);
        HttpRequest conditional = request;
        conditional.headers["if-none-match"] = "*";
        const auto response = send(conditional, [](const HttpResponse& r) {
            return r.status / 100 == 2 || r.status == 412 || is_not_implemented(r);
        });
        if (!response) return failure("write", name, response.error());
        return is_not_implemented(*response) ? create_unconditionally(name, request) : response->status != 412;
    }

    Result<bool> download(const std::string& name, TempFile& content) override {
        HttpRequest request = make_request("GET", name);
        request.download = &content;
        const auto response =
            send(request, [](const HttpResponse& r) { return r.status == 200 || is_missing_object(r); });
        if (!response) return failure("read", name, response.error());
        return response->status == 200;
    }

    Result<std::optional<std::string>> read_start(const std::string& name, std::size_t size) override {
        HttpRequest request = make_request("GET", name);
        request.headers["range"] = fmt::format("bytes=0-{}", std::max<std::size_t>(size, 1) - 1);
        request.max_response_bytes = size;  // a server may ignore the range
        auto response = send(request, [](const HttpResponse& r) {
            return r.status == 200 || r.status == 206 || r.status == 416 || is_missing_object(r);
        });
        if (!response) return failure("read", name, response.error());
        if (response->status == 404) return std::optional<std::string>{};
        if (response->status == 416) response->body.clear();  // an empty object satisfies no range
        return std::optional{std::move(response->body)};
    }

    Status remove(const std::string& name) override {
        const auto response = send(make_request("DELETE", name),
                                   [](const HttpResponse& r) { return r.status / 100 == 2 || is_missing_object(r); });
        if (!response) return failure("remove", name, response.error());
        const auto marker = response->headers.find("x-amz-delete-marker");
        if (marker != response->headers.end() && marker->second == "true" && !is_versioned_.exchange(true)) {
            log_notice(
                "The bucket has versioning, so deleting frees no space without a lifecycle rule that expires "
                "noncurrent versions");
        }
        return {};
    }

  private:
    using Acceptor = std::function<bool(const HttpResponse&)>;

    // Looks for the object first, which misses only a writer that creates it at the same time.
    Result<bool> create_unconditionally(const std::string& name, const HttpRequest& request) {
        KEEL_TRY(const auto existing, read_start(name, 1));
        if (existing) return false;
        const auto response = send(request, [](const HttpResponse& r) { return r.status / 100 == 2; });
        if (!response) return failure("write", name, response.error());
        if (!lacks_conditions_.exchange(true))
            log_warning(
                "The storage service refuses If-None-Match: make sure that only one keel-backup writes to this "
                "archive");
        return true;
    }

    // An empty name addresses the bucket.
    [[nodiscard]] HttpRequest make_request(Bytes method, const std::string& name) const {
        HttpRequest request;
        request.method = method;
        request.scheme = location_.scheme;
        request.host = location_.host;
        request.path = location_.bucket_path;
        if (!name.empty()) request.path += '/' + uri_encode(location_.prefix + name, "/");
        if (request.path.empty()) request.path = "/";
        return request;
    }

    Result<ListingPage> list_page(const std::string& token) {
        HttpRequest request = make_request("GET", "");
        if (!token.empty()) request.query = "continuation-token=" + uri_encode(token) + '&';
        request.query += "list-type=2&prefix=" + uri_encode(location_.prefix);
        std::optional<ListingPage> page;
        const auto response = send(request, [&](const HttpResponse& r) {
            page = parse_listing(r.body, location_.prefix);
            // A server that ignores the token would return the same page forever.
            return r.status == 200 && page && (token.empty() || page->next_token != token);
        });
        if (!response) return failure("list", "", response.error());
        return std::move(*page);
    }

    // Returns the first response that `accept` returns true for.
    Result<HttpResponse> send(const HttpRequest& request, const Acceptor& accept) {
        KEEL_TRY(const std::string body_hash, hash_body(request));
        std::int64_t end_ms = 0;
        bool may_renew = true;
        for (int backoff_ms = kFirstBackoffMs;; backoff_ms = std::min(2 * backoff_ms, kMaxBackoffMs)) {
            KEEL_TRY(Result<HttpResponse> outcome, attempt(request, body_hash, accept, may_renew));
            if (end_ms == 0) {
                end_ms = steady_ms() + retry_ms_;
            } else if (steady_ms() >= end_ms) {
                return outcome;
            }
            if (outcome || http_.cancelled()) return outcome;
            if (backoff_ms == kMaxBackoffMs) report_retry(outcome.error());
            back_off(backoff_ms);
        }
    }

    // The outer error is final, and the inner one may pass.
    Result<Result<HttpResponse>> attempt(HttpRequest request, Bytes body_hash, const Acceptor& accept,
                                         bool& may_renew) {
        const auto transient = [](const Error& cause) { return Result<HttpResponse>{cause}; };
        const Result<Credentials> credentials = credentials_->current(wall_ms());
        if (!credentials && credentials_->has_succeeded()) return transient(credentials.error());
        if (!credentials) return credentials.error();
        sign_request(request, body_hash, *credentials, location_.region, std::time(nullptr));
        KEEL_TRY(HttpResponse response, http_.send(request));
        if (accept(response)) return Result<HttpResponse>{std::move(response)};
        Error cause{describe_failure(response, location_.region)};
        if (is_transient(response)) return transient(cause);
        if (rejects_credentials(response) && std::exchange(may_renew, false)) credentials_->reject(*credentials);
        const Result<Credentials> renewed = credentials_->current(wall_ms());
        if (!renewed) return transient(renewed.error());
        if (*renewed != *credentials) return transient(cause);
        return cause;
    }

    // On standard error, because standard output has the results of a command.
    void report_retry(const Error& cause) {
        const std::int64_t now_ms = steady_ms();
        std::int64_t due_ms = next_report_ms_;
        if (now_ms < due_ms || !next_report_ms_.compare_exchange_strong(due_ms, now_ms + kDefaultRetryMs)) return;
        const std::string line =
            fmt::format("Retrying a request to {}: {}\n", location_.host, single_line(cause.text()));
        std::fputs(line.c_str(), stderr);
    }

    void back_off(int max_ms) const {
        std::random_device random;
        const std::chrono::milliseconds delay{std::uniform_int_distribution{max_ms / 2, max_ms}(random)};
        const auto end = std::chrono::steady_clock::now() + delay;
        while (!http_.cancelled() && std::chrono::steady_clock::now() < end) {
            std::this_thread::sleep_for(std::chrono::milliseconds{10});
        }
    }

    Error failure(Bytes action, Bytes name, const Error& cause) const {
        return Error{
            fmt::format("cannot {} s3://{}/{}{}: {}", action, location_.bucket, location_.prefix, name, cause.text())};
    }

    const Location location_;
    const HttpHeaders upload_headers_;
    const std::int64_t retry_ms_;
    const std::unique_ptr<CredentialSource> credentials_;
    HttpClient http_;
    std::atomic<bool> lacks_conditions_{false};
    std::atomic<bool> is_versioned_{false};
    std::atomic<std::int64_t> next_report_ms_{0};
};

// Trimmed, because a secret that was read from a file often ends with a line break.
std::string process_variable(const char* name) {
    const char* const value = std::getenv(name);
    return std::string{posix::trim_blanks(value != nullptr ? value : "")};
}

Result<HttpHeaders> make_upload_headers(const StoreOptions& options) {
    HttpHeaders headers{{"content-type", "application/octet-stream"}};
    const std::string sse = options.sse.empty() && !options.kms_key.empty() ? "aws:kms" : options.sse;
    if (sse.empty()) return headers;
    if (sse != "AES256" && sse != "aws:kms" && sse != "aws:kms:dsse")
        return Error{"--s3-sse must be AES256, aws:kms or aws:kms:dsse"};
    headers["x-amz-server-side-encryption"] = sse;
    if (options.kms_key.empty()) return headers;
    if (sse == "AES256") return Error{"--s3-kms-key and --s3-sse AES256 exclude each other"};
    if (!is_alphanumeric_or(":/_-.", options.kms_key))
        return Error{"--s3-kms-key must be the ID, ARN or alias of a key"};
    headers["x-amz-server-side-encryption-aws-kms-key-id"] = options.kms_key;
    return headers;
}

}  // namespace

Result<std::unique_ptr<ObjectStore>> open_bucket_store(const StoreOptions& options) {
    BucketSettings bucket;
    KEEL_TRY(const Profile profile, select_profile(options, process_variable));
    KEEL_TRY(bucket.location, resolve_location(options, process_variable, profile));
    KEEL_TRY(bucket.upload_headers, make_upload_headers(options));
    const std::string bundle = first_nonempty({process_variable("AWS_CA_BUNDLE"), profile.get("ca_bundle")});
    const ProviderSettings provider{process_variable, profile, bucket.location.region, bundle, options.cancelled};
    KEEL_TRY(auto credentials, open_credentials(options, provider));
    if (bucket.location.scheme == "https") {
        bucket.ca_file = first_nonempty({options.ca_file, bundle});
    } else if (!options.ca_file.empty()) {
        return Error{"--s3-cacert needs an https:// endpoint"};
    }
    if (!bucket.ca_file.empty() && ::access(bucket.ca_file.c_str(), R_OK) != 0)
        return posix::last_error("read", bucket.ca_file);
    return std::unique_ptr<ObjectStore>{
        std::make_unique<BucketStore>(std::move(bucket), std::move(credentials), options)};
}

}  // namespace keel::backup::s3
