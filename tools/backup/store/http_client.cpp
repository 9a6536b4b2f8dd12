// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/http_client.h"

#include <curl/curl.h>
#include <fmt/format.h>

#include <array>

#include "tools/backup/store/posix_file.h"

namespace keel::backup::s3 {
namespace {

constexpr long kConnectTimeoutSeconds = 10;
constexpr long kStallSeconds = 20;
constexpr long kStallBytesPerSecond = 16;
constexpr std::size_t kMaxErrorBytes = 64 * 1024;
constexpr std::size_t kMaxResponseHeaders = 100;
constexpr std::uint64_t kExpectContinueBytes = 1024 * 1024;  // a smaller upload is not worth another round trip

}  // namespace

// One request, and the state of libcurl's callbacks.
class HttpClient::Transfer {
  public:
    Transfer(const HttpClient& client, CURL* handle, const HttpRequest& request)
        : client_(client), handle_(handle), request_(request) {}
    Transfer(const Transfer&) = delete;
    ~Transfer() {
        curl_easy_reset(handle_);
        curl_slist_free_all(headers_);
    }

    Result<HttpResponse> perform() {
        set_connection_options();
        set_request_options();
        set_callbacks();
        const CURLcode code = curl_easy_perform(handle_);
        KEEL_TRY(file_status_);
        const std::string reason = error_[0] != '\0' ? error_.data() : curl_easy_strerror(code);
        switch (limit_reached_ ? CURLE_OK : code) {
            case CURLE_OK: response_.status = status(); break;
            case CURLE_ABORTED_BY_CALLBACK: return Error{"the transfer was cancelled"};
            case CURLE_PEER_FAILED_VERIFICATION:
            case CURLE_SSL_CACERT_BADFILE:
                return Error{reason + "; check the endpoint, and --s3-cacert or AWS_CA_BUNDLE"};
            case CURLE_URL_MALFORMAT: return Error{reason + "; check --endpoint"};
            default: response_.failure = reason;
        }
        response_.timed_out = code == CURLE_OPERATION_TIMEDOUT;
        return std::move(response_);
    }

  private:
    void set_connection_options() {
        curl_easy_setopt(handle_, CURLOPT_NOSIGNAL, 1L);
        curl_easy_setopt(handle_, CURLOPT_ERRORBUFFER, error_.data());
        curl_easy_setopt(handle_, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
        curl_easy_setopt(handle_, CURLOPT_BUFFERSIZE, long{posix::kCopyBytes});
        curl_easy_setopt(handle_, CURLOPT_CONNECTTIMEOUT, kConnectTimeoutSeconds);
        curl_easy_setopt(handle_, CURLOPT_LOW_SPEED_TIME, kStallSeconds);
        curl_easy_setopt(handle_, CURLOPT_LOW_SPEED_LIMIT, kStallBytesPerSecond);
        if (!client_.ca_file_.empty()) {
            curl_easy_setopt(handle_, CURLOPT_CAINFO, client_.ca_file_.c_str());
            curl_easy_setopt(handle_, CURLOPT_CAPATH, nullptr);
        }
    }

    void set_request_options() {
        const std::string url = fmt::format("{}://{}{}{}{}", request_.scheme, request_.host, request_.path,
                                            request_.query.empty() ? "" : "?", request_.query);
        curl_easy_setopt(handle_, CURLOPT_URL, url.c_str());
        curl_easy_setopt(handle_, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
        curl_easy_setopt(handle_, CURLOPT_USERAGENT, "keel-backup");
        for (const auto& [name, value] : request_.headers) add_header(fmt::format("{}: {}", name, value));
        if (request_.body != nullptr) {
            curl_easy_setopt(handle_, CURLOPT_UPLOAD, 1L);
            curl_easy_setopt(handle_, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request_.body->size()));
            if (request_.body->size() < kExpectContinueBytes) add_header("Expect:");
        }
        if (request_.form) curl_easy_setopt(handle_, CURLOPT_POSTFIELDS, request_.form->c_str());
        if (request_.avoids_proxy) curl_easy_setopt(handle_, CURLOPT_PROXY, "");
        curl_easy_setopt(handle_, CURLOPT_HTTPHEADER, headers_);
    }

    void add_header(const std::string& line) {
        headers_ = curl_slist_append(headers_, line.c_str());
        KEEL_CHECK(headers_ != nullptr);
    }

    void set_callbacks() {
        curl_easy_setopt(handle_, CURLOPT_READFUNCTION, &on_read);
        curl_easy_setopt(handle_, CURLOPT_SEEKFUNCTION, &on_seek);
        curl_easy_setopt(handle_, CURLOPT_HEADERFUNCTION, &on_header);
        curl_easy_setopt(handle_, CURLOPT_WRITEFUNCTION, &on_body);
        curl_easy_setopt(handle_, CURLOPT_XFERINFOFUNCTION, &on_progress);
        curl_easy_setopt(handle_, CURLOPT_NOPROGRESS, 0L);
        for (const CURLoption option :
             {CURLOPT_READDATA, CURLOPT_SEEKDATA, CURLOPT_HEADERDATA, CURLOPT_WRITEDATA, CURLOPT_XFERINFODATA}) {
            curl_easy_setopt(handle_, option, this);
        }
    }

    [[nodiscard]] long status() const {
        long code = 0;
        curl_easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &code);
        return code;
    }

    // False ends the transfer.
    bool receive(Bytes bytes) {
        const bool successful = status() / 100 == 2;
        if (successful && request_.download != nullptr) {
            file_status_ = request_.download->append(bytes);
            return file_status_.has_value();
        }
        const std::size_t space = (successful ? request_.max_response_bytes : kMaxErrorBytes) - response_.body.size();
        response_.body += bytes.substr(0, space);
        limit_reached_ = bytes.size() > space;
        return !limit_reached_;
    }

    static std::size_t on_read(char* buffer, std::size_t size, std::size_t count, void* context) {
        auto& self = *static_cast<Transfer*>(context);
        const auto read = self.request_.body->read(self.upload_position_, buffer, size * count);
        if (!read) self.file_status_ = read.error();
        self.upload_position_ += read.value_or(0);
        return read.value_or(CURL_READFUNC_ABORT);
    }

    // libcurl rewinds an upload if the server has closed a reused connection.
    static int on_seek(void* context, curl_off_t position, int origin) {
        if (origin != SEEK_SET) return CURL_SEEKFUNC_CANTSEEK;
        static_cast<Transfer*>(context)->upload_position_ = static_cast<std::uint64_t>(position);
        return CURL_SEEKFUNC_OK;
    }

    static std::size_t on_header(char* data, std::size_t size, std::size_t count, void* context) {
        auto& headers = static_cast<Transfer*>(context)->response_.headers;
        const Bytes line{data, size * count};
        const std::size_t colon = line.find(':');
        if (colon != Bytes::npos && headers.size() < kMaxResponseHeaders) {
            headers[lower(line.substr(0, colon))] = posix::trim_blanks(line.substr(colon + 1));
        }
        return line.size();
    }

    static std::size_t on_body(char* data, std::size_t size, std::size_t count, void* context) {
        return static_cast<Transfer*>(context)->receive({data, size * count}) ? size * count : 0;
    }

    static int on_progress(void* context, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
        return static_cast<Transfer*>(context)->client_.cancelled() ? 1 : 0;
    }

    const HttpClient& client_;
    CURL* const handle_;
    const HttpRequest& request_;
    curl_slist* headers_ = nullptr;
    std::array<char, CURL_ERROR_SIZE> error_{};
    std::uint64_t upload_position_ = 0;
    Status file_status_;
    bool limit_reached_ = false;
    HttpResponse response_;
};

HttpClient::HttpClient(std::string ca_file, const std::atomic<bool>* cancelled)
    : ca_file_(std::move(ca_file)), cancelled_(cancelled) {
    static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
    KEEL_CHECK(initialized == CURLE_OK);
}

Result<HttpResponse> HttpClient::send(const HttpRequest& request) {
    if (cancelled()) return Error{"the transfer was cancelled"};
    if (request.download != nullptr) {
        KEEL_TRY(request.download->truncate(0));
    }
    auto handle = take_handle();
    if (!handle) return Error{"cannot initialize libcurl"};
    auto response = Transfer{*this, handle.get(), request}.perform();
    const std::lock_guard lock{mutex_};
    idle_handles_.push_back(std::move(handle));
    return response;
}

std::shared_ptr<void> HttpClient::take_handle() {
    const std::lock_guard lock{mutex_};
    if (idle_handles_.empty()) return {curl_easy_init(), curl_easy_cleanup};
    auto handle = std::move(idle_handles_.back());
    idle_handles_.pop_back();
    return handle;
}

}  // namespace keel::backup::s3
