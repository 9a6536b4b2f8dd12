// SPDX-License-Identifier: BSD-3-Clause
//
// keel-store: the connector between a server and the databases of its backing stores.
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <thread>

#include "protocol/base/log.h"
#include "protocol/base/single_line.h"
#include "server/process/version.h"
#include "tools/store/fence_table.h"
#include "tools/store/running_store.h"
#include "tools/store/server_link.h"
#include "tools/store/statement.h"
#include "tools/store/subscription.h"
#include "tools/store/table.h"
#include "tools/store/trigger.h"

namespace keel::connector {
namespace {

constexpr Bytes kUsage = R"(Usage: keel-store [--check | --print-sql] FILE

Loads and saves the keys of a keel server's backing stores in SQLite, PostgreSQL or Redis.

  --check      connect to the server and the databases, prepare each statement, and exit; changes nothing
  --print-sql  print the table keel_fence for table and save lines and the triggers for listen lines, and exit
  --help       print this text
  --version    print the version

Lines of FILE:
  server ADDRESS            HOST:PORT, a redis[s]:// URL, or the path of a Unix socket
  user NAME                 the ACL user, which needs +store|describe +store|next +store|done +store|invalidate
  pass PASSWORD
  tls yes                   also: cacert FILE, cacertdir DIRECTORY, cert FILE, key FILE, sni NAME
  store NAME URL            sqlite:FILE, postgresql://USER@HOST/DATABASE or redis[s]://HOST[:PORT][/DB]
  table NAME TABLE          loads and saves the rows of a table; options: key COLUMN,... and columns COLUMN,...
  load NAME "SELECT ..."    without table: returns at most one row; $key is the key without its prefix
  save NAME "INSERT ..."    for the write modes: writes a row from $key, and $value or a $FIELD for each column
  delete NAME "DELETE ..."  for the write modes: deletes the row of $key
  listen NAME CHANNEL [URL] invalidate keys on PostgreSQL's NOTIFY; URL bypasses a transaction pooler
  connections NAME COUNT    connections that load in parallel (2)

Each store also needs a backing-store line in keel.conf. SIGHUP reloads FILE. See keel-store(1).
)";

void print_error(const Error& error) { fmt::print(stderr, "keel-store: {}\n", single_line(error.text())); }

Result<StoreDescription> ask_server(const Endpoint& server, const StoreConfig& store) {
    KEEL_TRY(ServerLink link, ServerLink::open(server, store.name));
    return link.describe();
}

// The statements are checked even if the server is down.
StoreDescription guess_description(const StoreConfig& store) {
    const auto parameters = Statement{store.save.sql}.parameters();
    StoreDescription description;
    description.is_hash = parameters.size() != 2 || std::ranges::count(parameters, "$value") == 0;
    description.is_writable = !store.save.sql.empty();
    return description;
}

Status check_database(const StoreConfig& store, const StoreDescription& settings) {
    KEEL_TRY(open_backend(store, settings));
    if (settings.is_writable) {
        KEEL_TRY(open_writer(store, settings, Writer::Purpose::check));
    }
    if (!store.channel.empty()) {
        const auto subscription = Subscription::open(store, settings);
        if (!subscription) return store.listen_place.error(subscription.error().text());
    }
    return {};
}

Status check_store(const Endpoint& server, const StoreConfig& store) {
    const auto description = ask_server(server, store);
    const StoreDescription settings = description.value_or(guess_description(store));
    KEEL_TRY(check_database(store, settings));
    if (!store.channel.empty()) {
        const auto found = find_trigger_problem(store, settings);
        const std::string problem = found ? *found : fmt::format("cannot check the triggers: {}", found.error().text());
        if (!problem.empty()) print_error(store.listen_place.error("warning: " + problem));
    }
    if (store.has_table()) {
        const auto inspect = store.driver == Driver::sqlite ? inspect_sqlite_table : inspect_postgres_table;
        KEEL_TRY(const Table table, inspect(store, settings));
        for (const std::string& name : table.missing)
            print_error(store.load.place.error(fmt::format("warning: {} has no column '{}'", table.name, name)));
    }
    if (description) return {};
    return store.place.error(fmt::format("the database is ready, but keel is not: {}", description.error().text()));
}

bool check_stores(const Config& config) {
    bool passed = true;
    for (const StoreConfig& store : config.stores) {
        if (const Status status = check_store(config.server, store)) {
            fmt::print("{}: OK\n", store.name);
        } else {
            print_error(status.error());
            passed = false;
        }
    }
    return passed;
}

Status print_sql(const Config& config) {
    std::string script;
    if (std::ranges::any_of(config.stores,
                            [](const StoreConfig& store) { return store.has_table() || !store.save.sql.empty(); }))
        script =
            fmt::format("-- keel-store needs SELECT, INSERT and UPDATE on this table.\n{};\n", fence_table::kCreate);
    for (const StoreConfig& store : config.stores) {
        if (store.channel.empty()) continue;
        KEEL_TRY(const std::string sql, trigger_sql(store));
        script += sql;
    }
    if (script.empty()) return Error{"no store has a table, save or listen line"};
    fmt::print("{}", script);
    return {};
}

// The running stores, and the configuration that they came from.
class StoreSet {
  public:
    // A store that works is not replaced with one that does not. A new store waits for its database, as at the start.
    Status reload(const std::string& path) {
        KEEL_TRY(const Config config, read_config(path));
        if (config.server_lines != server_lines_) {
            KEEL_TRY(check_new_server(config));
        }
        for (const StoreConfig& store : config.stores) {
            const auto running = stores_.find(store.name);
            if (running == stores_.end() || running->second->version()->config.lines == store.lines) continue;
            KEEL_TRY(check_database(store, ask_server(config.server, store).value_or(guess_description(store))));
        }
        apply(config);
        return {};
    }

    void apply(const Config& config) {
        const bool has_new_server = std::exchange(server_lines_, config.server_lines) != config.server_lines;
        server_ = config.server;
        Stores previous = std::exchange(stores_, {});
        for (const StoreConfig& store : config.stores) {
            std::shared_ptr<RunningStore>& running = stores_[store.name];
            if (const auto found = previous.find(store.name); found != previous.end()) {
                running = std::move(found->second);
                previous.erase(found);
            } else {
                running = std::make_shared<RunningStore>(store);
            }
            running->run(config.server, has_new_server, store);
        }
        for (const auto& [name, running] : previous) running->stop();
    }

  private:
    using Stores = std::map<std::string, std::shared_ptr<RunningStore>>;

    // Fails if only the previous settings reach any of the stores.
    [[nodiscard]] Status check_new_server(const Config& config) const {
        Status result;
        for (const StoreConfig& store : config.stores) {
            const auto description = ask_server(config.server, store);
            if (description) return {};
            if (result && ask_server(server_, store)) result = description.error();
        }
        return result;
    }

    Stores stores_;
    Endpoint server_;
    std::map<std::string, std::string> server_lines_;
};

sigset_t block_signals(std::initializer_list<int> numbers) {
    sigset_t signals;
    sigemptyset(&signals);
    for (const int number : numbers) sigaddset(&signals, number);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    return signals;
}

// It has its own thread, because a reload may be waiting for a database.
[[noreturn]] void exit_on_signal(sigset_t signals) {
    int received = 0;
    sigwait(&signals, &received);
    log_notice("Received {}, exiting", received == SIGINT ? "SIGINT" : "SIGTERM");
    // A thread may be waiting for a frozen peer. The database rolls back, and the server hands the jobs out again.
    std::_Exit(0);
}

[[noreturn]] void run_stores(const std::string& path, const Config& config) {
    const sigset_t reload = block_signals({SIGHUP});
    std::thread{exit_on_signal, block_signals({SIGINT, SIGTERM})}.detach();
    log_notice("keel-store {} started for {}", kKeelVersion, config.server.text());
    StoreSet stores;
    stores.apply(config);
    while (true) {
        int received = 0;
        sigwait(&reload, &received);
        if (const Status reloaded = stores.reload(path))
            log_notice("Reloaded {}", path);
        else
            log_warning("The reload failed, so the previous configuration stays: {}", reloaded.error().text());
    }
}

int run_command_line(std::vector<Bytes> arguments) {
    const auto take = [&arguments](Bytes option) { return std::erase(arguments, option) > 0; };
    if (take("--help") || take("-h")) {
        fmt::print("{}", kUsage);
        return 0;
    }
    if (take("--version")) {
        fmt::print("keel-store {}\n", kKeelVersion);
        return 0;
    }
    const bool checks = take("--check");
    const bool prints = !checks && take("--print-sql");
    const bool has_file = arguments.size() == 1 && !arguments[0].starts_with('-');
    const auto config = has_file ? read_config(std::string{arguments[0]})
                                 : Error{"expected [--check | --print-sql] FILE; see keel-store --help"};
    if (!config) {
        print_error(config.error());
        return 2;
    }
    if (checks) return check_stores(*config) ? 0 : 1;
    if (!prints) run_stores(std::string{arguments[0]}, *config);
    const Status printed = print_sql(*config);
    if (!printed) print_error(printed.error());
    return printed ? 0 : 1;
}

}  // namespace
}  // namespace keel::connector

int main(int argc, char** argv) try {
    std::setvbuf(stdout, nullptr, _IONBF, 0);
    std::signal(SIGPIPE, SIG_IGN);
    return keel::connector::run_command_line({argv + 1, argv + argc});
} catch (const std::exception& failure) {  // no output, or no thread
    std::fprintf(stderr, "keel-store: %s\n", failure.what());
    std::_Exit(1);
}
