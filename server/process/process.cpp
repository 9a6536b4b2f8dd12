// SPDX-License-Identifier: BSD-3-Clause
#include "server/process/process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <clocale>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "conf/settings/clients.h"
#include "conf/settings/cluster.h"
#include "conf/settings/network.h"
#include "conf/settings/process.h"
#include "conf/settings/replication.h"
#include "conf/settings/tls.h"
#include "protocol/base/background.h"
#include "protocol/base/log.h"
#include "protocol/base/log_line.h"
#include "protocol/base/words.h"
#include "server/process/build_facts.h"
#include "server/process/cpu_list.h"
#include "server/process/pid_file.h"
#include "server/process/version.h"

extern "C" {
extern char** environ;
extern const char __executable_start;  // where the linker put the program's code
extern const char etext;               // and its end
}

namespace keel {

namespace {

constexpr std::uint64_t kReservedFiles = 32;  // log, sockets, snapshot, append-only files

// The memory that held the arguments and the environment: ps reads it.
char* g_title_begin = nullptr;
char* g_title_end = nullptr;
std::string g_program;

Bytes facility_name(Logging::Facility facility) {
    static constexpr Bytes kNames[] = {"user",   "local0", "local1", "local2", "local3",
                                       "local4", "local5", "local6", "local7"};
    return kNames[static_cast<std::size_t>(facility)];
}

bool write_file(const std::string& path, const std::string& text) {
    const int fd = ::open(path.c_str(), O_WRONLY | O_CLOEXEC);
    if (fd < 0) return false;
    const bool written = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
    const int why = errno;
    ::close(fd);
    errno = why;
    return written;
}

std::string leave_process_id(const Process& settings) {
    std::string path = settings.pid_file;
    if (path.empty() && settings.daemonize) path = "/var/run/keel.pid";
    if (path.empty()) return {};
    if (const Status written = write_pid_file(path); !written) {
        log_warning("Failed to write PID file '{}': {}", path, written.error().text());
        return {};
    }
    return path;
}

// systemd's readiness protocol: a datagram to the socket that the environment names.
bool notify_systemd(const std::string& message) {
    const char* path = std::getenv("NOTIFY_SOCKET");
    if (path == nullptr || (path[0] != '/' && path[0] != '@') || std::strlen(path) < 2) return false;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const std::size_t length = std::min(std::strlen(path), sizeof(address.sun_path) - 1);
    std::memcpy(address.sun_path, path, length);
    if (path[0] == '@') address.sun_path[0] = '\0';  // abstract
    const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
    const ssize_t sent =
        ::sendto(fd, message.data(), message.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address), size);
    ::close(fd);
    return sent == static_cast<ssize_t>(message.size());
}

bool supervised_by_systemd(const Process& settings) {
    using S = Process::Supervised;
    const bool there = std::getenv("NOTIFY_SOCKET") != nullptr;
    return settings.supervised == S::systemd || (settings.supervised == S::automatic && there);
}

int g_daemon_pipe = -1;  // to the waiting parent

// How SORT ALPHA compares. A name that the machine does not know leaves it as it was; that of the environment, which an ssh
// client may have brought, is no reason to end a start.
// Of the primary, a replica or a child: the place among the values.
Status adjust_oom_score(const Process& settings, std::size_t who = 0) {
    using O = Process::OomScore;
    static bool adjusted = false;
    static int at_start = 0;
    if (settings.oom_score_adjust == O::no && !adjusted) return {};
    if (!adjusted) {
        if (std::FILE* file = std::fopen("/proc/self/oom_score_adj", "re")) {
            if (std::fscanf(file, "%d", &at_start) != 1) at_start = 0;
            std::fclose(file);
        }
    }
    adjusted = settings.oom_score_adjust != O::no;
    int score = at_start;
    if (settings.oom_score_adjust == O::relative) score += settings.oom_score_values[who];
    if (settings.oom_score_adjust == O::absolute) score = settings.oom_score_values[who];
    score = std::clamp(score, -1000, 1000);
    if (write_file("/proc/self/oom_score_adj", std::to_string(score))) return {};
    log_warning("Unable to write oom_score_adj: {}", std::strerror(errno));
    return Error{"Failed to apply new oom_score_adj configuration, check server logs."};
}

void disable_huge_pages(const Process& settings) {
    if (settings.disable_thp) prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}

}  // namespace

void apply_log_settings(const Logging& settings) {
    log_style(static_cast<LogFormat>(settings.format), static_cast<LogTimestamp>(settings.timestamp));
    log_level(static_cast<LogLevel>(settings.level));
}

Status open_log(const Logging& settings) {
    LogTarget target;
    target.file = settings.file;
    target.syslog = settings.syslog;
    target.syslog_ident = settings.syslog_ident;
    target.syslog_facility = facility_name(settings.syslog_facility);
    if (const Status opened = log_open(target); !opened) {
        const Bytes text = opened.error().text();
        const auto colon = text.rfind(": ");
        const Bytes why = colon == Bytes::npos ? text : text.substr(colon + 2);
        return Error{
            fmt::format("\n*** FATAL CONFIG FILE ERROR (keel {}) ***\n>>> 'logfile {}'\nCan't open the log file: {}\n",
                        kKeelVersion, quoted(settings.file), why)};
    }
    apply_log_settings(settings);
    return {};
}

bool greet_supervisor(const Process& settings) {
    using S = Process::Supervised;
    const bool upstart_there = std::getenv("UPSTART_JOB") != nullptr;
    if (settings.supervised == S::upstart && !upstart_there) {
        log_warning("upstart supervision requested, but UPSTART_JOB not found!");
        return false;
    }
    if (settings.supervised == S::upstart || (settings.supervised == S::automatic && upstart_there)) {
        log_notice("supervised by upstart, will stop to signal readiness.");
        raise(SIGSTOP);
        unsetenv("UPSTART_JOB");
        return true;
    }
    if (!supervised_by_systemd(settings)) return false;
    log_notice(
        "supervised by systemd: see that TimeoutStartSec and TimeoutStopSec of the unit allow for loading and saving.");
    const bool told = notify_systemd("STATUS=Starting\n");
    if (!told)
        log_warning("systemd supervision requested, but its notification socket (NOTIFY_SOCKET) does not answer.");
    return told;
}

void tell_failure(std::string why) {
    std::replace(why.begin(), why.end(), '\n', ' ');
    static_cast<void>(notify_systemd("STATUS=" + why));
}

void notify_supervisor(const Process& settings, const std::string& message) {
    if (supervised_by_systemd(settings) && !notify_systemd(message)) {
        log_warning("systemd supervision requested, but its notification socket (NOTIFY_SOCKET) does not answer.");
    }
}

void map_program() noexcept {
#ifdef MADV_POPULATE_READ
    const auto page = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
    const auto begin = reinterpret_cast<std::uintptr_t>(&__executable_start) & ~(page - 1);
    const auto end = (reinterpret_cast<std::uintptr_t>(&etext) + page - 1) & ~(page - 1);
    ::madvise(reinterpret_cast<void*>(begin), end - begin, MADV_POPULATE_READ);
#endif
}

void daemonize() {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        log_warning("Cannot go to the background: {}", std::strerror(errno));
        std::exit(1);
    }
    const pid_t child = fork();
    if (child < 0) {
        log_warning("Cannot go to the background: {}", std::strerror(errno));
        std::exit(1);
    }
    if (child > 0) {
        ::close(ends[1]);
        char word = 0;
        ssize_t got = 0;
        while ((got = ::read(ends[0], &word, 1)) < 0 && errno == EINTR) {
        }
        std::_Exit(got == 1 ? 0 : 1);
    }
    ::close(ends[0]);
    g_daemon_pipe = ends[1];
    setsid();
}

void daemon_ready() {
    if (g_daemon_pipe < 0) return;
    [[maybe_unused]] const ssize_t told = ::write(g_daemon_pipe, "r", 1);  // a parent that was killed needs no answer
    ::close(std::exchange(g_daemon_pipe, -1));
    const int null = ::open("/dev/null", O_RDWR);
    if (null < 0) return;
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(null, stream);
    if (null > STDERR_FILENO) ::close(null);
}

void announce_start(const Config& config, bool is_sentinel) {
    const SettingsView& settings = config.settings();
    log_notice("oO0OoO0OoO0Oo keel is starting oO0OoO0OoO0Oo");
    log_notice("keel version={}, bits={}, redis_version={}, commit={}, modified={}, pid={}, just started", kKeelVersion,
               8 * sizeof(void*), kRedisVersion, kBuildFacts.commit, kBuildFacts.modified ? 1 : 0, getpid());
    if (config.file().empty()) {
        log_warning(
            "Warning: no config file specified, using the default config. In order to specify a config file use "
            "keel-server /path/to/keel.conf");
    } else {
        log_notice("Configuration loaded");
    }
    const bool logo = settings.process.always_show_logo ||
                      (!settings.logging.syslog && settings.logging.file.empty() && isatty(STDOUT_FILENO) == 1);
    const int port = settings.network.port != 0 ? settings.network.port : settings.tls.port;
    const char* mode = is_sentinel ? "sentinel" : settings.cluster.enabled ? "cluster" : "standalone";
    if (logo) {
        log_raw(
            fmt::format("\n"
                        "      _              _\n"
                        "     | | _____  ___ | |      keel {} ({} bit), speaks Redis {}\n"
                        "     | |/ / _ \\/ _ \\| |      Running in {} mode\n"
                        "     |   <  __/  __/| |      Port: {}\n"
                        "     |_|\\_\\___|\\___||_|      PID: {}\n\n",
                        kKeelVersion, 8 * sizeof(void*), kRedisVersion, mode, port, getpid()));
    } else {
        log_notice("Running mode={}, port={}.", mode, port);
    }
}

void announce_ready(const SettingsView& settings) {
    const Network& network = settings.network;
    if (network.port != 0) log_notice("Ready to accept connections tcp");
    if (settings.tls.port != 0) log_notice("Ready to accept connections tls");
    if (!network.unix_socket.empty()) log_notice("Ready to accept connections unix");
    notify_supervisor(settings.process, "STATUS=Ready to accept connections\nREADY=1\n");
}

std::uint32_t raise_file_limit(std::uint32_t clients, int* refusal) {
    const rlim_t wanted = rlim_t{clients} + kReservedFiles;
    rlimit limit{};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return clients;  // nothing known, nothing enforced
    if (limit.rlim_cur < wanted) {
        const rlim_t hard = limit.rlim_max;
        limit = {wanted, std::max(hard, wanted)};
        if (setrlimit(RLIMIT_NOFILE, &limit) != 0) {
            if (refusal != nullptr) *refusal = errno;
            limit = {std::min(hard, wanted), hard};
            setrlimit(RLIMIT_NOFILE, &limit);
        }
        getrlimit(RLIMIT_NOFILE, &limit);
    }
    if (limit.rlim_cur >= wanted) return clients;
    return limit.rlim_cur <= kReservedFiles ? 0 : static_cast<std::uint32_t>(limit.rlim_cur - kReservedFiles);
}

std::uint32_t reserve_files(std::uint64_t clients, std::uint32_t extra, int* refusal) {
    const auto base = static_cast<std::uint32_t>(std::min<std::uint64_t>(clients, UINT32_MAX - extra));
    const std::uint32_t possible = raise_file_limit(base + extra, refusal);
    return possible - std::min(possible, base);
}

std::uint32_t reserve_client_files(const SettingsView& settings, int* refusal) {
    const std::uint32_t fitting = raise_file_limit(settings.clients.max_clients, refusal);
    if (settings.replication.consistency_voters == 0) return fitting;
    const std::uint32_t total = fitting + reserve_files(fitting, kVoterConnections, refusal);
    return std::min(fitting, total - std::min(kVoterConnections, total / 2));
}

Status fit_clients_to_file_limit(Config& config) {
    const std::uint32_t asked = config.settings().clients.max_clients;
    const bool has_voters = config.settings().replication.consistency_voters > 0;
    const std::uint64_t wanted = asked + kReservedFiles + (has_voters ? kVoterConnections : 0);
    rlimit before{};
    getrlimit(RLIMIT_NOFILE, &before);
    int refusal = EPERM;
    const std::uint32_t fitting = reserve_client_files(config.settings(), &refusal);
    rlimit after{};
    getrlimit(RLIMIT_NOFILE, &after);
    if (fitting == 0) {
        return Error{fmt::format(
            "Your current 'ulimit -n' of {} is not enough for the server to start. Please increase your open "
            "file limit to at least {}, which is for one client; {} is for the {} of maxclients. Exiting.",
            before.rlim_cur, kReservedFiles + 1, wanted, asked)};
    }
    if (fitting == asked) {
        if (before.rlim_cur < after.rlim_cur) {
            log_notice("Increased maximum number of open files to {} (it was originally set to {}).", after.rlim_cur,
                       before.rlim_cur);
        }
        return {};
    }
    config.reduce("maxclients", std::to_string(fitting));
    log_warning("You requested maxclients of {} requiring at least {} max file descriptors.", asked, wanted);
    log_warning("Server can't set maximum open files to {} because of OS error: {}.", wanted, std::strerror(refusal));
    log_warning(
        "Current maximum open files is {}. maxclients has been reduced to {} to compensate for low ulimit. If you need "
        "higher maxclients increase 'ulimit -n'.",
        after.rlim_cur, fitting);
    return {};
}

Status set_collation(const Process& process) {
    if (std::setlocale(LC_COLLATE, process.collate.c_str()) != nullptr) return {};
    if (!process.collate.empty()) return Error{"Invalid locale name"};
    log_warning("The locale that LANG or LC_* name is not installed: SORT ALPHA compares bytes");
    std::setlocale(LC_COLLATE, "C");
    return {};
}

Status apply_locale(const Process& process) {
    if (!set_collation(process)) {
        return Error{fmt::format("Unknown locale '{}' in locale-collate: `locale -a` lists those of this machine",
                                 process.collate)};
    }
    return {};
}

Result<std::string> adopt_process_settings(const Process& process, Background& background) {
    KEEL_TRY(apply_locale(process));
    std::string pid_file = leave_process_id(process);
    disable_huge_pages(process);
    bind_thread("server-cpulist", process.server_cpus);
    // By itself: it was there before, and inherits nothing.
    background.submit([list = process.background_cpus] { bind_thread("bio-cpulist", list); });
    (void)adjust_oom_score(process);
    return pid_file;
}

void remember_title_area(int argc, char** argv) {
    g_program = argc > 0 ? argv[0] : "keel-server";
    // Arguments and environment lie one behind the other; the environment is moved away to make room.
    char* end = argc > 0 ? argv[argc - 1] + std::strlen(argv[argc - 1]) + 1 : nullptr;
    for (char** variable = environ; *variable != nullptr; ++variable) {
        if (*variable == end) end = *variable + std::strlen(*variable) + 1;
    }
    for (char** variable = environ; *variable != nullptr; ++variable) {
        char* copy = strdup(*variable);
        if (copy == nullptr) return;
        *variable = copy;
    }
    g_title_begin = argc > 0 ? argv[0] : nullptr;
    g_title_end = end;
}

void set_process_title(const Config& config, const std::string& listen_address, bool is_sentinel) {
    const SettingsView& settings = config.settings();
    if (!settings.process.set_title || g_title_begin == nullptr) return;
    const Network& network = settings.network;
    const std::pair<Bytes, std::string> variables[] = {
        {"{title}", g_program},
        {"{listen-addr}", listen_address},
        {"{server-mode}", is_sentinel ? "[sentinel]" : settings.cluster.enabled ? "[cluster]" : ""},
        {"{port}", std::to_string(network.port)},
        {"{tls-port}", std::to_string(settings.tls.port)},
        {"{unixsocket}", network.unix_socket},
        {"{config-file}", config.file()},
    };
    std::string title = settings.process.title_template;
    for (const auto& [name, value] : variables) {
        for (std::size_t at = 0; (at = title.find(name, at)) != std::string::npos; at += value.size()) {
            title.replace(at, name.size(), value);
        }
    }
    while (!title.empty() && title.back() == ' ') title.pop_back();
    const auto room = static_cast<std::size_t>(g_title_end - g_title_begin);
    std::memset(g_title_begin, 0, room);
    std::memcpy(g_title_begin, title.data(), std::min(title.size(), room - 1));
}

Status apply_oom_score(const Process& settings, bool is_replica) {
    return adjust_oom_score(settings, is_replica ? 1 : 0);
}

void adjust_child(const Process& settings, ChildWork work) {
    constexpr std::size_t kChild = 2;
    (void)adjust_oom_score(settings, kChild);
    if (work == ChildWork::snapshot)
        bind_thread("bgsave-cpulist", settings.snapshot_cpus);
    else
        bind_thread("aof-rewrite-cpulist", settings.aof_rewrite_cpus);
}

std::string executable_path() {
    char path[4096];
    const ssize_t length = readlink("/proc/self/exe", path, sizeof(path) - 1);
    return length > 0 ? std::string(path, static_cast<std::size_t>(length)) : std::string{};
}

}  // namespace keel
