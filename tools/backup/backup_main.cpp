// SPDX-License-Identifier: BSD-3-Clause
//
// keel-backup: continuous backup and point-in-time restore.
#include <fmt/core.h>

#include <csignal>
#include <cstdio>
#include <exception>

#include "persistence/scratch_policy.h"
#include "protocol/base/single_line.h"
#include "server/process/version.h"
#include "tools/backup/commands.h"
#include "tools/backup/interrupt.h"

namespace {

using namespace keel;
using namespace keel::backup;

void install_signal_handlers(Action command) {
    struct sigaction action {};
    action.sa_handler = [](int) { g_interrupted = true; };
    action.sa_flags = static_cast<int>(SA_RESTART | SA_RESETHAND);  // a second signal ends the program at once
    ::sigaction(SIGINT, &action, nullptr);
    ::sigaction(SIGTERM, &action, nullptr);
    action.sa_flags = SA_RESTART;
    // `run` ignores SIGHUP, as the server does. So do the other commands under nohup.
    if (std::signal(SIGHUP, SIG_IGN) != SIG_IGN && command != Action::run) ::sigaction(SIGHUP, &action, nullptr);
    std::signal(SIGUSR1, [](int) { g_snapshot_requested = true; });
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGXFSZ, SIG_IGN);
}

Status read_archive(const Options& options) {
    StoreOptions store = options.store;
    store.cancelled = &g_interrupted;
    KEEL_TRY(const Archive archive, Archive::open(store, options.key_file, options.spool_directory));
    if (options.action == Action::prune) return prune_archive(options, archive);
    KEEL_TRY(Catalog catalog, Catalog::load(archive));
    if (catalog.timelines().empty()) return Error{fmt::format("{} contains no backup", store.location)};
    if (options.action == Action::list) return list_archive(catalog);
    if (options.action == Action::history) return print_history(options, catalog);
    if (options.action == Action::status) return report_status(options, catalog);
    return options.action == Action::verify ? verify_archive(options, catalog) : restore_archive(options, catalog);
}

Status execute(const Options& options) {
    ScratchPolicy::set_encrypted(!options.key_file.empty());
    switch (options.action) {
        case Action::help: fmt::print("{}", usage_text()); return {};
        case Action::version: fmt::print("keel-backup {}\n", kKeelVersion); return {};
        case Action::run: return run_backup(options);
        default: return read_archive(options);
    }
}

}  // namespace

int main(int argc, char** argv) try {
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    const auto options = parse_options(std::vector<std::string>{argv + 1, argv + argc});
    if (!options) {
        fmt::print(stderr, "keel-backup: {}\nSee keel-backup --help.\n", single_line(options.error().text()));
        return 2;
    }
    if (!options->note.empty()) fmt::print(stderr, "Note: {}\n", options->note);
    install_signal_handlers(options->action);
    const Status status = execute(*options);
    if (!status) fmt::print(stderr, "keel-backup: {}\n", single_line(status.error().text()));
    return status ? 0 : status.error().is(kArchiveInUse) || status.error().is(kOtherSource) ? 3 : 1;
} catch (const std::exception& failure) {  // fmt throws if it cannot write
    std::fprintf(stderr, "keel-backup: %s\n", failure.what());
    return 1;
}
