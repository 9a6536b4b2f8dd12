// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/endpoint.h"

#include <algorithm>

#include "tools/client/server_url.h"

namespace keel::connector {

Status Endpoint::set_location(Bytes text) {
    if (text.starts_with('/') || text.starts_with('.')) {
        socket_path_ = text;
        return {};
    }
    KEEL_TRY(const client::ServerUrl url, client::parse_server_url(text, 6379));
    address_ = url.address;
    options_.tls = options_.tls || url.tls;
    if (!url.user.empty()) options_.user = url.user;
    if (url.password) options_.password = url.password;
    return {};
}

bool Endpoint::is_option(Bytes name) {
    constexpr Bytes kNames[] = {"user", "pass", "tls", "cacert", "cacertdir", "cert", "key", "sni"};
    return std::ranges::count(kNames, name) > 0;
}

Status Endpoint::set_option(const std::string& name, Bytes value) {
    if (name == "tls" && equal_nocase(value, "no")) return {};
    if (name == "tls" && !equal_nocase(value, "yes")) return Error{"tls must be yes or no"};
    KEEL_TRY(client::parse_connection_option("--" + name, value, options_));
    return {};
}

Status Endpoint::validate() const {
    const bool has_tls_options =
        !(options_.ca_file + options_.ca_directory + options_.certificate_file + options_.server_name).empty();
    if (has_tls_options && !options_.tls) return Error{"cacert, cacertdir, cert and sni need 'tls yes'"};
    if (options_.tls && !socket_path_.empty()) return Error{"TLS is not available on a Unix socket"};
    if (options_.certificate_file.empty() != options_.key_file.empty()) return Error{"cert and key need each other"};
    if (!options_.user.empty() && !options_.password) return Error{"user needs pass"};
    KEEL_TRY(client::Connector::create(options_));
    return {};
}

Result<std::unique_ptr<client::Connection>> Endpoint::connect(std::int64_t timeout_ms) const {
    client::ConnectionOptions options = options_;
    options.timeout_s = static_cast<double>(timeout_ms) / 1000;
    KEEL_TRY(const auto connector, client::Connector::create(std::move(options)));
    auto connection = socket_path_.empty() ? connector.connect(address_) : connector.connect_unix(socket_path_);
    if (!connection) return Error{"cannot connect to " + text() + ": " + std::string{connection.error().text()}};
    return connection;
}

}  // namespace keel::connector
