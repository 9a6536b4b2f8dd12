// SPDX-License-Identifier: BSD-3-Clause
#include "server/info/crash_state.h"

#include <algorithm>

#include "conf/settings/observation.h"
#include "conf/settings/process.h"
#include "protocol/base/words.h"
#include "server/info/info.h"
#include "server/process/crash_text.h"
#include "server/server.h"
#include "server/session/client_info.h"
#include "server/session/secrets.h"

namespace keel {

namespace {

constexpr std::size_t kMaxArguments = 64;
constexpr std::size_t kArgumentBytes = 256;

void write_clients(const Server& server) {
    crash::line("\n------ CLIENT LIST OUTPUT ------");
    const std::int64_t now_ms = server.clock.wall_ms();
    server.clients.each([now_ms](const Session& session) { crash::line("{}", client_log_line(session, now_ms)); });
}

void write_running_command(const Server& server) {
    const Call* call = server.dispatcher.running();
    if (call == nullptr) return crash::line("\nNo command was running.");
    crash::line("\n------ CURRENT CLIENT INFO ------");
    if (const Session* session = server.dispatcher.running_session()) {
        crash::line("{}", client_log_line(*session, server.clock.wall_ms()));
    }
    const Bytes name = call->command->name();
    crash::line("running: {}Command, which is {}", name, crash::function_name(call->command->spec().run.address()));
    crash::line("argc: '{}'", call->words.size());
    if (server.settings.logging.hide_user_data)
        return crash::line("arguments are not shown: hide-user-data-from-log is yes");
    const std::vector<Bytes> words = without_secrets(*call);
    const std::size_t shown = std::min(words.size(), kMaxArguments);
    for (std::size_t i = 0; i < shown; ++i) {
        const Bytes word = words[i];
        crash::line("argv[{}]: {}{}", i, quoted(word.substr(0, kArgumentBytes)),
                    word.size() > kArgumentBytes ? "..." : "");
    }
    if (shown < words.size()) crash::line("... and {} more", words.size() - shown);
}

void write_info(const Server& server) {
    static constexpr Bytes kEverything[] = {"everything"};
    crash::line("\n------ INFO OUTPUT ------");
    log_crash_write(info_text(server, kEverything));
}

}  // namespace

void write_crash_state(const Server& server) {
    write_running_command(server);
    write_info(server);
    write_clients(server);
}

}  // namespace keel
