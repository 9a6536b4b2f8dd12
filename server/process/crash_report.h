// SPDX-License-Identifier: BSD-3-Clause
//
// What the log says when the server dies of its own mistake, so that the mistake can be found:
//
//     fault (SIGSEGV, SIGBUS, SIGFPE, SIGILL), abort(), failed KEEL_CHECK, no memory
//       |
//       |- what happened, registers, stack trace           from the signal handler: no lock, no allocation
//       `- readable names, the running command,            may allocate and may hang or fault in turn: then the
//          INFO, CLIENT LIST                               report ends there
//     and then the process dies by that signal.
//
//     SIGALRM: a stack trace in the log, and the server goes on. Sent by hand, or by the watchdog when the loop did
//     not come round for watchdog-period.
//
// Always true:
//   1. The process dies by the signal that began the report (SIGABRT for checks and memory), whatever happens in it.
//   2. The report is written once; a fault inside it, or ten seconds, end it.
//   3. The handler has a stack of its own on the main thread: a stack overflow is reported too.
//   4. With hide-user-data-from-log no argument of a command is shown.
//
// Section headings are those of Redis, since tools look for them.
#pragma once

#include <cstdint>
#include <functional>

namespace keel {

struct SettingsView;

// Once in main(); from then on crashes are reported, without what only a server knows.
void install_crash_report();
// For crash-log-enabled no: faults have their default effect again.
void remove_crash_report();

// Applies crash-log-enabled, and stops the watchdog if watchdog-period is 0.
void apply_crash_settings(const SettingsView& settings);

// While this object lives, reports include what `write_state` logs.
class CrashReportScope {
  public:
    explicit CrashReportScope(std::function<void()> write_state);
    ~CrashReportScope();
    CrashReportScope(const CrashReportScope&) = delete;
    CrashReportScope& operator=(const CrashReportScope&) = delete;

  private:
    std::function<void()> write_state_;
};

// Restarts the timer of watchdog-period, at whose end SIGALRM logs a stack trace. A periodic task.
void feed_watchdog(const SettingsView& settings);

}  // namespace keel
