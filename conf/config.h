// SPDX-License-Identifier: BSD-3-Clause
//
// The server's configuration: read once at the start, then asked and changed by CONFIG.
//
//     load --------> Settings <------- set (all or nothing) ----> Handler
//      file, stdin,     |    ^--------- edit (REPLICAOF ...)
//      options          `---> get, rewrite
//
// Always true:
//   1. settings() stays at one address for the life of the Config, so a part may keep a reference to its struct.
//   2. After set() either every pair holds and every hook agreed, or nothing changed and no hook saw the last word
//      of it: those that had run are run again with the old values.
//   3. rewrite() and then loading the file gives the settings there were before, whatever the file said. What an
//      included file said and nobody changed since is left to that file, so that an edit there counts.
//   4. A file that does not load gives one Error with the line as it stands in the file.
//
// Not here: what a value may be (parameter.h), who may call CONFIG (server/acl), other owners' lines: those of
// `user`, `sentinel`, `rename-command` and `loadmodule` are handed to whoever asks with on_directive().
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "conf/arguments.h"
#include "conf/machine.h"
#include "conf/settings_view.h"
#include "conf/traits.h"
#include "protocol/base/result.h"

namespace keel {

class FileRewriter;
class Parameter;

class Config {
  public:
    // `product` names us in error texts: "keel 1.0.0". The machine is lent.
    Config(Machine& machine, std::string product);
    ~Config();

    [[nodiscard]] const SettingsView& settings() const { return view_; }
    // For commands that write their own fields: edit(settings().clients).max_clients = 100. No hook runs.
    template <typename Area>
    Area& edit(const Area& area) {
        return const_cast<Area&>(area);  // of *settings_, which is not const
    }
    // What this machine doesn't allow: the setting goes on with `value`, and the file keeps what was asked for until the setting
    // is changed.
    void reduce(Bytes name, Bytes value);
    // All of them; its user includes conf/settings.h.
    Settings& edit() { return *settings_; }

    // ---- Start. An error is ready to be printed: "\n*** FATAL CONFIG FILE ERROR (...) ***\n...".

    Status load(const Arguments& arguments);
    Status load_file(const std::string& path);  // "-": standard input
    Status load_text(Bytes text);
    Status load_arguments(std::span<const char* const> words) { return load(parse_arguments(words)); }

    // Absolute path of the file that was loaded; empty if there is none.
    [[nodiscard]] const std::string& file() const { return file_; }

    // Whether `dir` was said, and is more than "here" (./): this folder was chosen for this server.
    [[nodiscard]] bool names_directory() const { return names_directory_; }

    // One warning for each ignored setting or directive that was loaded.
    [[nodiscard]] const std::vector<std::string>& notes() const { return notes_; }

    // Where a line stands. In this order, though an include may come behind a line of the main file: what a later source
    // says holds.
    enum class Source : std::uint8_t { included_file, main_file, standard_input, command_line };

    // A directive that is no parameter: `name`, then its words. Asked while its line is read; an Error stops the
    // loading there. Known names: user, rename-command, loadmodule, sentinel (only if the arguments say sentinel).
    using Directive = std::function<Status(std::span<const std::string> words, Source source)>;
    void on_directive(Bytes name, Directive directive);
    // While one is asked: its line, and where that stands ("the configuration file, at line 7").
    struct Spot {
        std::string line;
        std::string place;
    };
    [[nodiscard]] const Spot& spot() const { return spot_; }

    // ---- CONFIG GET: names and patterns in either case. Sorted by name, nothing twice.

    using Pair = std::pair<std::string, std::string>;
    [[nodiscard]] std::vector<Pair> get(std::span<const Bytes> patterns) const;

    // ---- CONFIG SET. An error is ready to be replied.

    struct Caller {
        bool may_set_guarded = false;  // what enable-protected-configs says about this client
        bool loading = false;          // the server loads its data
    };
    Status set(std::span<const std::pair<Bytes, Bytes>> pairs, Caller caller);

    // The steps of set() and rewrite() that belong to the server.
    class Handler {
      public:
        // For the settings as they would be.
        [[nodiscard]] virtual Status validate(const SettingsView& settings) const = 0;
        // At most once for each hook that a changed setting names. An Error undoes the set().
        virtual Status run_hook(Hook hook) = 0;
        // After every set() that has succeeded, with the hooks that it ran.
        virtual void apply(std::span<const Hook> hooks) = 0;
        // Why the server would not start again from the present settings.
        [[nodiscard]] virtual Status check_restart() const = 0;

      protected:
        ~Handler() = default;
    };
    // Borrowed; null: there is none.
    void set_handler(Handler* handler) { handler_ = handler; }

    // ---- CONFIG REWRITE. An error is ready to be replied.

    enum class Scope { changed, everything };  // `everything`: defaults too
    Status rewrite(Scope scope = Scope::changed);
    // The files and the working directory. Reading and replacing a file may happen on another thread.
    [[nodiscard]] Machine& machine() { return machine_; }
    // The text that rewrite() would write over `old_text`.
    [[nodiscard]] std::string rewritten(Bytes old_text, Scope scope = Scope::changed) const;

    // Lines that others own. `lines` gives the whole state of a directive, each line without its newline; lines
    // of an older file are reused in their order and dropped if too many. With `by_second_word` the lines
    // of `sentinel monitor` take the places of such lines only.
    using OwnLines = std::function<std::vector<std::string>()>;
    void own_lines(Bytes directive, OwnLines lines, bool by_second_word = false);

  private:
    class Reader;
    struct Change {
        Bytes name;  // as the client has spelled it
        const Parameter* parameter;
    };
    struct Owned {
        OwnLines lines;
        bool by_second_word;
    };

    Status say(const Parameter& parameter, std::span<const std::string> words, Source source);
    Status directive(Bytes name, std::span<const std::string> words, Source source);
    Status load_module(Bytes path, std::span<const std::string> arguments);
    Status after_load();
    Status change_directory(const std::string& directory);
    void add_note(std::string note);
    [[nodiscard]] bool is_module_setting(Bytes name) const;

    Status check_names(std::span<const std::pair<Bytes, Bytes>> pairs, Caller caller,
                       std::vector<const Parameter*>& out) const;
    Status apply(std::span<const Change> changes, Settings&& old);
    Status run_hook(Hook hook);

    static bool is_directive(Bytes name);  // known, and no parameter
    [[nodiscard]] std::string line_key(const std::vector<std::string>& words) const;
    void put_owned(FileRewriter& file, const std::string& directive, const Owned& owned) const;

    Machine& machine_;
    std::string product_;
    std::unique_ptr<Settings> settings_;  // never null, and never another object
    SettingsView view_;
    std::string file_;
    Spot spot_;
    bool sentinel_ = false;
    bool has_loadmodule_ = false;
    bool save_said_ = false;
    bool names_directory_ = false;
    std::set<const Parameter*> configured_;             // by a file or the command line
    std::map<const Parameter*, std::string> included_;  // said in a file that the main one includes: as it was loaded
    struct Reduced {
        std::string asked;
        std::string now;
    };
    std::map<const Parameter*, Reduced> reduced_;
    std::vector<std::string> notes_;
    std::map<std::string, Directive, std::less<>> directives_;
    std::map<std::string, Owned, std::less<>> owned_;
    Handler* handler_ = nullptr;
};

}  // namespace keel
