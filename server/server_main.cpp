// SPDX-License-Identifier: BSD-3-Clause
//
// keel-server: flags, configuration, start, run.
//
//     keel-server [FILE | -] [--directive value ...]
//
// Order of a start: arguments and file (any mistake ends here, on stderr), directory and log, daemon, file limit,
// commands' names, sockets (a taken port ends here), data (clients get LOADING meanwhile), "Ready to accept
// connections". If the start fails, the log and stderr say why, and the exit status is 1; a daemon's parent waits and
// passes that on.
#include <fmt/core.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>

#include "conf/config.h"
#include "conf/memory_sizes.h"
#include "conf/settings/aof.h"
#include "conf/settings/network.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "datatypes/encodings/hash.h"
#include "protocol/base/log.h"
#include "protocol/base/memory_cgroup.h"
#include "protocol/base/memory_use.h"
#include "server/acl/access.h"
#include "server/cluster/cluster_node.h"
#include "server/features.h"
#include "server/http/metrics_port.h"
#include "server/info/crash_state.h"
#include "server/memory/overflow_watch.h"
#include "server/metrics/cycle_clock.h"
#include "server/net/listener.h"
#include "server/otlp/exporter.h"
#include "server/process/build_facts.h"
#include "server/process/crash_report.h"
#include "server/process/inherited.h"
#include "server/process/machine_check.h"
#include "server/process/process.h"
#include "server/process/start_checks.h"
#include "server/process/version.h"
#include "server/sentinel/sentinel_node.h"
#include "server/server.h"
#include "server/setting_checks.h"
#include "server/sites/site_service.h"
#include "server/setting_hooks.h"
#include "server/storage/file_encryption.h"

namespace keel {

namespace {

constexpr const char* kHelp =
    "Usage: keel-server [FILE | -] [--directive value ...]\n"
    "\n"
    "  FILE          a configuration file, in the format of redis.conf; '-' reads standard input\n"
    "  --NAME VALUE  a directive of that file, over what the file says\n"
    "  --check-config\n"
    "                validates the configuration, with its ACL, TLS and key files, and exits\n"
    "  --check-system\n"
    "                looks for settings of this machine that will hurt, and says how to change them\n"
    "  --test-memory MEGABYTES\n"
    "                tests the machine's memory\n"
    "  --sentinel    watches primaries and replaces those that are down, as FILE says; the same as keel-sentinel FILE\n"
    "  --version     says which version this is\n"
    "  --help        this text\n"
    "\n"
    "Examples:\n"
    "  keel-server                                 listens on port 6379, with default settings\n"
    "  keel-server /etc/keel/keel.conf\n"
    "  keel-server --port 7777 --maxmemory 2gb --maxmemory-policy allkeys-lru\n"
    "  keel-server /etc/redis/redis.conf --port 6380 --loglevel verbose\n";

// Nothing can be done where stderr is full.
int fail(Bytes text) {
    const std::string line = fmt::format("{}{}", text, text.ends_with('\n') ? "" : "\n");
    static_cast<void>(std::fwrite(line.data(), 1, line.size(), stderr));
    tell_failure(std::string{text});
    return 1;
}

// Said on stderr too: the log may be elsewhere.
int fail_logged(Bytes text) {
    log_warning("{}", text);
    return fail(text);
}

int end(Server& server) {
    const int status = server.shutdown.finish() ? 0 : 1;
#ifdef KEEL_SANITIZED
    return status;  // everything is taken down, so that leaks show
#else
    std::_Exit(status);  // the kernel frees the data faster than we do
#endif
}

int serve_as_sentinel(Server& server) {
    if (const Status begun = server.sentinel->begin(); !begun) return fail_logged(begun.error().text());
    announce_ready(server.settings);
    daemon_ready();
    server.loop.run();
    return end(server);
}

// Loads the ACL users and the TLS files, and checks the audit and OTLP settings.
Status configure_access(Server& server) {
    KEEL_TRY(acl::load_users(server.access));
    KEEL_TRY(server.audit.configure());
    KEEL_TRY(server.exporter->configure());
    KEEL_TRY(check_addresses(server.settings));
    return load_tls_files(server);
}

// --check-config. Opens no port and writes no file, so it can run while a server uses the same configuration.
Status check_config(Config& config, ProcessFacts facts) {
    KEEL_TRY(log_open({}));  // standard output
    KEEL_TRY(validate(config.settings()));
    KEEL_TRY(check_log_file(config.settings().logging.file));
    KEEL_TRY(apply_locale(config.settings().process));
    const SystemClock clock;
    Server server{config, clock, std::move(facts)};
    KEEL_TRY(server.rename_commands());
    KEEL_TRY(configure_access(server));
    KEEL_TRY(server.sentinel ? Status{} : server.file_encryption->prepare_keys());
    KEEL_TRY(open_overflow_directory(server.settings.memory));
    if (!server.sentinel) warn_of_directory(server.settings);
    for (const std::string& note : config.notes()) log_warning("{}", note);
    for (const std::string& warning : setting_warnings(server)) log_warning("{}", warning);
    fmt::print("The configuration is valid.\n");
    return {};
}

int serve(Config& config, ProcessFacts facts) {
    const SettingsView& settings = config.settings();
    const SystemClock clock;
    if (const Status opened = open_log(settings.logging); !opened) return fail(opened.error().text());
    if (const Status valid = validate(settings); !valid) return fail_logged(valid.error().text());
    if (facts.sentinel) log_role('X');
    const bool supervised = greet_supervisor(settings.process);
    if (settings.process.daemonize && !supervised) daemonize();
    map_program();
    announce_start(config, facts.sentinel != nullptr);
    if (const Status fits = fit_clients_to_file_limit(config); !fits) return fail_logged(fits.error().text());

    Server server{config, clock, std::move(facts)};
    apply_crash_settings(settings);
    const CrashReportScope crash_report{[&server] { write_crash_state(server); }};
    if (const Status& started = server.background.started(); !started) return fail_logged(started.error().text());
    if (const Status renamed = server.rename_commands(); !renamed) return fail(renamed.error().text());
    if (const Status ready = configure_access(server); !ready) return fail_logged(ready.error().text());
    config.own_lines("user", [&server] { return acl::user_lines(server.access); });
    auto listeners = Listeners::open(server.poller.context(), settings.network, settings.tls.port);
    if (!listeners) return fail_logged(listeners.error().text());
    server.listeners = *std::move(listeners);
    if (const Status opened = server.audit.open(); !opened) return fail_logged(opened.error().text());
    server.call_recorder.update_thresholds();
    auto pid_file = adopt_process_settings(settings.process, server.background);
    if (!pid_file) return fail_logged(pid_file.error().text());
    server.shutdown.set_pid_file(*std::move(pid_file));
    if (const Status opened = server.metrics_port->listen(); !opened) return fail_logged(opened.error().text());
    if (const Status ready = server.sentinel ? Status{} : server.file_encryption->start(); !ready)
        return fail_logged(ready.error().text());
    if (const Status opened = configure_tier(server); !opened) return fail_logged(opened.error().text());
    if (const Status opened = open_overflow_directory(settings.memory); !opened)
        return fail_logged(opened.error().text());
    SettingHooks hooks{server};
    if (!server.sentinel) server.memory.guard.look();
    log_notice("Server initialized");
    if (!server.sentinel) {
        warn_of_machine(settings);
        warn_of_directory(settings);
    }
    for (const std::string& note : config.notes()) log_warning("{}", note);
    // Who comes while the data is loaded is told so.
    server.loop.begin();
    server.listeners->start(server.poller, settings.network, server.acceptor);
    if (const Status opened = server.listen_on_group_ports(); !opened) return fail_logged(opened.error().text());
    if (server.sentinel) return serve_as_sentinel(server);
    if (server.cluster) {
        if (const Status opened = server.cluster->open(); !opened) return fail_logged(opened.error().text());
    }
    const Status loaded = settings.aof.enabled ? server.append_log.load() : server.snapshots.load();
    if (!loaded && !server.loop.stopped()) return fail_logged(loaded.error().text());
    if (loaded) {
        if (const Status valid = server.sites->site().end_startup(); !valid) return fail_logged(valid.error().text());
        if (const Status begun = server.replicator.begin(); !begun) return fail_logged(begun.error().text());
        if (const Status begun = server.cluster ? server.cluster->begin() : Status{}; !begun)
            return fail_logged(begun.error().text());
        announce_ready(server.settings);
        daemon_ready();
        server.loop.run();
    }
    return end(server);
}

// Lines that are no parameters.
void read_directives(Config& config, ProcessFacts& facts) {
    using Source = Config::Source;
    config.on_directive("rename-command", [&facts](std::span<const std::string> words, Source) -> Status {
        facts.renames.emplace_back(words[0], words[1]);
        return {};
    });
    config.on_directive("user", [&facts](std::span<const std::string> words, Source source) {
        return acl::add_user_line(facts.users, words, source);
    });
    if (facts.sentinel) {
        config.on_directive("sentinel", [&config, &facts](std::span<const std::string> words, Source source) {
            const bool is_included = source == Source::included_file;
            return facts.sentinel->read(words, config.spot().line, config.spot().place, is_included);
        });
    }
}

// As Redis: a port of its own, and open to others, which have to reach it.
void be_sentinel(Config& config, ProcessFacts& facts) {
    facts.sentinel = std::make_shared<sentinel::Setup>();
    Network& network = config.edit(config.settings().network);
    network.port = 26379;
    network.protected_mode = false;
}

Status finish_sentinel(Config& config, sentinel::Setup& setup) {
    config.edit(config.settings().aof).enabled = false;
    if (!config.file().empty()) {
        KEEL_TRY(const std::string text, config.machine().read(config.file()));
        setup.read_histories(text);
    }
    return setup.finish(fmt::format("keel {}", kKeelVersion));
}

// Must run before the Server is constructed: no table and no thread exists yet.
void choose_hash_secret(const Process& settings) {
    if (settings.hash_seed.empty())
        set_random_hash_secret();
    else
        set_hash_seed(settings.hash_seed);
}

int run(int argc, const char* const* argv) {
    RealMachine machine;
    Config config{machine, fmt::format("keel {}", kKeelVersion)};
    const Arguments arguments = parse_arguments({argv, static_cast<std::size_t>(argc)});
    switch (arguments.action) {
        case Arguments::Action::show_version:
            fmt::print("keel server v={} redis={} sha={}:{} malloc={} bits={} build={}\n", kKeelVersion, kRedisVersion,
                       kBuildFacts.commit, kBuildFacts.modified ? 1 : 0, allocator_name(), 8 * sizeof(void*),
                       build_id());
            return 0;
        case Arguments::Action::show_help: fmt::print("{}", kHelp); return 0;
        case Arguments::Action::check_system: return check_system() ? 0 : 1;
        case Arguments::Action::test_memory: return test_memory(argc > 2 ? argv[2] : "") ? 0 : 1;
        case Arguments::Action::check_config:
        case Arguments::Action::serve: break;
    }
    ProcessFacts facts;
    facts.arguments.assign(argv, argv + argc);
    facts.executable = executable_path();
    facts.start_directory = machine.working_directory().value_or(std::string{});
    if (arguments.sentinel) be_sentinel(config, facts);
    read_directives(config, facts);
    if (const Status loaded = config.load(arguments); !loaded) return fail(loaded.error().text());
    Memory& memory = config.edit(config.settings().memory);
    memory.available_bytes = available_memory_limit().value_or(0);
    derive_memory_sizes(memory, config.settings().replication.backlog_bytes);
    if (facts.sentinel) {
        if (const Status read = finish_sentinel(config, *facts.sentinel); !read) return fail(read.error().text());
    }
    choose_hash_secret(config.settings().process);
    if (arguments.action == Arguments::Action::check_config) {
        const Status valid = check_config(config, std::move(facts));
        return valid ? 0 : fail(valid.error().text());
    }
    if (!config.file().empty()) RealMachine::clean_up_beside(config.file());
    return serve(config, std::move(facts));
}

}  // namespace

}  // namespace keel

int main(int argc, char** argv) {
    keel::repair_inherited_state();
    keel::CycleClock::calibrate();
    keel::register_thread_memory();
    keel::remember_title_area(argc, argv);
    keel::install_crash_report();
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGHUP, [](int) { keel::log_follow(); });  // from logrotate, or when a terminal is closed
    std::signal(SIGXFSZ, SIG_IGN);                         // a file at its limit is an error like a full disk
    try {
        return keel::run(argc, argv);
    } catch (const std::exception& error) {
        return keel::fail(fmt::format("keel-server: {}", error.what()));
    }
}
