// SPDX-License-Identifier: BSD-3-Clause
//
// keel-store.conf. An error names its line, but never quotes it: any word might be part of a password.
#pragma once

#include <fmt/core.h>

#include <map>

#include "tools/store/endpoint.h"

namespace keel::connector {

// A line of the file.
struct Place {
    std::string file;
    int line = 0;

    [[nodiscard]] Error error(Bytes text) const { return Error{fmt::format("{}:{}: {}", file, line, text)}; }
    // Adds this line to an error.
    template <typename T>
    [[nodiscard]] Result<T> locate(Result<T> result) const {
        if (!result) return error(result.error().text());
        return result;
    }
};

struct SqlLine {
    std::string sql;  // empty without the line
    Place place;
};

// table NAME [SCHEMA.]TABLE [key COLUMN,...] [columns COLUMN,...]. The names have no quotes.
struct TableLine {
    std::vector<std::string> name{};     // empty without the line
    std::vector<std::string> key{};      // empty for the primary key
    std::vector<std::string> columns{};  // empty for all
};

enum class Driver : std::uint8_t { sqlite, postgres, redis };

struct StoreConfig {
    std::string name;
    Place place;
    Driver driver = Driver::sqlite;
    std::string location;  // SQLite's file, or PostgreSQL's URL with its password
    Endpoint redis;
    std::uint64_t redis_db = 0;
    std::uint64_t connections = 2;

    TableLine table;  // with it, the statements are empty, and have its place
    SqlLine load;
    SqlLine save;
    SqlLine remove;          // `delete`, present exactly if `save` is
    std::string channel;     // empty without `listen`
    std::string listen_url;  // empty for `location`
    Place listen_place;
    std::vector<std::vector<std::string>> lines;  // without `connections`; a reload compares them

    [[nodiscard]] bool has_table() const { return !table.name.empty(); }
    // Compares the lines with the store's mode, which only the server knows.
    [[nodiscard]] Status check_mode(bool is_writable) const;
};

struct Config {
    Endpoint server;
    std::map<std::string, std::string> server_lines;  // a reload compares them
    std::vector<StoreConfig> stores;
};

[[nodiscard]] Result<Config> read_config(const std::string& path);

}  // namespace keel::connector
