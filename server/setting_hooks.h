// SPDX-License-Identifier: BSD-3-Clause
//
// The server's side of CONFIG SET and NAMESPACE.
//
//     validate() ─> the hooks of the changed settings ─> apply()
//                      `─ one fails: they run again, with the old values
//
// Invariant: a hook changes no data, and does nothing that it cannot undo, unless it is the last. All else belongs in
// apply(), which runs after every change. So a setting needs a hook only if applying it can fail or is costly.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "conf/config.h"

namespace keel {

struct Server;

// Handles the changes of the server's Config while it exists.
class SettingHooks final : public Config::Handler {
  public:
    // Requires that the server listens. Logs the warnings about its settings.
    explicit SettingHooks(Server& server);
    ~SettingHooks();
    SettingHooks(const SettingHooks&) = delete;
    SettingHooks& operator=(const SettingHooks&) = delete;

    [[nodiscard]] Status validate(const SettingsView& settings) const override;
    Status run_hook(Hook hook) override;
    void apply(std::span<const Hook> hooks) override;
    [[nodiscard]] Status check_restart() const override;

  private:
    void apply_process_settings();
    void log_new_warnings();

    Server& server_;
    std::vector<std::string> warnings_;  // at the last change
    // As last applied.
    std::uint64_t max_memory_bytes_;
    bool has_aof_;
    bool has_insecure_scripts_;
};

// Reads the TLS files if any port or link uses TLS.
[[nodiscard]] Status load_tls_files(Server& server);

}  // namespace keel
