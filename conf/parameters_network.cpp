// SPDX-License-Identifier: BSD-3-Clause
//
// Rows: network, clients, TLS.
#include "conf/compared_values.h"
#include "conf/parameters.h"
#include "conf/settings.h"
#include "conf/special_kinds.h"
#include "conf/user_limit_lines.h"

namespace keel {
namespace {

template <auto Member>
constexpr auto net = field<&Settings::network, Member>;
template <auto Member>
constexpr auto client = field<&Settings::clients, Member>;
template <auto Member>
constexpr auto tls = field<&Settings::tls, Member>;

constexpr Named<Tls::AuthClients> kAuthClients[] = {
    {"no", Tls::AuthClients::no}, {"yes", Tls::AuthClients::yes}, {"optional", Tls::AuthClients::optional}};

constexpr Named<Tls::AuthUser> kAuthUser[] = {
    {"off", Tls::AuthUser::off}, {"CN", Tls::AuthUser::common_name}, {"URI", Tls::AuthUser::uri}};

void add_listening(Rows& rows) {
    rows.push_back(bind_addresses({kPublic, kLocal, Hook::addresses | Hook::metrics_port, ParameterFlag::multi_word},
                                  "Addresses to listen on. A '-' prefix makes an address optional: the server starts "
                                  "even if it is unavailable."));
    rows.push_back(string("bind-source-addr", net<&Network::bind_source_address>, {kPublic, kLocal, kLive},
                          "Source IP address of outgoing links: replication, voters, Sentinel, cluster bus and "
                          "MIGRATE. If it cannot be used, a warning is logged and the system chooses the address."));
    rows.push_back(integer("port", net<&Network::port>, kPort, {kPublic, kLocal, Hook::ports},
                           "TCP port for plain connections. 0 disables them."));
    rows.push_back(integer("tcp-backlog", net<&Network::tcp_backlog>, {0, kMaxInt}, {kPublic, kLocal, kAtStartup},
                           "Length of the listen queue. The kernel limits it to net.core.somaxconn."));
    rows.push_back(integer(
        "socket-mark-id", net<&Network::socket_mark_id>, {0, kMaxUint}, {kPublic, kLocal, kAtStartup},
        "SO_MARK of the listening TCP sockets, for routing and firewall rules. Needs CAP_NET_ADMIN. 0 sets no mark."));
    rows.push_back(yes_no("io-uring", net<&Network::io_uring>, {kPublic, kLocal, Hook::tier},
                          "Batch socket reads and writes with io_uring, if the kernel allows it."));
    rows.push_back(integer("io-threads", net<&Network::io_threads>, {1, 256}, {kPublic, kLocal, kLive},
                           "Number of threads for network I/O, including the main thread, which executes all commands. "
                           "1 disables I/O threads."));
    rows.push_back(integer("io-batch-wait-us", net<&Network::io_batch_wait_us>, {0, 1000}, {kPublic, kLocal, kLive},
                           "Microseconds that the event loop waits to batch requests while many clients are busy. "
                           "Saves CPU time and adds latency. 0 disables the wait. No effect with I/O threads."));
    rows.push_back(yes_no("io-threads-always-active", net<&Network::io_threads_always_active>,
                          {kPublic, kLocal, kLive, ParameterFlag::hidden},
                          "For tests: offload even single requests to the I/O threads."));
    rows.push_back(string("unixsocket", net<&Network::unix_socket>, {kPublic, kLocal, kAtStartup},
                          "Path of a Unix socket to listen on."));
    rows.push_back(string("unixsocketgroup", net<&Network::unix_socket_group>, {kPublic, kLocal, kAtStartup},
                          "Group that owns the Unix socket."));
    rows.push_back(octal("unixsocketperm", net<&Network::unix_socket_mode>, {0, 0777}, {kPublic, kLocal, kAtStartup},
                         "Permissions of the Unix socket. 0 leaves them to the umask."));
    rows.push_back(integer("tcp-keepalive", net<&Network::tcp_keepalive_s>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                           "Idle seconds before TCP keepalive probes start, on client connections and on links between "
                           "servers. 0 disables keepalive. A change applies to new connections."));
    rows.push_back(
        integer("metrics-port", net<&Network::metrics_port>, kPort, {kPublic, kLocal, Hook::metrics_port},
                "HTTP port for Prometheus metrics, health probes and the dashboard, on the addresses of bind. "
                "0 disables it."));
    rows.push_back(yes_no("protected-mode", net<&Network::protected_mode>, {kPublic, kLocal, kLive},
                          "Accept only loopback and Unix socket connections while the default user has no password."));
    rows.push_back(integer("max-new-connections-per-cycle", net<&Network::new_connections_per_cycle>, {1, 1000},
                           {kPublic, kLocal, kLive},
                           "Maximum number of plain connections accepted in one event-loop iteration."));
    rows.push_back(integer("max-new-tls-connections-per-cycle", net<&Network::new_tls_connections_per_cycle>, {1, 1000},
                           {kPublic, kLocal, kLive},
                           "Maximum number of TLS connections accepted in one event-loop iteration."));
}

void add_clients(Rows& rows) {
    rows.push_back(integer("maxclients", client<&Clients::max_clients>, {1, kMaxUint},
                           {kPublic, kLocal, Hook::file_limit}, "Maximum number of connected clients."));
    rows.push_back(integer("timeout", client<&Clients::idle_timeout_s>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                           "Seconds after which an idle client is disconnected. 0 disables the timeout."));
    rows.push_back(user_limit_lines(
        {kPublic, compared::user_limits, kLive, ParameterFlag::multi_word},
        "What one ACL user may take of this node. One line per user. Options: weight, from 1 to 100, its part of the "
        "time while several users wait (10 by default); cpu, in percent of the main thread; requests and bandwidth, "
        "per second; connections. A request over a ceiling waits."));
    rows.push_back(output_limits(
        {kPublic, kLocal, kLive, ParameterFlag::multi_word},
        "Output buffer limits for each client class: normal, replica or pubsub. A client is disconnected when it "
        "reaches the hard limit, or stays above the soft limit for the given seconds. 0 disables a limit."));
    rows.push_back(memory("client-query-buffer-limit", client<&Clients::query_buffer_limit_bytes>, {1 << 20, kMaxLong},
                          {kPublic, kLocal, kLive},
                          "Maximum unprocessed input of one client, including commands queued by MULTI."));
    rows.push_back(memory("proto-max-bulk-len", client<&Clients::max_bulk_bytes>, {1 << 20, kMaxLong},
                          {kPublic, kLocal, kLive}, "Maximum length of one command argument."));
    rows.push_back(memory_or_percent("maxmemory-clients", client<&Clients::max_memory>, {kPublic, kLocal, kLive},
                                     "Memory limit for all client connections together. Above it, the clients that use "
                                     "the most memory are disconnected. 0 disables client eviction."));
    rows.push_back(integer("tracking-table-max-keys", client<&Clients::tracking_table_max_keys>, {0, kMaxLong},
                           {kPublic, kLocal, kLive},
                           "Maximum number of keys tracked for client-side caching. Above it, random keys are "
                           "invalidated. 0 means no limit."));
}

void add_tls_files(Rows& rows) {
    rows.push_back(string("tls-cert-file", tls<&Tls::cert_file>, {kPublic, kLocal, Hook::tls, ParameterFlag::reread},
                          "Server certificate (PEM)."));
    rows.push_back(string("tls-key-file", tls<&Tls::key_file>, {kPublic, kLocal, Hook::tls, ParameterFlag::reread},
                          "Private key of tls-cert-file (PEM)."));
    rows.push_back(string("tls-key-file-pass", tls<&Tls::key_file_pass>, {kSecret, kLocal, Hook::tls},
                          "Passphrase of tls-key-file."));
    rows.push_back(string("tls-client-cert-file", tls<&Tls::client_cert_file>,
                          {kPublic, kLocal, Hook::tls, ParameterFlag::reread},
                          "Certificate for outgoing links. If unset, tls-cert-file is used."));
    rows.push_back(string("tls-client-key-file", tls<&Tls::client_key_file>,
                          {kPublic, kLocal, Hook::tls, ParameterFlag::reread}, "Private key of tls-client-cert-file."));
    rows.push_back(string("tls-client-key-file-pass", tls<&Tls::client_key_file_pass>, {kSecret, kLocal, Hook::tls},
                          "Passphrase of tls-client-key-file."));
    rows.push_back(string("tls-dh-params-file", tls<&Tls::dh_params_file>,
                          {kPublic, kLocal, Hook::tls, ParameterFlag::reread},
                          "Diffie-Hellman parameters, for old OpenSSL versions."));
    rows.push_back(string("tls-ca-cert-file", tls<&Tls::ca_cert_file>,
                          {kPublic, kLocal, Hook::tls, ParameterFlag::reread},
                          "CA certificates that verify clients and other servers (PEM)."));
    rows.push_back(string("tls-ca-cert-dir", tls<&Tls::ca_cert_dir>,
                          {kPublic, kLocal, Hook::tls, ParameterFlag::reread},
                          "Directory of CA certificates, in OpenSSL's hashed layout."));
    rows.push_back(
        integer("tls-auto-reload-interval", tls<&Tls::auto_reload_interval_s>, {0, kMaxInt}, {kPublic, kLocal, kLive},
                "Seconds between checks for renewed certificate files. A failed reload is retried, and a certificate "
                "outside its validity period does not replace a valid one. 0 disables the check."));
}

void add_tls(Rows& rows) {
    rows.push_back(integer("tls-port", tls<&Tls::port>, kPort, {kPublic, kLocal, Hook::tls | Hook::ports},
                           "TCP port for TLS connections. 0 disables them."));
    rows.push_back(choice("tls-auth-clients", tls<&Tls::auth_clients>, kAuthClients, {kPublic, kLocal, Hook::tls},
                          "Whether clients must present a certificate signed by the CA."));
    rows.push_back(choice("tls-auth-clients-user", tls<&Tls::auth_clients_user>, kAuthUser, {kPublic, kLocal, kLive},
                          "Field of a client certificate that names the ACL user to authenticate as."));
    rows.push_back(yes_no("tls-replication", tls<&Tls::replication>, {kPublic, kLocal, Hook::tls},
                          "Use TLS for replication links, and for the links of voters and Sentinels."));
    rows.push_back(yes_no("tls-cluster", tls<&Tls::cluster>, {kPublic, kLocal, Hook::tls},
                          "Use TLS on the cluster bus and for MIGRATE."));
    rows.push_back(yes_no("tls-metrics", tls<&Tls::metrics>, {kPublic, kLocal, Hook::tls | Hook::metrics_port},
                          "Use TLS on metrics-port."));
    rows.push_back(string("tls-expected-peer-name", tls<&Tls::expected_peer_name>, {kPublic, kLocal, Hook::tls},
                          "DNS names, separated by spaces, of which another server's certificate must contain one. "
                          "Checked on outgoing TLS links and incoming cluster bus links, not on the client port. If "
                          "unset, any certificate signed by the CA is accepted."));
    rows.push_back(string("tls-protocols", tls<&Tls::protocols>, {kPublic, kLocal, Hook::tls},
                          "Enabled TLS versions, separated by spaces."));
    rows.push_back(string("tls-ciphers", tls<&Tls::ciphers>, {kPublic, kLocal, Hook::tls},
                          "Ciphers for TLS 1.2 and earlier, in OpenSSL's syntax."));
    rows.push_back(string("tls-ciphersuites", tls<&Tls::ciphersuites>, {kPublic, kLocal, Hook::tls},
                          "Cipher suites for TLS 1.3, in OpenSSL's syntax."));
    rows.push_back(string("tls-groups", tls<&Tls::groups>, {kPublic, kLocal, Hook::tls},
                          "Key exchange groups, by their OpenSSL names, separated by colons."));
    rows.push_back(yes_no("tls-prefer-server-ciphers", tls<&Tls::prefer_server_ciphers>, {kPublic, kLocal, Hook::tls},
                          "Use the server's order of cipher preference instead of the client's."));
    rows.push_back(yes_no("tls-session-caching", tls<&Tls::session_caching>, {kPublic, kLocal, Hook::tls},
                          "Allow TLS session resumption."));
    rows.push_back(integer("tls-session-cache-size", tls<&Tls::session_cache_size>, {0, kMaxInt},
                           {kPublic, kLocal, Hook::tls}, "Maximum number of cached TLS sessions. 0 means no limit."));
    rows.push_back(integer("tls-session-cache-timeout", tls<&Tls::session_cache_timeout_s>, {0, kMaxInt},
                           {kPublic, kLocal, Hook::tls}, "Seconds for which a TLS session can be resumed."));
}

}  // namespace

void add_network_rows(Rows& rows) {
    add_listening(rows);
    add_clients(rows);
    add_tls(rows);
    add_tls_files(rows);
}

}  // namespace keel
