// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/options.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <set>

#include "persistence/posix_file_system.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "tools/backup/time_text.h"
#include "tools/client/server_url.h"

namespace keel::backup {

namespace {

constexpr Bytes kUsage = R"(usage: keel-backup COMMAND ARCHIVE [OPTION...]

Continuous backup and point-in-time restore for keel, Redis and Valkey.
ARCHIVE is a directory or s3://BUCKET/PREFIX. ADDRESS is HOST:PORT or redis[s]://[USER:PASSWORD@]HOST[:PORT].

run: archive snapshots and all writes, until SIGTERM or SIGINT; SIGUSR1 requests a new snapshot
  --server ADDRESS         a server; repeat it for each member of a replication group
  --sentinel ADDRESS       or a Sentinel; may be repeated
  --name NAME              the name under which the Sentinels monitor the primary
  --sentinel-user NAME, --sentinel-pass PASSWORD
  --cluster ADDRESS        or a node of a cluster; may be repeated
  --interval DURATION      how often writes are uploaded (5s, at most 1m); the units are ms, s, m, h and d
  --base-interval DURATION how often a new snapshot is taken (1d)
  --keep DURATION          how far back a restore stays possible (7d)
  --keep-daily N, --keep-weekly N, --keep-monthly N
                           also keep one snapshot for each of the last N days, weeks or months;
                           the archive remembers each count until another is given, such as 0
  --spool-size SIZE        how much data may wait for its upload (1gb)
  --accept-new-source      continue an archive that has the data of an unrelated server

prune: delete what --keep, --keep-daily, --keep-weekly and --keep-monthly do not keep, as run does
  --dry-run                only show it

list: show the restorable times, gaps and flushes

history ARCHIVE KEY: show when a key was changed or deleted, and how to restore the state before
  --quoted-key '"TEXT"'    instead of KEY: with escapes such as \x00, or if it begins with a dash
  --db N                   only this database
  --since TIME             read only this part of the archive
  --last N                 how many events are shown (100)

restore: restore the newest state, or the one selected by
  --at TIME                such as 2026-03-05T14:32:10+01:00, "05 Mar 2026 13:32:10.250 UTC" or 1772717530
  --before-flush           just before the last FLUSHALL or FLUSHDB
  --offset N               a replication offset
  --timeline N             use only this timeline; in a cluster, that is one shard
 to one of
  --dir DIRECTORY          a new or empty directory, which receives an AOF
  --into ADDRESS           a running server or cluster
  --rdb FILE               a new RDB file; for a cluster, one for each shard
  --db N, --match PATTERN  with --into or --rdb: only these keys
  --to-db N                with --db: the database that receives them
  --replace                with --into: overwrite keys that exist
  --dry-run                change nothing, and show what would be restored

verify: check every object
  --load                   also load the newest state into a temporary server

status: fail if the newest restorable time is too old
  --max-age DURATION       the limit (2m)

General options:
  --config FILE            read lines of the form "option value", and "archive ARCHIVE"
  --key-file FILE          encrypt with the first key in the file, and decrypt with any
  --spool-dir DIRECTORY    for temporary files ($TMPDIR, or /var/tmp)
  --server-program FILE    the keel-server for --into, --rdb and --load (next to keel-backup, or on the PATH)
  --memory SIZE            its maxmemory, beyond which values go to --spool-dir (from 64mb, as needed; 0: no limit)
  --rename-command LIST    the commands that the archived server has renamed: FLUSHALL=wipe,DEL=erase
  --endpoint URL           the S3 service, if it is not AWS
  --region NAME            the S3 region
  --credentials-file FILE  S3 credentials in the format of ~/.aws/credentials, instead of the AWS_* variables
  --instance-role          S3 credentials from the EC2 instance metadata service
  --s3-addressing STYLE    path or virtual: the bucket is in the URL's path, or in its host name
  --s3-sse ALGORITHM       request server-side encryption: AES256, aws:kms or aws:kms:dsse
  --s3-kms-key KEY         the KMS key for that
  --s3-retry-time DURATION how long a failed request is retried (1m)
  --s3-cacert FILE         the CA certificate that verifies the S3 service
  --help, --version

)";

constexpr Bytes kActionNames[] = {"run", "prune", "list", "restore", "verify", "status", "history"};

template <typename Field>
Status set_text(Field& field, Bytes value) {
    if (value.empty()) return Error{"the value is empty"};
    field = std::string{value};
    return {};
}

Status set_flag(bool& field) {
    field = true;
    return {};
}

Status set_duration(std::int64_t& field, Bytes value) {
    field = parse_duration(value).value_or(0);
    if (field < 10)
        return Error{fmt::format("{} is not a duration of 10ms or more, in ms, s, m (minutes), h or d", quoted(value))};
    return {};
}

Status set_number(std::optional<std::int64_t>& field, Bytes value) {
    field = parse_integer(value);
    if (field.value_or(-1) < 0) return Error{fmt::format("{} is not an integer of 0 or more", quoted(value))};
    return {};
}

Status set_time(std::optional<UnixMs>& field, Options& options, Bytes value) {
    field = parse_time(value);
    const bool lacks_zone = parse_time(std::string{value} + " UTC").has_value();
    if (field && lacks_zone)
        options.note = fmt::format("{} is read in this machine's time zone, as {}", quoted(value), time_text(*field));
    if (field) return {};
    return Error{fmt::format("{} {}", quoted(value),
                             lacks_zone ? "needs a time zone: append UTC, or an offset such as +01:00"
                                        : "is not a time such as 2026-03-05T14:32:10+01:00. Of the names of time "
                                          "zones, only UTC, GMT and this machine's are known")};
}

Status set_server_memory(Options& options, Bytes value) {
    const std::uint64_t bytes = options.memory_bytes.emplace(parse_memory(value).value_or(1));
    if (bytes == 0 || bytes >= 8'000'000) return {};
    return Error{fmt::format("{} is neither 0 nor a size of 8mb or more", quoted(value))};
}

Status set_quoted_key(Options& options, Bytes value) {
    std::vector<std::string> words;
    if (!value.starts_with('"') || !split_words(value, words) || words.size() != 1)
        return Error{"expected one string in double quotes"};
    options.key = std::move(words[0]);
    return {};
}

Status set_max_events(Options& options, Bytes value) {
    options.max_events = parse_integer(value).value_or(0);
    return options.max_events > 0 ? Status{} : Error{fmt::format("{} is not an integer of 1 or more", quoted(value))};
}

Status set_keep(Options& options, Bytes value) {
    options.keep_text = value;
    return set_duration(options.retention.keep_ms, value);
}

Status set_period_count(std::optional<std::int64_t>& field, Bytes value) {
    const std::int64_t count = field.emplace(parse_integer(value).value_or(-1));
    if (count >= 0 && count <= RetentionPolicy::kMaxCount) return {};
    return Error{fmt::format("{} is not an integer from 0 to {}", quoted(value), RetentionPolicy::kMaxCount)};
}

Status set_spool_size(Options& options, Bytes value) {
    options.spool_bytes = parse_memory(value).value_or(0);
    if (options.spool_bytes < 1'000'000) return Error{fmt::format("{} is not a size of 1mb or more", quoted(value))};
    return {};
}

Status set_address(client::Address& address, Options& options, Bytes value, bool is_sentinel = false) {
    KEEL_TRY(const client::ServerUrl url, client::parse_server_url(value, is_sentinel ? 26379 : 6379));
    address = url.address;
    options.connection.tls = options.connection.tls || url.tls;
    if (!url.password) return {};
    (is_sentinel ? options.sentinel_user : options.connection.user) = url.user;
    (is_sentinel ? options.sentinel_password : options.connection.password) = url.password;
    return {};
}

struct OptionSpec {
    Bytes name;
    Status (*apply)(Options& options, Bytes value);
    std::optional<Action> only_for{};
    bool is_flag = false;
};

constexpr OptionSpec kOptionSpecs[] = {
    {"--archive", [](Options& o, Bytes v) { return set_text(o.store.location, v); }},
    {"--key-file", [](Options& o, Bytes v) { return set_text(o.key_file, v); }},
    {"--spool-dir", [](Options& o, Bytes v) { return set_text(o.spool_directory, v); }},
    {"--server-program", [](Options& o, Bytes v) { return set_text(o.server_program, v); }},
    {"--endpoint", [](Options& o, Bytes v) { return set_text(o.store.endpoint, v); }},
    {"--region", [](Options& o, Bytes v) { return set_text(o.store.region, v); }},
    {"--credentials-file", [](Options& o, Bytes v) { return set_text(o.store.credentials_file, v); }},
    {"--s3-cacert", [](Options& o, Bytes v) { return set_text(o.store.ca_file, v); }},
    {"--instance-role", [](Options& o, Bytes) { return set_flag(o.store.instance_role); }, {}, true},
    {"--s3-addressing", [](Options& o, Bytes v) { return set_text(o.store.addressing, v); }},
    {"--s3-sse", [](Options& o, Bytes v) { return set_text(o.store.sse, v); }},
    {"--s3-kms-key", [](Options& o, Bytes v) { return set_text(o.store.kms_key, v); }},
    {"--s3-retry-time", [](Options& o, Bytes v) { return set_duration(o.store.retry_ms, v); }},
    {"--server", [](Options& o, Bytes v) { return set_address(o.servers.emplace_back(), o, v); }, Action::run},
    {"--sentinel", [](Options& o, Bytes v) { return set_address(o.sentinels.emplace_back(), o, v, true); },
     Action::run},
    {"--cluster", [](Options& o, Bytes v) { return set_address(o.cluster_nodes.emplace_back(), o, v); }, Action::run},
    {"--name", [](Options& o, Bytes v) { return set_text(o.primary_name, v); }, Action::run},
    {"--sentinel-user", [](Options& o, Bytes v) { return set_text(o.sentinel_user, v); }, Action::run},
    {"--sentinel-pass", [](Options& o, Bytes v) { return set_text(o.sentinel_password, v); }, Action::run},
    {"--interval", [](Options& o, Bytes v) { return set_duration(o.interval_ms, v); }, Action::run},
    {"--base-interval", [](Options& o, Bytes v) { return set_duration(o.base_interval_ms, v); }, Action::run},
    {"--keep", set_keep, Action::run},
    {"--keep-daily", [](Options& o, Bytes v) { return set_period_count(o.retention.days, v); }, Action::run},
    {"--keep-weekly", [](Options& o, Bytes v) { return set_period_count(o.retention.weeks, v); }, Action::run},
    {"--keep-monthly", [](Options& o, Bytes v) { return set_period_count(o.retention.months, v); }, Action::run},
    {"--accept-new-source", [](Options& o, Bytes) { return set_flag(o.accept_new_source); }, Action::run, true},
    {"--dry-run", [](Options& o, Bytes) { return set_flag(o.dry_run); }, Action::prune, true},
    {"--spool-size", set_spool_size, Action::run},
    {"--at", [](Options& o, Bytes v) { return set_time(o.target.time, o, v); }, Action::restore},
    {"--before-flush", [](Options& o, Bytes) { return set_flag(o.target.before_flush); }, Action::restore, true},
    {"--offset", [](Options& o, Bytes v) { return set_number(o.target.offset, v); }, Action::restore},
    {"--timeline", [](Options& o, Bytes v) { return set_number(o.target.timeline, v); }, Action::restore},
    {"--dir", [](Options& o, Bytes v) { return set_text(o.directory, v); }, Action::restore},
    {"--into", [](Options& o, Bytes v) { return set_address(o.into.emplace(), o, v); }, Action::restore},
    {"--db", [](Options& o, Bytes v) { return set_number(o.database, v); }, Action::restore},
    {"--match", [](Options& o, Bytes v) { return set_text(o.pattern, v); }, Action::restore},
    {"--replace", [](Options& o, Bytes) { return set_flag(o.replace); }, Action::restore, true},
    {"--rdb", [](Options& o, Bytes v) { return set_text(o.rdb_file, v); }, Action::restore},
    {"--to-db", [](Options& o, Bytes v) { return set_number(o.to_database, v); }, Action::restore},
    {"--dry-run", [](Options& o, Bytes) { return set_flag(o.dry_run); }, Action::restore, true},
    {"--memory", set_server_memory},
    {"--rename-command", [](Options& o, Bytes v) { return o.command_names.add(v); }},
    {"--quoted-key", set_quoted_key, Action::history},
    {"--db", [](Options& o, Bytes v) { return set_number(o.database, v); }, Action::history},
    {"--since", [](Options& o, Bytes v) { return set_time(o.since, o, v); }, Action::history},
    {"--last", set_max_events, Action::history},
    {"--load", [](Options& o, Bytes) { return set_flag(o.load); }, Action::verify, true},
    {"--max-age", [](Options& o, Bytes v) { return set_duration(o.max_age_ms, v); }, Action::status},
};

struct Setting {
    std::string name;  // with dashes
    std::string value;
};

const OptionSpec* find_spec(Bytes name) {
    const auto* const found = std::ranges::find(kOptionSpecs, name, &OptionSpec::name);
    return found == std::end(kOptionSpecs) ? nullptr : found;
}

Result<bool> takes_value(Bytes name) {
    if (const OptionSpec* const spec = find_spec(name)) return !spec->is_flag;
    client::ConnectionOptions scratch;
    const int arguments = client::parse_connection_option(name, "1", scratch).value_or(0);
    if (arguments == 0) return Error{"unknown option " + quoted(name.substr(0, name.find('=')))};
    return arguments == 2;
}

bool applies_to(Bytes name, Action action) {
    if (action == Action::prune && (name.starts_with("--keep") || name == "--base-interval")) return true;
    return find_spec(name) == nullptr || std::ranges::any_of(kOptionSpecs, [&](const OptionSpec& spec) {
               return spec.name == name && spec.only_for.value_or(action) == action;
           });
}

Status apply_setting(const Setting& setting, Options& options) {
    const OptionSpec* const spec = find_spec(setting.name);
    if (spec == nullptr) {
        KEEL_TRY(client::parse_connection_option(setting.name, setting.value, options.connection));
        return {};
    }
    const Status applied = spec->apply(options, setting.value);
    return applied ? Status{} : Error{fmt::format("{}: {}", setting.name, applied.error().text())};
}

// A comment may follow the value, and the value itself may begin with '#'.
Result<std::vector<std::string>> split_config_line(Bytes line) {
    std::vector<std::string> words;
    if (line.size() > 8192) return Error{"the line is longer than 8192 bytes"};
    for (std::size_t at = line.find('#', 1); at != Bytes::npos; at = line.find('#', at + 1)) {
        const bool follows_blank = line[at - 1] == ' ' || line[at - 1] == '\t';
        if (follows_blank && split_words(line.substr(0, at), words) && words.size() == 2) return words;
    }
    if (!split_words(line, words) || words.empty()) return Error{"unbalanced quotes"};
    return words;
}

Status apply_config_line(Bytes line, const std::set<std::string>& overridden, Options& options) {
    const std::size_t first = line.find_first_not_of(" \t\r");
    if (first == Bytes::npos || line[first] == '#') return {};
    KEEL_TRY(const std::vector<std::string> words, split_config_line(line));
    const Setting setting{(words[0].size() == 1 ? "-" : "--") + lower(words[0]), words.back()};
    KEEL_TRY(const bool has_value, takes_value(setting.name));
    if (has_value && words.size() != 2) return Error{words[0] + " needs one value; quote it if it has spaces"};
    if (!has_value && words.size() > 1) {
        if (words.size() == 2 && equal_nocase(words[1], "no")) return {};
        if (words.size() > 2 || !equal_nocase(words[1], "yes")) return Error{words[0] + " must be yes or no"};
    }
    if (overridden.contains(setting.name) || !applies_to(setting.name, options.action)) return {};
    return apply_setting(setting, options);
}

Status apply_config_file(const std::string& path, const std::set<std::string>& overridden, Options& options) {
    KEEL_TRY(const std::string content, read_file(system_files(), path, 1U << 20U));
    Bytes rest = content;
    if (rest.find('\0') != Bytes::npos) return Error{path + " is not a text file in UTF-8"};
    if (rest.starts_with("\xEF\xBB\xBF")) rest.remove_prefix(3);
    const char line_end = rest.find('\n') == Bytes::npos ? '\r' : '\n';
    for (int number = 1; !rest.empty(); ++number) {
        const Bytes line = rest.substr(0, rest.find(line_end));
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
        if (const Status applied = apply_config_line(line, overridden, options); !applied)
            return Error{fmt::format("{}, line {}: {}", path, number, applied.error().text())};
    }
    return {};
}

Result<std::vector<Setting>> split_arguments(std::span<const std::string> arguments) {
    std::vector<Setting> settings;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string& argument = arguments[i];
        if (!argument.starts_with('-')) {
            settings.push_back({"--archive", argument});
            continue;
        }
        const std::size_t equals = argument.find('=');
        Setting& setting = settings.emplace_back(Setting{argument.substr(0, equals), ""});
        KEEL_TRY(const bool has_value, setting.name == "--config" ? Result<bool>{true} : takes_value(setting.name));
        if (equals != std::string::npos) {
            if (!has_value) return Error{setting.name + " takes no value"};
            setting.value = argument.substr(equals + 1);
        } else if (has_value) {
            if (++i == arguments.size()) return Error{setting.name + " needs a value"};
            setting.value = arguments[i];
        }
    }
    return settings;
}

// The last argument without an option is the key. The archive may be in the configuration file.
Status take_key_argument(std::vector<Setting>& settings) {
    if (std::ranges::count(settings, "--quoted-key", &Setting::name) > 0) return {};
    const auto is_plain = [](const Setting& setting) { return setting.name == "--archive"; };
    const auto key = std::find_if(settings.rbegin(), settings.rend(), is_plain);
    const int needed = std::ranges::count(settings, "--config", &Setting::name) > 0 ? 1 : 2;
    if (std::ranges::count_if(settings, is_plain) < needed) return Error{"'history' needs an archive and a key"};
    *key = {"--quoted-key", quoted(key->value)};
    return {};
}

Status apply_settings(const std::vector<Setting>& settings, Options& options) {
    const std::set<std::string> sources{"--server", "--sentinel", "--cluster"};
    std::set<std::string> given;
    for (const auto& [name, value] : settings) {
        if (!applies_to(name, options.action))
            return Error{
                fmt::format("{} is not an option of '{}'", name, kActionNames[static_cast<int>(options.action)])};
        if (sources.contains(name))
            given.insert(sources.begin(), sources.end());
        else if (!given.insert(name).second)
            return Error{(name == "--archive" ? "the archive" : name) + " is given twice"};
    }
    if (const auto file = std::ranges::find(settings, "--config", &Setting::name); file != settings.end()) {
        KEEL_TRY(apply_config_file(file->value, given, options));
    }
    for (const Setting& setting : settings) {
        if (setting.name == "--config") continue;
        KEEL_TRY(apply_setting(setting, options));
    }
    return {};
}

Status check_retention(const Options& options) {
    // The default could be shorter than the period with which the archive is written.
    if (options.action == Action::prune && options.keep_text.empty()) return Error{"'prune' needs --keep"};
    if (options.keep_text.ends_with('m') && options.retention.keep_ms < options.base_interval_ms) {
        const std::int64_t count = options.retention.keep_ms / 60'000;
        return Error{
            fmt::format("--keep {0}m means minutes, and is less than --base-interval: write {1}d for {0} months, "
                        "or {2}s for {0} minutes",
                        count, count * 31, count * 60)};
    }
    return {};
}

Status check_combination(const Options& options) {
    if (options.store.location.empty()) return Error{"the archive is missing: name a directory or s3://BUCKET/PREFIX"};
    if (options.action == Action::run) {
        if (!options.servers.empty() + !options.sentinels.empty() + !options.cluster_nodes.empty() != 1)
            return Error{"'run' needs exactly one of --server, --sentinel and --cluster"};
        if (options.interval_ms > 60'000) return Error{"--interval must be at most 1m"};
        if (options.sentinels.empty() != options.primary_name.empty())
            return Error{"--sentinel and --name need each other"};
        if (options.sentinel_password && options.sentinels.empty()) return Error{"--sentinel-pass needs --sentinel"};
        if (!options.sentinel_user.empty() && !options.sentinel_password)
            return Error{"--sentinel-user needs --sentinel-pass"};
    } else if (options.action == Action::restore) {
        const Target& target = options.target;
        if (!options.directory.empty() + options.into.has_value() + !options.rdb_file.empty() != 1)
            return Error{"'restore' needs exactly one of --dir, --into and --rdb"};
        if (target.time.has_value() + target.offset.has_value() + target.before_flush > 1)
            return Error{"--at, --offset and --before-flush exclude each other"};
        if (!options.directory.empty() && (options.database || options.pattern))
            return Error{"--db and --match need --into or --rdb"};
        if (options.replace && !options.into) return Error{"--replace needs --into"};
        if (options.to_database && !options.database) return Error{"--to-db needs --db"};
    }
    return {};
}

}  // namespace

std::string usage_text() {
    return fmt::format(
        "{}{}\nThe exit status is 1 after a failure, 2 for invalid options, and 3 if the archive is in use or is "
        "another server's.\n",
        kUsage, client::kConnectionUsage);
}

Result<Options> parse_options(std::span<const std::string> arguments) {
    Options options;
    if (arguments.empty()) return Error{"the command is missing"};
    if (arguments[0] == "help" || arguments.back() == "-h" || std::ranges::count(arguments, "--help") > 0)
        return options;
    if (arguments[0] == "--version" || arguments[0] == "-v") {
        options.action = Action::version;
        return options;
    }
    const auto* const action = std::ranges::find(kActionNames, Bytes{arguments[0]});
    if (action == std::end(kActionNames))
        return Error{"the first argument must be run, prune, list, restore, verify, status or history"};
    options.action = static_cast<Action>(action - std::begin(kActionNames));
    const char* const temporary = std::getenv("TMPDIR");
    options.spool_directory = temporary != nullptr && *temporary != '\0' ? temporary : "/var/tmp";

    KEEL_TRY(auto settings, split_arguments(arguments.subspan(1)));
    if (options.action == Action::history) {
        KEEL_TRY(take_key_argument(settings));
    }
    KEEL_TRY(apply_settings(settings, options));
    KEEL_TRY(check_combination(options));
    KEEL_TRY(check_retention(options));
    if (options.action == Action::run || options.into) {
        KEEL_TRY(client::complete_connection_options(options.connection));
    }
    return options;
}

}  // namespace keel::backup
