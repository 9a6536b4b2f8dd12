// SPDX-License-Identifier: BSD-3-Clause
//
// Reading: the main file, then standard input, then the options of the command line. Each is a text of its own, whose
// lines are counted; so is an included file.
//
//     line -> trimmed -> words -> include   -> Reader, one deeper
//                              -> parameter -> Config::say
//                              -> the rest  -> Config::directive
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "conf/builtin_modules.h"
#include "conf/checks.h"
#include "conf/config.h"
#include "conf/file_text.h"
#include "conf/key_prefix.h"
#include "conf/near_name.h"
#include "conf/parameters.h"
#include "conf/redaction.h"
#include "conf/settings.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"

namespace keel {
namespace {

constexpr ErrorText kUnbalanced{"Unbalanced quotes in configuration line"};
constexpr ErrorText kBadDirective{"Bad directive or wrong number of arguments"};
constexpr ErrorText kTooDeep{"include files are nested too deeply"};
constexpr ErrorText kNotSentinel{"sentinel directive while not in sentinel mode"};
constexpr Bytes kReplicaInCluster = "replicaof directive not allowed in cluster mode";

// Once meaningful to the peers, now taken and dropped as they do.
constexpr std::array<Bytes, 3> kDropped = {"list-max-ziplist-entries", "list-max-ziplist-value",
                                           "lua-replicate-commands"};

constexpr int kDeepestInclude = 16;

Bytes trimmed(Bytes line) {
    constexpr Bytes kBlanks = " \t\r\n";
    const auto first = line.find_first_not_of(kBlanks);
    if (first == Bytes::npos) return {};
    return line.substr(first, line.find_last_not_of(kBlanks) - first + 1);
}

// A file that is missing is told in full: which one, and why.
Error cannot_open(const std::string& path, const Error& why) {
    return Error{fmt::format("Fatal error, can't open config file '{}': {}", path, why.text())};
}

// What a line that does not load should perhaps have been.
std::string advice(const std::string& name, std::span<const std::string> values) {
    const bool known = find_parameter(name) != nullptr;
    const auto is_note = [known](const std::string& word) { return word == "#" || (known && word.starts_with('#')); };
    if (std::any_of(values.begin(), values.end(), is_note)) return "\nA comment needs a line of its own.";
    const Bytes meant = known ? Bytes{} : near_name(name);
    return meant.empty() || meant == name ? "" : fmt::format("\nDid you mean '{}'?", meant);
}

}  // namespace

class Config::Reader {
  public:
    // `path` is for an included file.
    Reader(Config& config, Source source, std::string path = {}, int depth = 0)
        : config_(config), source_(source), path_(std::move(path)), depth_(depth) {}

    Status read(Bytes text) {
        const Result<Bytes> marked = after_mark(text);
        if (!marked) return located(marked.error(), {}, 1);
        text = *marked;
        for (std::size_t number = 1; !text.empty(); ++number) {
            const Bytes line = trimmed(take_config_line(text));
            if (Status read = one_line(line, number); !read) return located(std::move(read), line, number);
        }
        return {};
    }

  private:
    Status one_line(Bytes line, std::size_t number) {
        if (line.empty() || line[0] == '#') return {};
        Words words;
        if (!split_words(line, words)) return kUnbalanced;
        if (words.empty()) return {};
        const std::string name = lower(words[0]);
        const auto values = std::span<const std::string>{words}.subspan(1);
        Status taken;
        if (const Parameter* parameter = find_parameter(name))
            taken = config_.say(*parameter, values, source_);
        else if (name == "include" && values.size() == 1)
            taken = include(values[0]);
        else
            taken = directive(name, values, line, number);
        if (taken || taken.error().text().starts_with('\n')) return taken;
        return Error{std::string{taken.error().text()} + advice(name, values)};
    }

    Status directive(const std::string& name, std::span<const std::string> values, Bytes line, std::size_t number) {
        config_.spot_ = {RedactedLine{line}.text(), place(number)};
        return config_.directive(name, values, source_);
    }

    Status include(const std::string& path) {
        if (depth_ == kDeepestInclude) return kTooDeep;
        const bool pattern = path.find_first_of("*?[") != std::string::npos;
        Words files{path};
        if (pattern) {
            auto found = config_.machine_.matches(path);
            if (!found) return cannot_open(path, found.error());
            files = *std::move(found);
        }
        for (const std::string& file : files) {
            auto text = config_.machine_.read(file);
            if (!text) return cannot_open(file, text.error());
            KEEL_TRY(Reader(config_, Source::included_file, file, depth_ + 1).read(*text));
        }
        return {};
    }

    // Says where, unless the line of an included file has already said so.
    Status located(Status failed, Bytes line, std::size_t number) const {
        const Bytes why = failed.error().text();
        if (why.starts_with('\n')) return failed;
        const RedactedLine shown{line};
        return Error{fmt::format("\n*** FATAL CONFIG FILE ERROR ({}) ***\nReading {}\n>>> '{}'\n{}\n", config_.product_,
                                 place(number), shown.text(), shown.redact_error(why))};
    }

    [[nodiscard]] std::string place(std::size_t number) const {
        switch (source_) {
            case Source::included_file: return fmt::format("the configuration file '{}', at line {}", path_, number);
            case Source::main_file: return fmt::format("the configuration file, at line {}", number);
            case Source::standard_input:
                return fmt::format("the configuration from standard input, at line {}", number);
            case Source::command_line: return "the options of the command line";
        }
        return {};
    }

    Config& config_;
    Source source_;
    std::string path_;
    int depth_;
};

Status Config::load(const Arguments& arguments) {
    sentinel_ = sentinel_ || arguments.sentinel;
    if (!arguments.file.empty() && arguments.file != "-") {
        KEEL_TRY(const std::string here, machine_.working_directory());
        file_ = arguments.file.starts_with('/') ? arguments.file : here + "/" + arguments.file;
        auto content = machine_.read(file_);
        if (!content) return cannot_open(file_, content.error());
        KEEL_TRY(Reader(*this, Source::main_file).read(*content));
    }
    if (arguments.standard_input || arguments.file == "-") {
        KEEL_TRY(const std::string content, machine_.read_standard_input());
        KEEL_TRY(Reader(*this, Source::standard_input).read(content));
    }
    KEEL_TRY(Reader(*this, Source::command_line).read(arguments.options));
    return after_load();
}

Status Config::load_file(const std::string& path) {
    Arguments arguments;
    arguments.file = path;
    return load(arguments);
}

Status Config::load_text(Bytes text) {
    KEEL_TRY(Reader(*this, Source::main_file).read(text));
    return after_load();
}

Status Config::say(const Parameter& parameter, std::span<const std::string> words, Source source) {
    if (parameter.name() == "save" && !std::exchange(save_said_, true)) settings_->snapshot.save.clear();
    const std::string old_directory = settings_->process.directory;
    KEEL_TRY(parameter.set(*settings_, words, Origin::file));
    configured_.insert(&parameter);
    for (std::string& warning : parameter.warnings(words)) add_note(std::move(warning));
    if (parameter.name() == "dir") {
        const std::string directory = std::exchange(settings_->process.directory, old_directory);
        KEEL_TRY(change_directory(directory));
        names_directory_ = directory != "." && directory != "./";
    }
    if (source == Source::included_file) included_[&parameter] = parameter.text(*settings_);
    return {};
}

Status Config::directive(Bytes name, std::span<const std::string> words, Source source) {
    for (const Bytes dropped : kDropped) {
        if (name != dropped || words.size() != 1) continue;
        add_note(fmt::format("The setting '{}' is ignored. It is obsolete in Redis, too.", name));
        return {};
    }
    if (is_module_setting(name) && !words.empty()) {
        add_note(fmt::format("The setting '{}' is ignored. It belongs to a module.", name));
        return {};
    }
    if (name == "sentinel") {
        if (words.empty()) return {};  // --sentinel: what we are, not a setting
        if (!sentinel_) return kNotSentinel;
    } else if (!is_directive(name) || name == "include" || words.empty()) {
        return kBadDirective;
    } else if (name == "rename-command" && words.size() != 2) {
        return kBadDirective;
    }
    const auto found = directives_.find(name);
    if (found != directives_.end()) return found->second(words, source);
    return name == "loadmodule" ? load_module(words[0], words.subspan(1)) : Status{};
}

// The arguments of a built-in module are defaults: a parameter's own line takes precedence, wherever it is.
Status Config::load_module(Bytes path, std::span<const std::string> arguments) {
    has_loadmodule_ = true;
    const BuiltinModule* const builtin = find_builtin_module_by_path(path);
    if (builtin == nullptr) {
        add_note(fmt::format("'loadmodule {}' is ignored. keel loads no modules: the module's commands and data types "
                             "are not available.", path));
        return {};
    }
    for (std::size_t i = 0; i < arguments.size(); i += 2) {
        const Parameter* const parameter = find_parameter(builtin->parameter_for(arguments[i]));
        if (parameter == nullptr || i + 1 == arguments.size()) {
            const Bytes shown = i > 0 && suggests_secret(arguments[i - 1]) ? kRedactedText : Bytes{arguments[i]};
            add_note(fmt::format("The argument '{}' of 'loadmodule {}' is ignored.", shown, path));
            const bool is_flag = i + 1 < arguments.size() && !builtin->parameter_for(arguments[i + 1]).empty();
            if (is_flag || (i + 2 < arguments.size() && parse_integer(arguments[i + 2]))) --i;  // NOGC MINPREFIX 1
        } else if (!configured_.contains(parameter)) {
            // As with an included file, CONFIG REWRITE must override a line that it cannot edit.
            KEEL_TRY(say(*parameter, arguments.subspan(i + 1, 1), Source::included_file));
        }
    }
    return {};
}

// An ambiguous name needs an earlier loadmodule line: without one, it is more likely a typo (ts-port). The others do
// not, because container images pass --loadmodule on the command line, which is read last.
bool Config::is_module_setting(Bytes name) const {
    constexpr std::array<Bytes, 5> kUnambiguous = {"search-", "search.", "json.", "bf.", "ldap."};
    constexpr std::array<Bytes, 3> kPrefixes = {"ts-", "bf-", "cf-"};  // the modules of Redis 8
    const auto is_prefix = [name](Bytes prefix) { return name.starts_with(prefix); };
    if (std::any_of(kUnambiguous.begin(), kUnambiguous.end(), is_prefix)) return true;
    return has_loadmodule_ &&
           (name.find('.') != Bytes::npos || std::any_of(kPrefixes.begin(), kPrefixes.end(), is_prefix));
}

bool Config::is_directive(Bytes name) {
    constexpr std::array<Bytes, 5> kDirectives = {"include", "user", "rename-command", "loadmodule", "sentinel"};
    return std::find(kDirectives.begin(), kDirectives.end(), name) != kDirectives.end() ||
           std::find(kDropped.begin(), kDropped.end(), name) != kDropped.end();
}

Status Config::after_load() {
    if (settings_->cluster.enabled && !settings_->replication.primary_host.empty()) {
        return Error{fmt::format("\n*** FATAL CONFIG FILE ERROR ({}) ***\n{}\n", product_, kReplicaInCluster)};
    }
    for (const StoreSettings& store : settings_->stores.all) {
        if (auto warning = kept_prefix_warning({&store.prefix, 1}, fmt::format("backing store '{}'", store.name),
                                               "Write it without the *, or other keys never reach the database."))
            add_note(*std::move(warning));
    }
    return {};
}

void Config::add_note(std::string note) {
    for (const std::string& known : notes_) {
        if (known == note) return;
    }
    notes_.push_back(std::move(note));
}

// Enters `directory` and remembers the absolute path of it.
Status Config::change_directory(const std::string& directory) {
    KEEL_TRY(machine_.enter(directory));
    KEEL_TRY(settings_->process.directory, machine_.working_directory());
    return {};
}

}  // namespace keel
