// SPDX-License-Identifier: BSD-3-Clause
#include "tools/store/config.h"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cstdio>
#include <set>
#include <span>

#include "conf/file_text.h"
#include "protocol/base/check.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "tools/store/postgres_connection.h"
#include "tools/store/statement.h"

namespace keel::connector {

namespace {

using Words = std::vector<std::string>;

Result<std::string> read_text(const std::string& path) {
    constexpr std::size_t kMaxBytes = 1U << 20U;
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file{std::fopen(path.c_str(), "re"), std::fclose};
    if (!file) return Error{std::strerror(errno)};
    std::string content(kMaxBytes + 1, '\0');
    content.resize(std::fread(content.data(), 1, content.size(), file.get()));
    if (std::ferror(file.get()) != 0) return Error{std::strerror(errno)};
    if (content.size() > kMaxBytes) return Error{"the file is larger than 1 MB"};
    KEEL_TRY(const Bytes text, after_mark(content));
    if (text.find('\0') != Bytes::npos) return Error{"the file is not text in UTF-8"};
    return std::string{text};
}

// A comment may follow the values. A password may begin with '#'.
Result<Words> words_of(Bytes line) {
    if (line.size() > 16384) return Error{"the line is longer than 16384 bytes"};
    Words words;
    for (std::size_t at = line.find('#'); at != Bytes::npos; at = line.find('#', at + 1)) {
        const bool starts_word = at == 0 || line[at - 1] == ' ' || line[at - 1] == '\t';
        if (starts_word && split_words(line.substr(0, at), words) &&
            (words.empty() || !equal_nocase(words.back(), "pass")))
            return words;
    }
    if (!split_words(line, words)) return Error{"unbalanced quotes; a directive must be on one line"};
    return words;
}

bool is_plain_name(Bytes name) {
    return !name.empty() &&
           std::ranges::all_of(name, [](unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == '-'; });
}

Status set_redis(StoreConfig& store, Bytes url, std::span<const std::string> options) {
    store.driver = Driver::redis;
    if (const auto db = parse_unsigned(url.substr(url.rfind('/') + 1))) {
        store.redis_db = *db;
        url = url.substr(0, url.rfind('/'));
    }
    if (!store.redis.set_location(url)) return Error{"expected redis[s]://[USER:PASSWORD@]HOST[:PORT][/DB]"};
    for (; !options.empty(); options = options.subspan(2)) {
        if (options.size() < 2 || !Endpoint::is_option(lower(options[0])))
            return Error{"expected options with values after the URL, such as cacert FILE"};
        KEEL_TRY(store.redis.set_option(lower(options[0]), options[1]));
    }
    return store.redis.validate();
}

bool is_postgres_url(Bytes url) { return url.starts_with("postgresql://") || url.starts_with("postgres://"); }

Status set_database(StoreConfig& store, const std::string& url, std::span<const std::string> options) {
    if (url.starts_with("redis://") || url.starts_with("rediss://")) return set_redis(store, url, options);
    if (!options.empty()) return Error{"too many values; quote a URL that contains spaces"};
    if (is_postgres_url(url)) {
        store.driver = Driver::postgres;
        store.location = url;
        return PostgresConnection::validate_url(url);
    }
    if (url.starts_with("sqlite:")) store.location = url.substr(url.starts_with("sqlite://") ? 9 : 7);
    if (store.location.empty()) return Error{"expected sqlite:FILE, postgresql://... or redis[s]://..."};
    return {};
}

Status set_statement(const StoreConfig& store, SqlLine& line, const std::string& sql, const Place& place) {
    if (store.driver == Driver::redis) return Error{"a redis:// store takes no statement"};
    if (!Statement{sql}.uses_key()) return Error{"the statement must use $key, without quotes around it"};
    if (sql.find('\0') != std::string::npos) return Error{"a statement cannot contain a NUL byte"};
    // SQLite takes an unknown name in double quotes for a string.
    const Bytes quotes = store.driver == Driver::sqlite ? "'\"" : "'";
    if (const Bytes quoted = Statement{sql}.quoted_parameter(quotes); &line == &store.save && !quoted.empty())
        return Error{fmt::format("remove the quotes around the parameter {}{}", quoted,
                                 quoted[0] == '"' ? "; for a column of that name, use backticks" : "")};
    line = {sql, place};
    return {};
}

// Double quotes protect a separator within a name.
Result<Words> split_names(Bytes text, char separator) {
    Words names(1);
    bool is_quoted = false;
    for (const char c : text) {
        is_quoted ^= c == '"';
        if (c == separator && !is_quoted)
            names.emplace_back();
        else
            names.back() += c;
    }
    for (std::string& name : names) name = unquote_name(name);
    if (is_quoted || std::ranges::count(names, "") > 0 || text.find('\0') != Bytes::npos)
        return Error{"a name is empty, or has unbalanced quotes; write no space after a comma"};
    return names;
}

Status set_table(StoreConfig& store, std::span<const std::string> values, const Place& place) {
    constexpr Bytes kSyntax = "expected table NAME [SCHEMA.]TABLE [key COLUMN,...] [columns COLUMN,...]";
    if (store.driver == Driver::redis) return Error{"a redis:// store has no table"};
    KEEL_TRY(store.table.name, split_names(values[0], '.'));
    if (store.table.name.size() > 2) return Error{std::string{kSyntax}};
    for (values = values.subspan(1); !values.empty(); values = values.subspan(2)) {
        Words& list = equal_nocase(values[0], "key") ? store.table.key : store.table.columns;
        if (values.size() < 2 || !is_one_of(values[0], {"key", "columns"}) || !list.empty())
            return Error{std::string{kSyntax}};
        KEEL_TRY(list, split_names(values[1], ','));
    }
    store.load.place = store.save.place = store.remove.place = place;
    return {};
}

Status set_listen(StoreConfig& store, const Words& words, const Place& place) {
    const std::string& channel = words[2];
    if (store.driver != Driver::postgres) return Error{"listen needs a PostgreSQL store"};
    if (!is_plain_name(channel) || channel.size() > 63) return Error{"a channel has 1 to 63 letters, digits, _ and -"};
    store.channel = channel;
    store.listen_place = place;
    if (words.size() == 3) return {};
    if (!is_postgres_url(words[3])) return Error{"expected listen NAME CHANNEL [postgresql://...]"};
    store.listen_url = words[3];
    return PostgresConnection::validate_url(store.listen_url);
}

class ConfigReader {
  public:
    Status apply(Bytes line, const Place& place) {
        KEEL_TRY(const Words words, words_of(line));
        if (words.empty()) return {};
        const std::string name = lower(words[0]);
        if (name == "server" || Endpoint::is_option(name)) return set_server(name, words);
        if (name == "store") return add_store(words, place);
        if (is_one_of(name, {"table", "load", "save", "delete", "listen", "connections"}))
            return extend_store(name, words, place);
        if (name == "backing-store") return Error{"backing-store belongs in keel.conf"};
        return Error{"unknown directive; see keel-store --help"};
    }

    Result<Config> finish(const std::string& path) {
        if (!seen_.contains("server")) return Error{path + ": the server line is missing"};
        if (config_.stores.empty()) return Error{path + ": no store is configured"};
        if (const Status valid = config_.server.validate(); !valid)
            return Error{fmt::format("{}: {}", path, valid.error().text())};
        for (const StoreConfig& store : config_.stores) {
            if (store.has_table() && !(store.load.sql.empty() && store.save.sql.empty() && store.remove.sql.empty()))
                return store.place.error("a store with a table line takes no load, save or delete line");
            if (store.driver != Driver::redis && !store.has_table() && store.load.sql.empty())
                return store.place.error("this store has no load line and no table line");
            if (store.save.sql.empty() != store.remove.sql.empty())
                return store.place.error("this store needs both a save and a delete line, or neither");
        }
        return std::move(config_);
    }

  private:
    Status once(const std::string& directive) {
        return seen_.insert(directive).second ? Status{} : Error{fmt::format("'{}' appears twice", directive)};
    }

    Status set_server(const std::string& name, const Words& words) {
        if (words.size() != 2) return Error{name + " needs one value; quote it if it has spaces"};
        KEEL_TRY(once(name));
        config_.server_lines[name] = words[1];
        return name == "server" ? config_.server.set_location(words[1]) : config_.server.set_option(name, words[1]);
    }

    Status add_store(const Words& words, const Place& place) {
        if (words.size() < 3 || !is_plain_name(words[1]))
            return Error{"expected store NAME URL, with a name of letters, digits, _ and -"};
        KEEL_TRY(once("store " + words[1]));
        StoreConfig& store = config_.stores.emplace_back();
        store.name = words[1];
        store.place = place;
        store.lines.push_back(words);
        return set_database(store, words[2], std::span{words}.subspan(3));
    }

    Status extend_store(const std::string& name, const Words& words, const Place& place) {
        const bool has_options = (name == "listen" && words.size() == 4) || (name == "table" && words.size() > 3);
        if (words.size() != 3 && !has_options)
            return Error{name + " needs a store's name and one value; quote it if it has spaces"};
        const auto store = std::ranges::find(config_.stores, words[1], &StoreConfig::name);
        if (store == config_.stores.end()) return Error{"no earlier store line has this name"};
        KEEL_TRY(once(name + " " + store->name));
        if (name != "connections") store->lines.push_back(words);
        if (name == "table") return set_table(*store, std::span{words}.subspan(2), place);
        if (name == "load") return set_statement(*store, store->load, words[2], place);
        if (name == "save") return set_statement(*store, store->save, words[2], place);
        if (name == "delete") return set_statement(*store, store->remove, words[2], place);
        if (name == "listen") return set_listen(*store, words, place);
        store->connections = parse_unsigned(words[2]).value_or(0);
        if (store->connections < 1 || store->connections > 64) return Error{"connections must be from 1 to 64"};
        return {};
    }

    Config config_;
    std::set<std::string> seen_;
};

}  // namespace

Status StoreConfig::check_mode(bool is_writable) const {
    KEEL_CHECK(save.sql.empty() == remove.sql.empty());
    if (driver == Driver::redis || has_table() || is_writable == !save.sql.empty()) return {};
    return is_writable
               ? place.error("a write-through or write-behind store needs a save and a delete line, or a table line")
               : save.place.error("the store is read-through in keel.conf, so it takes no save or delete line");
}

Result<Config> read_config(const std::string& path) {
    const auto text = read_text(path);
    if (!text) return Error{fmt::format("cannot read {}: {}", path, text.error().text())};
    ConfigReader reader;
    Bytes rest = *text;
    const char line_end = rest.find('\n') == Bytes::npos ? '\r' : '\n';
    for (Place place{path, 1}; !rest.empty(); ++place.line) {
        const Bytes line = rest.substr(0, rest.find(line_end));
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
        if (const Status applied = reader.apply(line, place); !applied) return place.error(applied.error().text());
    }
    return reader.finish(path);
}

}  // namespace keel::connector
