// SPDX-License-Identifier: BSD-3-Clause
//
// Single HTTP requests with libcurl. Thread-safe. Connections are reused, and redirects are not followed.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "persistence/temp_file.h"

namespace keel::backup::s3 {

struct HttpRequest {
    std::string method;
    std::string scheme;
    std::string host;
    std::string path;                            // encoded
    std::string query;                           // encoded
    std::map<std::string, std::string> headers;  // names in lower case
    const TempFile* body = nullptr;
    std::optional<std::string> form;  // instead of `body`; URL-encoded
    bool avoids_proxy = false;
    TempFile* download = nullptr;                      // replaced by the body of a successful response
    std::size_t max_response_bytes = 8 * 1024 * 1024;  // without `download`, a successful response is cut to this size
};

struct HttpResponse {
    long status = 0;      // 0: no complete response
    std::string failure;  // the reason for status 0
    bool timed_out = false;
    std::map<std::string, std::string> headers;  // names in lower case
    std::string body;
};

class HttpClient {
  public:
    HttpClient(std::string ca_file, const std::atomic<bool>* cancelled);

    // An Error is a failure that a retry does not fix, such as an untrusted certificate or a full disk.
    [[nodiscard]] Result<HttpResponse> send(const HttpRequest& request);
    [[nodiscard]] bool cancelled() const { return cancelled_ != nullptr && *cancelled_; }

  private:
    class Transfer;

    [[nodiscard]] std::shared_ptr<void> take_handle();

    const std::string ca_file_;
    const std::atomic<bool>* const cancelled_;
    std::mutex mutex_;
    std::vector<std::shared_ptr<void>> idle_handles_;  // each keeps its connection open
};

}  // namespace keel::backup::s3
