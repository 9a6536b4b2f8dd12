// SPDX-License-Identifier: BSD-3-Clause
//
// TLS: certificates, and what is asked of the other side.
#pragma once

#include <cstdint>
#include <string>

namespace keel {

struct Tls {
    std::int32_t port = 0;  // 0: no TLS
    std::string cert_file, key_file, key_file_pass;
    std::string client_cert_file, client_key_file, client_key_file_pass;  // empty: as for the server side
    std::string dh_params_file, ca_cert_file, ca_cert_dir;
    enum class AuthClients : std::uint8_t { no, yes, optional } auth_clients = AuthClients::yes;
    enum class AuthUser : std::uint8_t { off, common_name, uri } auth_clients_user = AuthUser::off;
    bool replication = false;
    bool cluster = false;
    bool metrics = false;
    std::string protocols;  // such as "TLSv1.2 TLSv1.3"; empty: both
    std::string ciphers, ciphersuites;
    std::string groups;
    std::string expected_peer_name;  // DNS names, separated by spaces; empty: any
    bool prefer_server_ciphers = false;
    bool session_caching = true;
    std::int32_t session_cache_size = 20480;
    std::int32_t session_cache_timeout_s = 300;
    std::int32_t auto_reload_interval_s = 60;  // 0: certificates are read once
};

}  // namespace keel
