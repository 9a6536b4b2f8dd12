// SPDX-License-Identifier: BSD-3-Clause
#include "tools/client/connection_options.h"

#include <fmt/core.h>
#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

#include "protocol/base/number.h"

namespace keel::client {

const char* const kConnectionUsage = R"(Connection options:
  -a, --pass PASSWORD      the password; REDISCLI_AUTH keeps it out of the process list
  --user NAME              the ACL user
  --askpass                read the password from standard input
  -t SECONDS               time limit for connecting and for each reply (10)
  --tls                    connect with TLS
  --cacert FILE            the CA certificate that verifies the servers
  --cacertdir DIRECTORY    a directory of such certificates
  --cert FILE, --key FILE  the client certificate and its private key
  --sni NAME               the server name to send, which the servers' certificates must have
  --insecure               do not verify the servers' certificates
  --tls-ciphers LIST       ciphers for TLS 1.2
  --tls-ciphersuites LIST  cipher suites for TLS 1.3
)";

namespace {

struct TlsOption {
    Bytes name;
    std::string ConnectionOptions::*field;
};

constexpr TlsOption kTlsOptions[] = {
    {"--cacert", &ConnectionOptions::ca_file},
    {"--cacertdir", &ConnectionOptions::ca_directory},
    {"--cert", &ConnectionOptions::certificate_file},
    {"--key", &ConnectionOptions::key_file},
    {"--sni", &ConnectionOptions::server_name},
    {"--tls-ciphers", &ConnectionOptions::ciphers},
    {"--tls-ciphersuites", &ConnectionOptions::ciphersuites},
};

bool* flag_named(Bytes name, ConnectionOptions& options) {
    if (name == "--tls") return &options.tls;
    if (name == "--insecure") return &options.insecure;
    if (name == "--askpass") return &options.ask_password;
    return nullptr;
}

std::string* text_named(Bytes name, ConnectionOptions& options) {
    if (name == "-a" || name == "--pass") return &options.password.emplace();
    if (name == "--user") return &options.user;
    for (const TlsOption& option : kTlsOptions) {
        if (name == option.name) return &(options.*option.field);
    }
    return nullptr;
}

std::string read_password() {
    termios saved{};
    const bool is_terminal = ::tcgetattr(STDIN_FILENO, &saved) == 0;
    if (is_terminal) {
        termios silent = saved;
        silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
        ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
        std::fputs("Password: ", stderr);
    }
    std::string password;
    for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar()) password += static_cast<char>(c);
    if (is_terminal) {
        ::tcsetattr(STDIN_FILENO, TCSANOW, &saved);
        std::fputs("\n", stderr);
    }
    return password;
}

}  // namespace

Result<int> parse_connection_option(Bytes name, std::optional<Bytes> value, ConnectionOptions& options) {
    if (bool* const flag = flag_named(name, options)) {
        *flag = true;
        return 1;
    }
    if (name == "-t") {
        const double seconds = parse_double(value.value_or("")).value_or(0);
        if (seconds < 0.001 || seconds > 86400) return Error{"-t needs a number of seconds from 0.001 to 86400"};
        options.timeout_s = seconds;
        return 2;
    }
    std::string* const text = text_named(name, options);
    if (text == nullptr) return 0;
    if (!value) return Error{fmt::format("{} needs a value", name)};
    *text = *value;
    return 2;
}

Status complete_connection_options(ConnectionOptions& options) {
    for (const TlsOption& option : kTlsOptions) {
        if (!options.tls && !(options.*option.field).empty()) return Error{fmt::format("{} needs --tls", option.name)};
    }
    if (options.insecure && !options.tls) return Error{"--insecure needs --tls"};
    if (options.certificate_file.empty() != options.key_file.empty()) return Error{"--cert and --key need each other"};
    if (options.ask_password) options.password = read_password();
    const char* const from_environment = std::getenv("REDISCLI_AUTH");
    if (!options.password && from_environment != nullptr && *from_environment != '\0')
        options.password = from_environment;
    if (!options.user.empty() && !options.password)
        return Error{"--user needs a password: use --pass, --askpass or REDISCLI_AUTH"};
    return {};
}

}  // namespace keel::client
