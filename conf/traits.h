// SPDX-License-Identifier: BSD-3-Clause
//
// What every parameter definition must state about its setting. None of the three has a default.
//
//     {kSecret,  compared::site_password,  kLive,  ParameterFlag::hidden}
//      |         |                         |       `- optional flags
//      |         |                         `- how a new value is applied
//      |         `- whether nodes must agree on it
//      `- whether its value may appear in logs
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>

#include "protocol/base/bytes.h"

namespace keel {

struct SettingsView;
namespace profile {
struct Setting;
}

// ---- Secrecy

enum class Secrecy : std::uint8_t { none, secret };
inline constexpr Secrecy kPublic = Secrecy::none;
// The value never appears in the log, the audit log, SLOWLOG, MONITOR or an error about its line.
inline constexpr Secrecy kSecret = Secrecy::secret;

// ---- Agreement (server/core/settings_comparison.h)

// What a compared value may depend on.
struct ComparedNode {
    const SettingsView& settings;
    std::function<bool(Bytes name)> has_user;
    const bool& is_in_site_group;  // by its data, which a replica takes from its primary
};

// The function that gives the compared value, from conf/compared_values.h. It returns nothing while the setting has no
// effect.
using Agreement = std::optional<profile::Setting> (*)(const ComparedNode& node);
// Each node may have its own value.
inline constexpr Agreement kLocal = nullptr;

// ---- Application (server/setting_hooks.h)

// Work that can fail or is costly, and so runs only when a setting that names it changes. Hooks run in this order: after
// the directory, those that only refuse a change in the present state; last, those that are hardest to undo.
enum class Hook : std::uint8_t {
    directory,
    stores,
    namespaces,
    guarantees,
    file_limit,
    locale,
    oom_score,
    tls,
    ports,
    addresses,
    metrics_port,
    exporter,
    keys,
    tier,
    aof,
    voters,
};
inline constexpr unsigned kHookCount = static_cast<unsigned>(Hook::voters) + 1;

struct Application {
    // NOLINTNEXTLINE(google-explicit-constructor): a definition names a hook directly
    constexpr Application(Hook hook) : hooks(1U << static_cast<unsigned>(hook)) {}
    constexpr Application(bool can_change, bool takes_effect, std::uint32_t hook_bits = 0)
        : is_mutable(can_change), has_effect(takes_effect), hooks(hook_bits) {}

    [[nodiscard]] constexpr bool runs(Hook hook) const { return (hooks & Application{hook}.hooks) != 0; }

    bool is_mutable = true;
    bool has_effect = true;
    std::uint32_t hooks;
};

constexpr Application operator|(Hook first, Hook second) {
    return {true, true, Application{first}.hooks | Application{second}.hooks};
}

// The code reads the field at each use, or copies it in an apply_settings(), which runs after every change.
inline constexpr Application kLive{true, true};
// CONFIG SET refuses it.
inline constexpr Application kAtStartup{false, true};
// It has no effect, and logs a warning when it is set. Its description gives the reason.
inline constexpr Application kIgnored{true, false};
inline constexpr Application kIgnoredAtStartup{false, false};

// ---- Optional flags

enum class ParameterFlag : std::uint8_t {
    hidden = 1,       // CONFIG GET returns it by name, but not for a pattern
    guarded = 2,      // CONFIG SET needs enable-protected-configs
    multi_word = 4,   // the value is a list of words
    not_loading = 8,  // CONFIG SET returns LOADING while data is loading
    reread = 16,      // it names a file: setting the same name runs its hooks again
    lenient = 32,     // in a file, a value that fails the check is skipped with a warning
};

class ParameterFlags {
  public:
    constexpr ParameterFlags() = default;
    // NOLINTNEXTLINE(google-explicit-constructor): a definition names a single flag directly
    constexpr ParameterFlags(ParameterFlag flag) : bits_(static_cast<std::uint8_t>(flag)) {}
    constexpr ParameterFlags(std::initializer_list<ParameterFlag> flags) {
        for (const ParameterFlag flag : flags) bits_ |= static_cast<std::uint8_t>(flag);
    }
    [[nodiscard]] constexpr bool has(ParameterFlag flag) const {
        return (bits_ & static_cast<std::uint8_t>(flag)) != 0;
    }

  private:
    std::uint8_t bits_ = 0;
};

struct Traits {
    constexpr Traits(Secrecy its_secrecy, Agreement its_agreement, Application its_application,
                     ParameterFlags its_flags = {})
        : secrecy(its_secrecy), agreement(its_agreement), application(its_application), flags(its_flags) {}

    Secrecy secrecy;
    Agreement agreement;
    Application application;
    ParameterFlags flags;
};

}  // namespace keel
