// SPDX-License-Identifier: BSD-3-Clause
#include "server/otlp/destination.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <charconv>

#include "protocol/base/host.h"
#include "protocol/base/number.h"

namespace keel::otlp {

namespace {

constexpr ErrorText kInvalidUrl{"otlp-endpoint must be http[s]://HOST[:PORT][/PATH]"};

bool is_word(Bytes text, Bytes punctuation) {
    return !text.empty() && std::ranges::all_of(text, [punctuation](char c) {
        return (c >= '0' && c <= '9') || (to_lower(c) >= 'a' && to_lower(c) <= 'z') ||
               punctuation.find(c) != Bytes::npos;
    });
}

Bytes without_spaces(Bytes text) {
    while (text.starts_with(' ')) text.remove_prefix(1);
    while (text.ends_with(' ')) text.remove_suffix(1);
    return text;
}

std::optional<std::string> decode_percent(Bytes text) {
    std::string decoded;
    for (std::size_t at = text.find('%'); at != Bytes::npos; at = text.find('%')) {
        const Bytes digits = text.substr(at + 1, 2);
        const char* const end = digits.data() + digits.size();
        unsigned char byte = 0;
        if (digits.size() != 2 || std::from_chars(digits.data(), end, byte, 16).ptr != end) return std::nullopt;
        decoded.append(text.substr(0, at)).push_back(static_cast<char>(byte));
        text.remove_prefix(at + 3);
    }
    return decoded.append(text);
}

Status parse_authority(Bytes text, Url& url) {
    if (text.find('@') != Bytes::npos) return Error{"otlp-endpoint must not contain credentials. Use otlp-headers"};
    const std::size_t colon = text.ends_with(']') ? Bytes::npos : text.rfind(':');
    const Bytes host = text.substr(0, colon);
    url.authority = text;
    url.host = without_brackets(host);
    url.port = url.is_tls ? "443" : "80";
    if (colon != Bytes::npos) url.port = text.substr(colon + 1);
    const std::uint64_t port = parse_unsigned(url.port).value_or(0);
    if (port == 0 || port > UINT16_MAX || !is_word(url.host, url.host == host ? ".-_" : ".:")) return kInvalidUrl;
    return {};
}

// Short parts would match ordinary text.
void add_secret_parts(Bytes text, Bytes separators, std::vector<std::string>& secrets) {
    constexpr std::size_t kMinBytes = 4;
    constexpr Bytes kPublic[] = {"bearer", "basic", "otlp", "traces"};
    while (!text.empty()) {
        const Bytes part = text.substr(0, text.find_first_of(separators));
        text.remove_prefix(std::min(part.size() + 1, text.size()));
        if (part.size() >= kMinBytes && std::ranges::count(kPublic, lower(part)) == 0) secrets.emplace_back(part);
    }
}

}  // namespace

Result<Url> parse_url(Bytes text) {
    if (std::ranges::any_of(text, [](char c) { return c <= ' ' || c > '~' || c == '#'; })) return kInvalidUrl;
    Url url;
    url.is_tls = equal_nocase(text.substr(0, 8), "https://");
    if (!url.is_tls && !equal_nocase(text.substr(0, 7), "http://")) return kInvalidUrl;
    text.remove_prefix(url.is_tls ? 8 : 7);
    KEEL_TRY(parse_authority(text.substr(0, text.find_first_of("/?")), url));
    text.remove_prefix(url.authority.size());
    const Bytes path = text.substr(0, text.find('?'));
    url.target = fmt::format("{}{}", path.size() <= 1 ? "/v1/traces" : path, text.substr(path.size()));
    return url;
}

Result<Pairs> parse_pairs(Bytes text, Bytes setting) {
    constexpr std::size_t kMaxBytes = 16'384;
    if (text.size() > kMaxBytes) return Error{fmt::format("{} is longer than 16 KiB", setting)};
    Pairs pairs;
    while (!text.empty()) {
        const Bytes pair = text.substr(0, text.find(','));
        text.remove_prefix(std::min(pair.size() + 1, text.size()));
        const std::size_t equals = pair.find('=');
        const Bytes name = without_spaces(pair.substr(0, equals));
        auto value = equals == Bytes::npos ? std::nullopt : decode_percent(without_spaces(pair.substr(equals + 1)));
        if (name.empty() || !value)
            return Error{fmt::format("{} must be NAME=VALUE,... with %2C for a comma and %25 for '%'", setting)};
        std::erase_if(pairs, [name](const auto& earlier) { return earlier.first == name; });
        pairs.emplace_back(name, std::move(*value));
    }
    return pairs;
}

Result<std::string> parse_headers(Bytes text) {
    constexpr Bytes kReserved[] = {"host",       "content-type", "content-length",  "content-encoding",
                                   "connection", "user-agent",   "accept-encoding", "transfer-encoding"};
    const auto is_control = [](unsigned char c) { return c < ' ' || c == 127; };
    KEEL_TRY(const Pairs pairs, parse_pairs(text, "otlp-headers"));
    std::string lines;
    for (const auto& [name, value] : pairs) {
        if (!is_word(name, "!#$%&'*+-.^_`|~") || std::ranges::any_of(value, is_control))
            return Error{"otlp-headers has a character that HTTP does not allow"};
        if (std::ranges::count(kReserved, lower(name)) != 0)
            return Error{fmt::format("otlp-headers cannot set {}", name)};
        lines += fmt::format("{}: {}\r\n", name, value);
    }
    return lines;
}

Result<std::shared_ptr<SSL_CTX>> make_tls_context(const std::string& ca_file) {
    std::shared_ptr<SSL_CTX> context{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
    const bool is_loaded =
        context && (ca_file.empty() || SSL_CTX_load_verify_locations(context.get(), ca_file.c_str(), nullptr) == 1);
    ERR_clear_error();
    if (!context) return Error{"OpenSSL cannot create a context for otlp-endpoint"};
    if (!is_loaded) return Error{fmt::format("Cannot read PEM certificates from otlp-ca-cert-file {}", ca_file)};
    SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
    return context;
}

std::vector<std::string> secrets_of(const Destination& destination) {
    std::vector<std::string> secrets;
    add_secret_parts(destination.url.target, "/?&=", secrets);
    for (Bytes lines = destination.headers; !lines.empty(); lines.remove_prefix(lines.find('\n') + 1)) {
        const Bytes line = lines.substr(0, lines.find('\r'));
        add_secret_parts(line.substr(line.find(':') + 1), " ;=\"", secrets);
    }
    return secrets;
}

}  // namespace keel::otlp
