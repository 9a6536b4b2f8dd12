// SPDX-License-Identifier: BSD-3-Clause
//
// What TLS connections are made with: certificate, key, authorities and rules, as the settings and their files said
// when they were last read. OpenSSL does the work; clients are no streams of Asio (client_set.h), so neither is their
// TLS.
//
//     configure(settings) ──> files read, pair checked ──> the new context takes the old one's place
//           ^                             └─> an Error says why; the old one stays
//     CONFIG SET tls-..., or cron(): a file changed (tls-auto-reload-interval)
//
// Always true:
//   1. Connections that are open keep the context they began with; new ones take the newest.
//   2. A change does all of it or nothing.
//   3. A certificate outside its validity period never replaces one within it.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/result.h"

namespace keel {

struct Tls;

class TlsChannel;
struct TlsScratch;

// One certificate, for INFO.
struct CertificateFacts {
    std::string serial;             // hexadecimal
    std::int64_t expires_in_s = 0;  // negative: it has expired
};

class TlsContext {
  public:
    TlsContext();
    ~TlsContext();

    // Reads the files that the settings name. The Error is a sentence for the log: what was wrong with which file or
    // setting.
    Status configure(const Tls& settings);
    // There is a context to make channels from, for clients that come.
    [[nodiscard]] bool configured() const { return context_ != nullptr; }

    // The server's end of a new connection. configured() must be true; null if memory is short.
    [[nodiscard]] std::unique_ptr<TlsChannel> accept();
    // The same for the cluster bus, which always requires a verified certificate. Null unless `tls-cluster` is on.
    [[nodiscard]] std::unique_ptr<TlsChannel> accept_on_bus();
    // The client's end of a link to another server, whose certificate an authority of ours must have signed. Null if
    // neither `tls-replication` nor `tls-cluster` is on, or the files could not be read. `server_name` is sent as SNI
    // unless it is empty.
    [[nodiscard]] std::unique_ptr<TlsChannel> connect(const std::string& server_name);

    // For `tls-metrics`. Each configure() replaces it.
    [[nodiscard]] SSL_CTX* metrics_context() const { return metrics_.get(); }

    // Reads the files anew if they changed since they were last read, at most every `tls-auto-reload-interval` seconds;
    // says in the log what came of it. A failed reload is retried at the same interval.
    void cron(const Tls& settings, std::int64_t now_ms);

    // The certificate that clients are shown, and the one that other servers are shown. Empty if there is none in use.
    [[nodiscard]] std::optional<CertificateFacts> certificate(std::int64_t now_ms) const;
    [[nodiscard]] std::optional<CertificateFacts> link_certificate(std::int64_t now_ms) const;
    // The authority that expires first.
    [[nodiscard]] std::optional<CertificateFacts> authority(std::int64_t now_ms) const;

  private:
    struct FreeContext {
        void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
    };
    using ContextPtr = std::unique_ptr<SSL_CTX, FreeContext>;
    static Result<ContextPtr> make(const Tls& settings);
    static Result<ContextPtr> make_for_bus(const Tls& settings);
    static Result<ContextPtr> make_for_metrics(const Tls& settings);
    static Result<ContextPtr> make_for_links(const Tls& settings);

    ContextPtr context_;
    ContextPtr bus_;
    ContextPtr links_;
    ContextPtr metrics_;
    std::unique_ptr<TlsScratch> scratch_;
    std::string marks_;  // what the files looked like when they were last loaded
    std::string reload_error_;  // of the last automatic reload, so that retries do not repeat the warning
    std::int64_t looked_ms_ = 0;
};

}  // namespace keel
