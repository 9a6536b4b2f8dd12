// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/s3_store.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <random>
#include <thread>

#include "tools/backup/store/posix_file.h"
#include "tools/backup/store/s3_response.h"
#include "tools/backup/store/s3_signature.h"

namespace keel::backup::s3 {
namespace {

constexpr int kMaxRetries = 5;
constexpr int kMaxTimeouts = 2;
constexpr int kFirstBackoffMs = 100;

class BucketStore final : public ObjectStore {
  public:
    BucketStore(Location location, std::unique_ptr<CredentialSource> credentials, const StoreOptions& options)
        : location_(std::move(location)),
          credentials_(std::move(credentials)),
          http_(options.ca_file, options.cancelled) {}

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
        request.headers["if-none-match"] = "*";
        request.headers["content-type"] = "application/octet-stream";
        request.body = &content;
        const auto response =
            send(request, [](const HttpResponse& r) { return r.status / 100 == 2 || r.status == 412; });
        if (!response) return failure("write", name, response.error());
        return response->status != 412;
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
        return {};
    }

  private:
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
    Result<HttpResponse> send(const HttpRequest& request, const std::function<bool(const HttpResponse&)>& accept) {
        KEEL_TRY(const std::string body_hash, hash_body(request));
        int timeouts = 0;
        for (int retries = 0;; ++retries) {
            const Credentials credentials = credentials_->current();
            HttpRequest signed_request = request;
            sign_request(signed_request, body_hash, credentials, location_.region, std::time(nullptr));
            KEEL_TRY(HttpResponse response, http_.send(signed_request));
            if (accept(response)) return response;
            if (response.timed_out) ++timeouts;
            const bool retryable = is_transient(response) || credentials_->current() != credentials;
            if (!retryable || retries == kMaxRetries || timeouts == kMaxTimeouts) {
                return Error{describe_failure(response, location_.region)};
            }
            back_off(kFirstBackoffMs << retries);
        }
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
    const std::unique_ptr<CredentialSource> credentials_;
    HttpClient http_;
};

// Trimmed, because a secret that was read from a file often ends with a line break.
std::string process_variable(const char* name) {
    const char* const value = std::getenv(name);
    return std::string{posix::trim_blanks(value != nullptr ? value : "")};
}

}  // namespace

Result<std::unique_ptr<ObjectStore>> open_bucket_store(const StoreOptions& options) {
    KEEL_TRY(Location location, resolve_location(options, process_variable));
    KEEL_TRY(auto credentials, CredentialSource::open(options.credentials_file, process_variable));
    if (!options.ca_file.empty()) {
        if (location.scheme != "https") return Error{"--s3-cacert needs an https:// endpoint"};
        if (::access(options.ca_file.c_str(), R_OK) != 0) return posix::last_error("read", options.ca_file);
    }
    return std::unique_ptr<ObjectStore>{
        std::make_unique<BucketStore>(std::move(location), std::move(credentials), options)};
}

}  // namespace keel::backup::s3
