// SPDX-License-Identifier: BSD-3-Clause
//
// What keel-check-aof does: reads a log (a manifest with its files, one file, or the folder that holds either the
// manifest or the folder with it) as the server would, and says what it finds in the lines that redis-check-aof prints,
// or as one JSON object. With --fix it mends a file, and with --truncate-to-timestamp it cuts off what was logged later.
//
// What a start refuses, though its form is good, is not valid: commands that are not known, not about data, or have a
// wrong number of words. Whether a SELECT is refused depends on the `databases` of the server that starts, which is its
// own affair: the log stays valid, and what it needs is said.
//
// An AOF that passes these checks is then replayed in memory (dry_run.h). It is not valid if a command returns an error.
//
// --fix:   every command has a good form, the checksums do not match   -> they are written anew, all commands stay
//          anything else that is damaged or in bad form                -> the last file is cut at its last good point
//
// Always true:
//   1. Nothing is changed unless a fix was asked for and, on the terminal, confirmed.
//   2. Only what has a bad form is cut: a command that is refused may be known to another version.
//   3. Where a checksum (persistence/aof/chain.h) does not match, what is good ends at the last one that does. Where a
//      command has a bad form, it ends there: no checksum vouches for what stands between the last one and that command.
//   4. What is cut off, and a file whose seals are written anew, stays under another name (persistence/kept_files.h).
#pragma once

#include <fmt/core.h>

#include <cstdio>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "persistence/aof/log_reader.h"
#include "persistence/aof/manifest.h"
#include "persistence/aof/replay.h"
#include "persistence/file_system.h"
#include "protocol/base/clock.h"

namespace keel::check_aof {

struct Options {
    bool fix = false;
    bool json = false;
    bool replay = true;
    std::optional<std::int64_t> to_timestamp;  // seconds
    std::string path;
    std::string key_file = {};
    std::string decrypt_to = {};
};

// From the words behind the program's name; nothing if they make no sense (say kUsage).
[[nodiscard]] std::optional<Options> parse_options(int count, char** words);
inline constexpr const char* kUsage =
    "Usage: keel-check-aof [--json] [--no-replay] [--fix|--truncate-to-timestamp $timestamp] "
    "[--key-file FILE] [--decrypt TARGET] <file.manifest|file.aof|folder>\n";

class Checker {
  public:
    // Checks the RDB that a file begins with; returns where it ends. Not set: such a part is skipped, and said to be
    // so.
    using CheckRdb = std::function<Result<std::uint64_t>(ReadFile& file)>;

    // What a start says of a command, its words given: good, or why not. Not set: all commands are taken for known.
    using JudgeCommand = std::function<Status(std::span<const Bytes> words)>;

    // Says things to `out`, progress to `progress`, and reads the confirmation from `in`.
    Checker(FileSystem& files, const Clock& clock, Options options, std::FILE* out, std::FILE* progress, std::FILE* in);
    void set_check_rdb(CheckRdb check) { check_rdb_ = std::move(check); }
    void set_judge(JudgeCommand judge) { judge_ = std::move(judge); }
    // See dry_run.h. If it is not set, commands are not replayed.
    using DryRun = std::function<Status(const aof::Folder&, const aof::Manifest&, const aof::Replay::FailureHandler&)>;
    void set_dry_run(DryRun dry_run) { dry_run_ = std::move(dry_run); }
    // An error if a server writes to the log in that folder. Where something is changed no server may begin to, until the
    // check is over.
    using ExpectIdle = std::function<Status(const std::string& folder)>;
    void set_expect_idle(ExpectIdle expect_idle) { expect_idle_ = std::move(expect_idle); }

    // Called with the path of each file before it is checked and repaired.
    void set_before_file(std::function<void(const std::string&)> hook) { before_file_ = std::move(hook); }

    // The exit status: 0 when all is valid (after the fix, if there was one).
    [[nodiscard]] int run();
    // After run(): the manifest that it has found, or an empty string.
    [[nodiscard]] std::string manifest_path() const { return is_log_ ? options_.path : std::string{}; }

  private:
    using Found = aof::LogReader::Found;
    using Kind = aof::LogReader::Kind;

    struct Report {
        std::string name;
        const char* type;  // "base", "incr", or "file" for one without a manifest
        std::uint64_t size = 0;
        std::uint64_t good = 0;
        std::uint64_t commands = 0;
        std::uint64_t seals = 0;
        std::uint64_t sealed = 0;
        std::string status = "valid";  // empty, unchecked, invalid, truncated, resealed
        std::string problem;
        std::uint64_t problem_at = 0;
        bool seal_problem = false;
        bool resealable = false;  // ... and nothing else is wrong
        std::uint64_t zeros = 0;  // at its end
        std::string kept;         // the file that has what a fix took away
        std::string refusal;      // of the first command that a start refuses
        std::uint64_t refusal_at = 0;
        std::int64_t databases = 1;      // so many a server has to have,
        std::uint64_t databases_at = 0;  // for the SELECT that begins here
        std::optional<std::int64_t> first_timestamp, last_timestamp;
        std::string failures_json;  // the elements of "failed_commands"
    };

    // A file, and how it is read.
    struct Place {
        const std::string& path;
        aof::Chain chain;  // of the files before it
        Kind kind;
        std::uint64_t offset;  // behind an RDB part
        bool last;
    };

    bool find_manifest();
    bool check_log();
    bool check_single();
    [[nodiscard]] bool replays() const { return dry_run_ && options_.replay && !options_.fix && !options_.to_timestamp; }
    void print_verdicts();
    bool replay(const aof::Manifest& manifest);
    bool may_go_on(const std::string& folder);
    Status forget_snapshots();
    bool check_file(const std::string& name, const std::string& path, Kind kind, const char* type, bool last);
    bool read_all(aof::LogReader& reader, Report& report, const std::string& path, bool last);
    bool past_timestamp(const aof::LogReader& reader, Report& report, const std::string& path,
                        std::uint64_t good_before, bool last);
    void judge(std::span<const Bytes> words, std::uint64_t at, Report& report);
    void note_end(aof::LogReader& reader, Report& report, Found found);
    bool conclude(Report& report, const Place& place);
    bool confirmed();
    bool fix(Report& report, const Place& place);
    bool seal_anew(Report& report, const Place& place);
    Status cut(Report& report, const std::string& path, std::uint64_t size);
    bool is_snapshot(const std::string& path);
    bool is_manifest(const std::string& path);
    void show_progress(const aof::LogReader& reader, const std::string& name);
    template <typename... A>
    void say(fmt::format_string<A...> format, A&&... args);
    void say_json(bool valid);

    FileSystem& files_;
    const Clock& clock_;
    Options options_;
    std::FILE* out_;
    std::FILE* progress_;
    std::FILE* in_;
    CheckRdb check_rdb_;
    JudgeCommand judge_;
    DryRun dry_run_;
    // "... is valid" lines, with their index in reports_. They are printed after the replay, which can disprove them.
    std::vector<std::pair<std::size_t, std::string>> verdicts_;
    std::string replay_incomplete_;  // why not all commands were replayed
    ExpectIdle expect_idle_;
    std::function<void(const std::string&)> before_file_;
    bool is_log_ = false;  // options_.path is a manifest
    aof::Chain chain_;
    bool sealed_anew_ = false;  // the file before: the next one's seals have to follow
    std::uint64_t lines_ = 1;   // of all files, as redis-check-aof counts
    std::int64_t next_progress_us_ = 0;
    std::vector<Report> reports_;
    std::string trouble_;  // what is wrong beyond one file
};

}  // namespace keel::check_aof
