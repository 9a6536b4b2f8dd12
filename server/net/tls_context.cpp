// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/tls_context.h"

#include <fmt/core.h>
#include <openssl/asn1.h>
#include <openssl/dh.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstring>

#include "conf/settings/tls.h"
#include "protocol/base/log.h"
#include "protocol/base/words.h"
#include "server/net/tls_channel.h"

namespace keel {

namespace {

constexpr Bytes kSessionContext = "keel";

template <auto kFree>
struct Free {
    template <typename T>
    void operator()(T* thing) const {
        kFree(thing);
    }
};
using FilePtr = std::unique_ptr<BIO, Free<BIO_free>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Free<EVP_PKEY_free>>;

// What OpenSSL says of the failure just seen.
std::string openssl_reason() {
    const unsigned long code = ERR_peek_error();  // the first, from which the others follow
    ERR_clear_error();
    if (code == 0) return "unknown reason";
    if (ERR_SYSTEM_ERROR(code)) return std::strerror(ERR_GET_REASON(code));
    const char* reason = ERR_reason_error_string(code);
    return reason != nullptr ? reason : fmt::format("OpenSSL error {:#x}", code);
}

Error failed(Bytes what, Bytes name) { return Error{fmt::format("{}: {}: {}", what, name, openssl_reason())}; }

// Without a passphrase OpenSSL would ask for one on the terminal.
int give_passphrase(char* to, int room, int /*for_writing*/, void* passphrase) {
    const auto& text = *static_cast<const std::string*>(passphrase);
    if (static_cast<std::size_t>(room) < text.size()) return 0;
    std::memcpy(to, text.data(), text.size());
    return static_cast<int>(text.size());
}

struct Version {
    Bytes name;
    std::uint64_t off;
};
constexpr Version kVersions[] = {{"TLSv1", SSL_OP_NO_TLSv1},
                                 {"TLSv1.1", SSL_OP_NO_TLSv1_1},
                                 {"TLSv1.2", SSL_OP_NO_TLSv1_2},
                                 {"TLSv1.3", SSL_OP_NO_TLSv1_3}};

// The options that switch off every version that is not named.
Result<std::uint64_t> versions_off(const std::string& named) {
    std::vector<std::string> words;
    if (!split_words(named.empty() ? Bytes{"TLSv1.2 TLSv1.3"} : Bytes{named}, words) || words.empty())
        return Error{fmt::format("Invalid tls-protocols specified: {}", named)};
    std::uint64_t off = 0;
    for (const Version& version : kVersions) off |= version.off;
    for (const std::string& word : words) {
        const auto* version = std::find_if(std::begin(kVersions), std::end(kVersions),
                                           [&](const Version& v) { return equal_nocase(word, v.name); });
        if (version == std::end(kVersions)) {
            return Error{
                fmt::format("Invalid tls-protocols specified: '{}' is none of TLSv1, TLSv1.1, TLSv1.2, TLSv1.3", word)};
        }
        off &= ~version->off;
    }
    return off;
}

Status set_rules(SSL_CTX* context, const Tls& settings) {
    KEEL_TRY(const std::uint64_t off, versions_off(settings.protocols));
    std::uint64_t options = off | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION;
    if (settings.prefer_server_ciphers) options |= SSL_OP_CIPHER_SERVER_PREFERENCE;
    SSL_CTX_set_options(context, options);
    // Idle connections hold no buffers.
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    if (!settings.ciphers.empty() && SSL_CTX_set_cipher_list(context, settings.ciphers.c_str()) != 1)
        return failed("Failed to configure ciphers", settings.ciphers);
    if (!settings.ciphersuites.empty() && SSL_CTX_set_ciphersuites(context, settings.ciphersuites.c_str()) != 1)
        return failed("Failed to configure ciphersuites", settings.ciphersuites);
    if (!settings.groups.empty() && SSL_CTX_set1_groups_list(context, settings.groups.c_str()) != 1)
        return failed("Failed to configure tls-groups", settings.groups);
    if (!settings.session_caching) {  // tickets would resume sessions without the cache
        SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(context, 0);
    }
    SSL_CTX_set_session_cache_mode(context, settings.session_caching ? SSL_SESS_CACHE_SERVER : SSL_SESS_CACHE_OFF);
    SSL_CTX_sess_set_cache_size(context, settings.session_cache_size);
    SSL_CTX_set_timeout(context, settings.session_cache_timeout_s);
    SSL_CTX_set_session_id_context(context, reinterpret_cast<const unsigned char*>(kSessionContext.data()),
                                   kSessionContext.size());
    return {};
}

// Makes certificate verification require one of the names in tls-expected-peer-name.
Status require_peer_name(SSL_CTX* context, const Tls& settings) {
    const Bytes value = settings.expected_peer_name;
    if (value.empty()) return {};
    const auto invalid = [value] { return Error{"Invalid tls-expected-peer-name: " + quoted(value)}; };
    std::vector<std::string> names;
    if (!split_words(value, names) || names.empty()) return invalid();
    X509_VERIFY_PARAM* const parameters = SSL_CTX_get0_param(context);
    X509_VERIFY_PARAM_set_hostflags(parameters, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    for (const std::string& name : names) {
        // OpenSSL skips an empty name, which would turn the check off.
        if (name[0] == '\0' || X509_VERIFY_PARAM_add1_host(parameters, name.data(), name.size()) != 1) return invalid();
    }
    return {};
}

Status take_pair(SSL_CTX* context, const std::string& certificate, const std::string& key, const std::string& pass) {
    SSL_CTX_set_default_passwd_cb(context, give_passphrase);
    SSL_CTX_set_default_passwd_cb_userdata(context, const_cast<std::string*>(&pass));
    if (SSL_CTX_use_certificate_chain_file(context, certificate.c_str()) != 1)
        return failed("Failed to load certificate", certificate);
    if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
        return failed("Failed to load private key", key);
    SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
    if (SSL_CTX_check_private_key(context) != 1) return failed("The key is not that of the certificate", key);
    return {};
}

Status take_certificate(SSL_CTX* context, const Tls& settings) {
    if (settings.cert_file.empty()) return Error{"No tls-cert-file configured!"};
    if (settings.key_file.empty()) return Error{"No tls-key-file configured!"};
    return take_pair(context, settings.cert_file, settings.key_file, settings.key_file_pass);
}

// What this server shows to others; nothing, if there is no certificate at all.
Status take_client_certificate(SSL_CTX* context, const Tls& settings) {
    if (!settings.client_cert_file.empty())
        return take_pair(context, settings.client_cert_file, settings.client_key_file, settings.client_key_file_pass);
    return settings.cert_file.empty() ? Status{} : take_certificate(context, settings);
}

Status take_authorities(SSL_CTX* context, const Tls& settings) {
    const bool checks = settings.auth_clients != Tls::AuthClients::no || settings.cluster || settings.replication;
    if (settings.ca_cert_file.empty() && settings.ca_cert_dir.empty()) {
        if (!checks) return {};
        return Error{
            "Either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-cluster, tls-replication or "
            "tls-auth-clients are enabled!"};
    }
    const char* file = settings.ca_cert_file.empty() ? nullptr : settings.ca_cert_file.c_str();
    const char* folder = settings.ca_cert_dir.empty() ? nullptr : settings.ca_cert_dir.c_str();
    if (SSL_CTX_load_verify_locations(context, file, folder) != 1)
        return failed("Failed to configure CA certificate(s) file/directory", file != nullptr ? file : folder);
    return {};
}

Status take_dh_parameters(SSL_CTX* context, const Tls& settings) {
    if (settings.dh_params_file.empty()) {
        SSL_CTX_set_dh_auto(context, 1);
        return {};
    }
    const FilePtr file{BIO_new_file(settings.dh_params_file.c_str(), "r")};
    if (!file) return failed("Failed to read DH parameters", settings.dh_params_file);
    KeyPtr parameters{PEM_read_bio_Parameters(file.get(), nullptr)};
    if (!parameters || SSL_CTX_set0_tmp_dh_pkey(context, parameters.get()) != 1)
        return failed("Failed to read DH parameters", settings.dh_params_file);
    static_cast<void>(parameters.release());  // the context's now
    return {};
}

// What shows that a file is another one than before.
void mark(const std::string& path, std::string& out) {
    if (path.empty()) return;
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) {
        out += "-;";
        return;
    }
    out += fmt::format("{} {} {}.{};", facts.st_ino, facts.st_size, facts.st_mtim.tv_sec, facts.st_mtim.tv_nsec);
}

std::string marks_of(const Tls& settings) {
    std::string out;
    for (const std::string* path :
         {&settings.cert_file, &settings.key_file, &settings.client_cert_file, &settings.client_key_file,
          &settings.ca_cert_file, &settings.ca_cert_dir, &settings.dh_params_file}) {
        mark(*path, out);
    }
    return out;
}

CertificateFacts facts_of(const X509* certificate, std::int64_t now_ms) {
    CertificateFacts out;
    using NumberPtr = std::unique_ptr<BIGNUM, Free<BN_free>>;
    const NumberPtr serial{ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), nullptr)};
    if (serial) {
        char* text = BN_bn2hex(serial.get());
        if (text != nullptr) out.serial = text;
        OPENSSL_free(text);
    }
    int days = 0;
    int seconds = 0;
    using TimePtr = std::unique_ptr<ASN1_TIME, Free<ASN1_TIME_free>>;
    const TimePtr now{ASN1_TIME_set(nullptr, static_cast<time_t>(now_ms / 1000))};
    if (now && ASN1_TIME_diff(&days, &seconds, now.get(), X509_get0_notAfter(certificate)) == 1)
        out.expires_in_s = std::int64_t{days} * 86400 + seconds;
    return out;
}

std::optional<CertificateFacts> own_certificate(const SSL_CTX* context, std::int64_t now_ms) {
    const X509* own = context == nullptr ? nullptr : SSL_CTX_get0_certificate(context);
    if (own == nullptr) return {};
    return facts_of(own, now_ms);
}

// Empty if the certificate is within its validity period.
Bytes validity_problem(const X509* certificate) {
    if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) return "has expired";
    if (X509_cmp_current_time(X509_get0_notBefore(certificate)) >= 0) return "is not valid yet";
    return {};
}

// Only a warning: a chain may carry an expired cross-signed certificate that peers do not need, and refusing it would block
// the renewal of the server's own certificate.
void warn_of_invalid_issuers(SSL_CTX* context) {
    const auto warn = [](const X509* certificate, Bytes where) {
        const Bytes problem = certificate == nullptr ? Bytes{} : validity_problem(certificate);
        if (problem.empty()) return;
        char subject[256];
        X509_NAME_oneline(X509_get_subject_name(certificate), subject, sizeof(subject));
        log_warning("The {} certificate {} {}: connections that depend on it will fail. Replace it.", where, subject, problem);
    };
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context, &chain);
    for (int i = 0; i < sk_X509_num(chain); ++i) warn(sk_X509_value(chain, i), "intermediate");
    const STACK_OF(X509_OBJECT)* const authorities = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(authorities); ++i)
        warn(X509_OBJECT_get0_X509(sk_X509_OBJECT_value(authorities, i)), "CA");
}

// Invariant 3. If there is no valid certificate to keep, as at startup, an invalid one is used with a warning.
Status check_validity(const SSL_CTX* loaded, const SSL_CTX* in_use, const std::string& file) {
    const X509* const certificate = loaded == nullptr ? nullptr : SSL_CTX_get0_certificate(loaded);
    const Bytes problem = certificate == nullptr ? Bytes{} : validity_problem(certificate);
    if (problem.empty()) return {};
    const X509* const previous = in_use == nullptr ? nullptr : SSL_CTX_get0_certificate(in_use);
    if (previous != nullptr && validity_problem(previous).empty())
        return Error{fmt::format("The certificate {} {}", file, problem)};
    log_warning("The certificate {} {}: clients that verify it cannot connect. Install a valid one.", file, problem);
    return {};
}

}  // namespace

TlsContext::TlsContext() = default;
TlsContext::~TlsContext() = default;

Result<TlsContext::ContextPtr> TlsContext::make(const Tls& settings) {
    ERR_clear_error();
    ContextPtr context{SSL_CTX_new(TLS_server_method())};
    if (!context) return Error{fmt::format("Failed to make a TLS context: {}", openssl_reason())};
    KEEL_TRY(set_rules(context.get(), settings));
    KEEL_TRY(take_certificate(context.get(), settings));
    KEEL_TRY(take_authorities(context.get(), settings));
    KEEL_TRY(take_dh_parameters(context.get(), settings));
    int verify = SSL_VERIFY_NONE;
    if (settings.auth_clients != Tls::AuthClients::no) verify = SSL_VERIFY_PEER;
    if (settings.auth_clients == Tls::AuthClients::yes) verify |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(context.get(), verify, nullptr);
    return context;
}

// A separate context has its own session cache and ticket keys. A session that was established on the client port
// without a certificate therefore cannot be resumed on the bus.
Result<TlsContext::ContextPtr> TlsContext::make_for_bus(const Tls& settings) {
    KEEL_TRY(ContextPtr context, make(settings));
    KEEL_TRY(require_peer_name(context.get(), settings));
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    return context;
}

// Probes have no certificate, so the handshake does not require one. The context is separate for the same reason as
// that of the bus.
Result<TlsContext::ContextPtr> TlsContext::make_for_metrics(const Tls& settings) {
    KEEL_TRY(ContextPtr context, make(settings));
    SSL_CTX_set_verify(context.get(), settings.auth_clients == Tls::AuthClients::yes ? SSL_VERIFY_PEER : SSL_VERIFY_NONE,
                       nullptr);
    return context;
}

Result<TlsContext::ContextPtr> TlsContext::make_for_links(const Tls& settings) {
    ERR_clear_error();
    ContextPtr context{SSL_CTX_new(TLS_client_method())};
    if (!context) return Error{fmt::format("Failed to make a TLS context: {}", openssl_reason())};
    KEEL_TRY(set_rules(context.get(), settings));
    KEEL_TRY(take_client_certificate(context.get(), settings));
    KEEL_TRY(take_authorities(context.get(), settings));
    KEEL_TRY(require_peer_name(context.get(), settings));
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
    return context;
}

Status TlsContext::configure(const Tls& settings) {
    std::string marks = marks_of(settings);  // before they are read: a change meanwhile shows
    ContextPtr clients;
    ContextPtr bus;
    ContextPtr links;
    ContextPtr metrics;
    if (settings.port != 0) {
        KEEL_TRY(clients, make(settings));
    }
    if (settings.cluster && !settings.cert_file.empty()) {
        KEEL_TRY(bus, make_for_bus(settings));
    }
    if (settings.metrics) {
        KEEL_TRY(metrics, make_for_metrics(settings));
    }
    if (settings.replication || settings.cluster) {
        KEEL_TRY(links, make_for_links(settings));
    }
    const std::string& link_file = settings.client_cert_file.empty() ? settings.cert_file : settings.client_cert_file;
    KEEL_TRY(check_validity(clients ? clients.get() : bus.get(), bus_ ? bus_.get() : context_.get(), settings.cert_file));
    KEEL_TRY(check_validity(metrics.get(), metrics_.get(), settings.cert_file));
    KEEL_TRY(check_validity(links.get(), links_.get(), link_file));
    if (SSL_CTX* const loaded = clients ? clients.get() : links.get()) warn_of_invalid_issuers(loaded);  // not shared yet
    marks_ = std::move(marks);
    reload_error_.clear();
    if (clients) context_ = std::move(clients);  // kept should the port go
    bus_ = std::move(bus);
    links_ = std::move(links);
    metrics_ = std::move(metrics);
    if (!scratch_) scratch_ = std::make_unique<TlsScratch>();
    return {};
}

std::unique_ptr<TlsChannel> TlsContext::accept() {
    SSL* ssl = SSL_new(context_.get());
    return ssl == nullptr ? nullptr : std::make_unique<TlsChannel>(ssl, *scratch_);
}

std::unique_ptr<TlsChannel> TlsContext::accept_on_bus() {
    SSL* ssl = bus_ == nullptr ? nullptr : SSL_new(bus_.get());
    return ssl == nullptr ? nullptr : std::make_unique<TlsChannel>(ssl, *scratch_);
}

std::unique_ptr<TlsChannel> TlsContext::connect(const std::string& server_name) {
    SSL* ssl = links_ == nullptr ? nullptr : SSL_new(links_.get());
    if (ssl != nullptr && !server_name.empty()) SSL_set_tlsext_host_name(ssl, server_name.c_str());
    return ssl == nullptr ? nullptr : std::make_unique<TlsChannel>(ssl, *scratch_, TlsChannel::End::client);
}

void TlsContext::cron(const Tls& settings, std::int64_t now_ms) {
    if ((!configured() && links_ == nullptr && metrics_ == nullptr) || settings.auto_reload_interval_s == 0) return;
    if (now_ms - looked_ms_ < std::int64_t{settings.auto_reload_interval_s} * 1000) return;
    looked_ms_ = now_ms;
    if (marks_of(settings) == marks_) return;
    if (const Status read = configure(settings); !read) {
        if (reload_error_ == read.error().text()) return;
        reload_error_ = read.error().text();
        log_warning("TLS files changed, and cannot be used: {}. What was read before stays in use. Retrying every {} s.",
                    reload_error_, settings.auto_reload_interval_s);
        return;
    }
    log_notice("TLS materials reloaded successfully");
}

std::optional<CertificateFacts> TlsContext::certificate(std::int64_t now_ms) const {
    return own_certificate(context_ ? context_.get() : metrics_.get(), now_ms);
}

std::optional<CertificateFacts> TlsContext::link_certificate(std::int64_t now_ms) const {
    return own_certificate(links_.get(), now_ms);
}

std::optional<CertificateFacts> TlsContext::authority(std::int64_t now_ms) const {
    const SSL_CTX* context = configured() ? context_.get() : links_.get();  // both trust the same authorities
    if (context == nullptr) return {};
    std::optional<CertificateFacts> first;
    // Handshakes in I/O threads add certificates from tls-ca-cert-dir to the store.
    X509_STORE* const store = SSL_CTX_get_cert_store(context);
    if (X509_STORE_lock(store) != 1) return {};
    const std::unique_ptr<X509_STORE, Free<X509_STORE_unlock>> unlock{store};
    const STACK_OF(X509_OBJECT)* known = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(known); ++i) {
        const X509* certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(known, i));
        if (certificate == nullptr) continue;
        CertificateFacts facts = facts_of(certificate, now_ms);
        if (!first || facts.expires_in_s < first->expires_in_s) first = std::move(facts);
    }
    return first;
}

}  // namespace keel

#ifdef __SANITIZE_THREAD__
// The first handshake caches the key identifier of a shared certificate. OpenSSL publishes it with an atomic flag
// (ossl_x509v3_cache_extensions), which TSan cannot see in an uninstrumented library.
extern "C" [[gnu::visibility("default")]] const char* __tsan_default_suppressions() { return "race:^ASN1_STRING_cmp$"; }
#endif
