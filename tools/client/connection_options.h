// SPDX-License-Identifier: BSD-3-Clause
//
// Credentials and TLS options of a command-line tool, with the names that redis-cli uses.
#pragma once

#include <optional>
#include <string>

#include "protocol/base/result.h"

namespace keel::client {

struct ConnectionOptions {
    std::string user;
    std::optional<std::string> password;
    bool ask_password = false;
    double timeout_s = 10;  // for connecting, and for each read or write

    bool tls = false;
    bool insecure = false;
    std::string ca_file;
    std::string ca_directory;
    std::string certificate_file;
    std::string key_file;
    std::string server_name;
    std::string ciphers;
    std::string ciphersuites;
};

// The part of a tool's --help that describes these options.
extern const char* const kConnectionUsage;

// Applies the option `name`. `value` is the next argument, if there is one. Returns the number of arguments consumed,
// including the name: 0 if this is not a connection option.
[[nodiscard]] Result<int> parse_connection_option(Bytes name, std::optional<Bytes> value, ConnectionOptions& options);

// After the last option: checks the combination, and takes the password from the terminal or from REDISCLI_AUTH.
[[nodiscard]] Status complete_connection_options(ConnectionOptions& options);

}  // namespace keel::client
