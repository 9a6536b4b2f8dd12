// SPDX-License-Identifier: BSD-3-Clause
//
// The process and the machine around it: log, daemon, pid file, file limit, title, out-of-memory score, supervisor.
// Everything that talks to the operating system at the start, and when CONFIG SET changes it.
#pragma once

#include <cstdint>
#include <string>

#include "conf/config.h"
#include "protocol/base/result.h"

namespace keel {

class Background;

// Log, level and syslog as the settings say.
Status open_log(const Logging& settings);
// The level and the format.
void apply_log_settings(const Logging& settings);

// Whether a supervisor (upstart, systemd) started us, as far as `supervised` wants to know; tells it that we start.
// To be called once, before daemonize(), which is not for the supervised.
bool greet_supervisor(const Process& settings);
// Tells systemd, if it supervises us.
void notify_supervisor(const Process& settings, const std::string& message);
// Why the start fails, for `systemctl status`: whatever the settings say, which may be what is wrong.
void tell_failure(std::string why);

// Maps the program's code whole, so that the first use of a command waits neither for the disk nor for page faults.
// Where the kernel cannot, pages come as they are used.
void map_program() noexcept;

// Goes to the background: fork, new session. The parent waits for daemon_ready() and exits with 0, or with 1 when the
// child ends before it, so that a start that fails is seen; until then the child keeps the standard streams.
void daemonize();
// The start has succeeded: standard streams to /dev/null. Nothing if daemonize() was not called.
void daemon_ready();

// The first lines of the log: what starts, with which configuration, and as which process.
void announce_start(const Config& config, bool is_sentinel);
// The last: where it listens; tells a supervisor.
void announce_ready(const SettingsView& settings);

// Raises the limit of open files to what so many clients need, where that is allowed. Returns how many clients fit,
// at most as many as asked for; `refusal` (may be null) becomes the error number if the system would not.
std::uint32_t raise_file_limit(std::uint32_t clients, int* refusal = nullptr);
// The same for `extra` descriptors in addition to the clients. Returns how many of those fit.
std::uint32_t reserve_files(std::uint64_t clients, std::uint32_t extra, int* refusal = nullptr);
// The connections above maxclients that a voter accepts.
inline constexpr std::uint32_t kVoterConnections = 128;
// The same for maxclients. With voters, it leaves descriptors for kVoterConnections.
std::uint32_t reserve_client_files(const SettingsView& settings, int* refusal = nullptr);
// The same at the start: lowers maxclients to what fits, with lines in the log. An error if nobody fits.
Status fit_clients_to_file_limit(Config& config);

// Applies the pid file, out-of-memory score, processors, transparent huge pages and collation. Returns the path of the pid
// file, if one was written.
// An error, before anything else is done, if the machine does not know the locale.
Result<std::string> adopt_process_settings(const Process& process, Background& background);

// Applies locale-collate. The first has the error text of CONFIG SET, and the second that of a start.
Status set_collation(const Process& process);
Status apply_locale(const Process& process);

// Applies the first or second of oom-score-adj-values. Logs a failure.
Status apply_oom_score(const Process& settings, bool is_replica);

// In a forked child that saves: its out-of-memory score and its processors.
enum class ChildWork : std::uint8_t { snapshot, log_rewrite };
void adjust_child(const Process& settings, ChildWork work = ChildWork::snapshot);

// To be called first in main(): setting the title writes over the arguments' memory.
void remember_title_area(int argc, char** argv);
// Sets what ps shows, from proc-title-template.
void set_process_title(const Config& config, const std::string& listen_address, bool is_sentinel);

// Absolute path of the running binary.
std::string executable_path();

}  // namespace keel
