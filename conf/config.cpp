// SPDX-License-Identifier: BSD-3-Clause
//
// CONFIG GET and SET. A change takes these steps, and the first that fails ends it:
//
//     names known and allowed -> values valid, alone and together (on a copy) -> hooks -> applied
//                                                                                 `- undone in reverse, with the old values
#include "conf/config.h"

#include <fmt/core.h>

#include <algorithm>

#include "conf/parameters.h"
#include "conf/settings.h"
#include "protocol/base/glob.h"
#include "protocol/resp/errors.h"

namespace keel {
namespace {

constexpr ErrorText kImmutable{"can't set immutable config"};
constexpr ErrorText kGuarded{"can't set protected config"};
constexpr ErrorText kDuplicate{"duplicate parameter"};

Error refusal(Bytes name, const Error& why) {
    return Error{fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", name, why.text())};
}

Status may_set(const Parameter& parameter, Config::Caller caller) {
    if (!parameter.is_mutable()) return kImmutable;
    if (parameter.is(ParameterFlag::guarded) && !caller.may_set_guarded) return kGuarded;
    return {};
}

}  // namespace

Config::Config(Machine& machine, std::string product)
    : machine_(machine), product_(std::move(product)), settings_(std::make_unique<Settings>()), view_(*settings_) {
    settings_->process.directory = machine_.working_directory().value_or("");
}

Config::~Config() = default;

void Config::on_directive(Bytes name, Directive directive) { directives_[std::string{name}] = std::move(directive); }

std::vector<Config::Pair> Config::get(std::span<const Bytes> patterns) const {
    std::map<std::string, Pair> found;  // by name in lower case; shown as it was asked for
    for (const Bytes pattern : patterns) {
        if (pattern.find_first_of("[*?") == Bytes::npos) {
            if (const Parameter* parameter = find_parameter(pattern)) {
                found.try_emplace(lower(pattern), std::string{pattern}, parameter->text(*settings_));
            }
            continue;
        }
        for (const auto& [name, parameter] : parameter_names()) {
            if (parameter->is(ParameterFlag::hidden) || !glob_match(pattern, name, true)) continue;
            found.try_emplace(std::string{name}, std::string{name}, parameter->text(*settings_));
        }
    }
    std::vector<Pair> out;
    for (auto& [name, pair] : found) out.push_back(std::move(pair));
    return out;
}

Status Config::set(std::span<const std::pair<Bytes, Bytes>> pairs, Caller caller) {
    std::vector<const Parameter*> parameters;
    KEEL_TRY(check_names(pairs, caller, parameters));
    Settings after = *settings_;
    for (std::size_t i = 0; i < pairs.size(); ++i) {
        const auto& [name, value] = pairs[i];
        if (Status fits = parameters[i]->set_text(after, value); !fits) return refusal(name, fits.error());
    }
    std::vector<Change> changes;
    for (std::size_t i = 0; i < pairs.size(); ++i) {
        const Parameter& parameter = *parameters[i];
        if (parameter.is(ParameterFlag::reread) || parameter.text(after) != parameter.text(*settings_))
            changes.push_back({pairs[i].first, &parameter});
    }
    if (handler_ != nullptr && !changes.empty()) {
        if (const Status valid = handler_->validate(SettingsView{after}); !valid) {
            const auto named = std::ranges::find_if(changes, [&valid](const Change& change) {
                return valid.error().text().find(change.parameter->name()) != Bytes::npos;
            });
            return refusal((named != changes.end() ? *named : changes.front()).name, valid.error());
        }
    }
    std::swap(*settings_, after);
    return apply(changes, std::move(after));
}

// Loading comes first: clients treat that answer unlike a mistake of their own.
Status Config::check_names(std::span<const std::pair<Bytes, Bytes>> pairs, Caller caller,
                           std::vector<const Parameter*>& out) const {
    for (const auto& [name, value] : pairs) {
        const Parameter* parameter = find_parameter(name);
        if (caller.loading && parameter != nullptr && parameter->is(ParameterFlag::not_loading))
            return errors::kLoading;
    }
    for (const auto& [name, value] : pairs) {
        const Parameter* parameter = find_parameter(name);
        if (parameter == nullptr) {
            return Error{fmt::format("ERR Unknown option or number of arguments for CONFIG SET - '{}'",
                                     name.substr(0, name.find('\0')))};
        }
        if (Status allowed = may_set(*parameter, caller); !allowed) return refusal(name, allowed.error());
        // By what was said: a parameter under its name and again under an alias is set twice, as the peers do.
        const auto before = pairs.subspan(0, out.size());
        const bool again = std::any_of(before.begin(), before.end(),
                                       [n = name](const auto& other) { return equal_nocase(other.first, n); });
        if (again) return refusal(name, Error{kDuplicate});
        out.push_back(parameter);
    }
    return {};
}

// The settings are the new ones already. A hook that fails may have done half of its work, so it also runs again with `old`.
Status Config::apply(std::span<const Change> changes, Settings&& old) {
    std::vector<Hook> ran;
    for (unsigned number = 0; number < kHookCount; ++number) {
        const auto hook = static_cast<Hook>(number);
        const auto cause =
            std::ranges::find_if(changes, [hook](const Change& one) { return one.parameter->runs(hook); });
        if (cause == changes.end()) continue;
        ran.push_back(hook);
        const Status done = run_hook(hook);
        if (done) continue;
        *settings_ = std::move(old);
        // First, because the other hooks read files with relative paths.
        if (ran.front() == Hook::directory) static_cast<void>(run_hook(Hook::directory));
        for (auto undone = ran.rbegin(); undone != ran.rend(); ++undone) static_cast<void>(run_hook(*undone));
        return refusal(cause->name, done.error());
    }
    if (handler_ != nullptr) handler_->apply(ran);
    return {};
}

Status Config::run_hook(Hook hook) {
    if (hook == Hook::directory) return change_directory(settings_->process.directory);
    return handler_ != nullptr ? handler_->run_hook(hook) : Status{};
}

void Config::reduce(Bytes name, Bytes value) {
    const Parameter& parameter = *find_parameter(name);
    std::string asked = parameter.text(*settings_);
    static_cast<void>(parameter.set_text(*settings_, value));
    reduced_[&parameter] = {std::move(asked), parameter.text(*settings_)};
}

void Config::own_lines(Bytes directive, OwnLines lines, bool by_second_word) {
    owned_[std::string{directive}] = {std::move(lines), by_second_word};
}

}  // namespace keel
