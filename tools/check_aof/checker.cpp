// SPDX-License-Identifier: BSD-3-Clause
#include "tools/check_aof/checker.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <limits>
#include <utility>

#include "conf/settings/process.h"
#include "persistence/aof/base_file.h"
#include "persistence/aof/folder.h"
#include "persistence/aof/reseal.h"
#include "persistence/kept_files.h"
#include "persistence/rdb/snapshot_file.h"
#include "protocol/base/number.h"
#include "protocol/base/words.h"
#include "tools/json_text.h"

namespace keel::check_aof {

namespace {

constexpr std::uint64_t kMostManifestBytes = 64 << 20;
constexpr std::int64_t kProgressEveryUs = 1'000'000;

// What is to be said of a folder that does not hold one manifest.
std::string not_one(const std::string& folder, const std::vector<std::string>& manifests,
                    std::vector<std::string>& orphans) {
    if (!manifests.empty()) {
        return fmt::format("The folder {} holds the manifests of several AOFs, name one: {}", folder,
                           joined(manifests, ", "));
    }
    const std::string none = fmt::format("The folder {} holds no manifest of an AOF", folder);
    if (orphans.empty()) return none;
    std::sort(orphans.begin(), orphans.end());
    return fmt::format("{}, though files of one: {}. Put the manifest back; a file that is named is checked by itself",
                       none, joined(orphans, ", "));
}

// "appendonly.aof" for ".../appendonly.aof.manifest".
std::string manifest_prefix(Bytes path) {
    path.remove_prefix(path.rfind('/') + 1);  // npos + 1 is 0
    constexpr Bytes kEnding = ".manifest";
    if (path.ends_with(kEnding)) path.remove_suffix(kEnding.size());
    return std::string{path};
}

std::string json_number(const std::optional<std::int64_t>& number) { return number ? integer_text(*number) : "null"; }

}  // namespace

std::optional<Options> parse_options(int count, char** words) {
    Options options;
    for (int i = 0; i < count; ++i) {
        const Bytes word = words[i];
        if (word == "--json") {
            options.json = true;
        } else if (word == "--no-replay") {
            options.replay = false;
        } else if (word == "--fix") {
            options.fix = true;
        } else if (word == "--truncate-to-timestamp" && i + 1 < count) {
            options.to_timestamp = parse_integer(words[++i]);
            if (!options.to_timestamp || *options.to_timestamp <= 0) return std::nullopt;
        } else if ((word == "--key-file" || word == "--decrypt") && i + 1 < count && *words[i + 1] != '\0') {
            (word == "--key-file" ? options.key_file : options.decrypt_to) = words[++i];
        } else if (word.starts_with("--") || !options.path.empty()) {
            return std::nullopt;
        } else {
            options.path = word;
        }
    }
    if (options.path.empty() || (options.fix && options.to_timestamp)) return std::nullopt;
    return options;
}

Checker::Checker(FileSystem& files, const Clock& clock, Options options, std::FILE* out, std::FILE* progress,
                 std::FILE* in)
    : files_(files), clock_(clock), options_(std::move(options)), out_(out), progress_(progress), in_(in) {}

template <typename... A>
void Checker::say(fmt::format_string<A...> format, A&&... args) {
    if (options_.json) return;
    fmt::print(out_, "{}\n", fmt::format(format, std::forward<A>(args)...));
}

int Checker::run() {
    next_progress_us_ = clock_.steady_us() + kProgressEveryUs;
    bool valid = find_manifest();
    is_log_ = is_manifest(options_.path);
    if (valid) valid = is_log_ ? check_log() : check_single();
    print_verdicts();
    if (!trouble_.empty()) say("{}", trouble_);
    if (options_.json) say_json(valid);
    std::fflush(out_);
    return valid ? 0 : 1;
}

// A folder as path becomes that of the manifest in it, or in one of its folders. False: there is none, or several.
bool Checker::find_manifest() {
    const std::string folder = options_.path;
    const auto names = files_.list(folder);
    if (!names) return true;  // a file, or nothing at all
    std::vector<std::string> found;
    std::vector<std::string> orphans;
    const auto look_in = [&](const std::string& where, const std::vector<std::string>& names_there) {
        for (const std::string& name : names_there) {
            if (name.ends_with(".manifest") && !name.starts_with("temp-")) found.push_back(join_path(where, name));
            const bool of_log =
                name.ends_with(".base.rdb") || name.ends_with(".base.aof") || name.ends_with(".incr.aof");
            if (of_log) orphans.push_back(join_path(where, name));
        }
    };
    look_in(folder, *names);
    for (const std::string& name : *names) {
        const std::string inside = join_path(folder, name);
        const auto names_there = files_.list(inside);
        if (names_there)
            look_in(inside, *names_there);
        else if (io_reason(names_there.error()) != std::strerror(ENOTDIR))
            trouble_ = std::string{names_there.error().text()};
    }
    if (found.size() != 1) {
        if (found.size() > 1 || trouble_.empty()) trouble_ = not_one(folder, found, orphans);
        return false;
    }
    trouble_.clear();
    options_.path = found.front();
    say("The folder {} holds the manifest {}", folder, options_.path);
    return true;
}

bool Checker::is_snapshot(const std::string& path) {
    const auto file = files_.open_read(path);
    return file && rdb::is_snapshot(**file).value_or(false);
}

bool Checker::is_manifest(const std::string& path) {
    if (path.ends_with(".manifest")) return true;
    constexpr Bytes kBegin = "file ";
    const auto file = files_.open_read(path);
    std::array<char, kBegin.size()> start;
    return file && (*file)->read(start).value_or(0) == start.size() && Bytes{start.data(), start.size()} == kBegin;
}

bool Checker::check_log() {
    say("Start checking Multi Part AOF");
    const auto text = read_file(files_, options_.path, kMostManifestBytes);
    if (!text) {
        trouble_ = fmt::format("Cannot open file: {}, aborting...", text.error().text());
        return false;
    }
    const auto manifest = aof::Manifest::parse(*text);
    if (!manifest) {
        trouble_ = fmt::format("\n*** FATAL AOF MANIFEST FILE ERROR ***\n{}", manifest.error().text());
        return false;
    }
    const std::string folder = folder_of(options_.path);
    if (!may_go_on(folder)) return false;
    if (const Status complete = aof::refuse_emptied_base(files_, options_.path, *manifest); !complete) {
        trouble_ = complete.error().text();
        return false;
    }
    const auto& incremental = manifest->incremental();
    if (const auto& base = manifest->base()) {
        const std::string path = join_path(folder, base->name);
        say("Start to check BASE AOF ({} format).", is_snapshot(path) ? "RDB" : "RESP");
        if (!check_file(base->name, path, Kind::base, "base", incremental.empty())) return false;
        const std::uint64_t offset = chain_.offset();
        chain_ = {};
        chain_.adopt(offset, 0);
    }
    if (!incremental.empty()) say("Start to check INCR files.");
    for (std::size_t i = 0; i < incremental.size(); ++i) {
        const Kind kind = i == 0 ? Kind::first_incremental : Kind::next_incremental;
        const std::string& name = incremental[i].name;
        if (!check_file(name, join_path(folder, name), kind, "incr", i + 1 == incremental.size())) return false;
    }
    if (!replay(*manifest)) return false;
    const bool all =
        replay_incomplete_.empty() &&
        std::none_of(reports_.begin(), reports_.end(), [](const Report& r) { return r.status == "unchecked"; });
    say("{}", all ? "All AOF files and manifest are valid" : "The manifest and all that was checked are valid");
    return true;
}

// False: something is to be changed, and a server writes to the AOF in that folder.
bool Checker::may_go_on(const std::string& folder) {
    const Status idle = expect_idle_ ? expect_idle_(folder) : Status{};
    if (idle) return true;
    if (options_.fix || options_.to_timestamp) {
        trouble_ = fmt::format("Stop the server first: it would not see what changes here. {}", idle.error().text());
        return false;
    }
    say("A server is writing to this AOF: what is not complete yet may look damaged");
    return true;
}

bool Checker::check_single() {
    if (!may_go_on(folder_of(options_.path))) return false;
    say("Start checking Old-Style AOF");
    if (!check_file(options_.path, options_.path, Kind::first_incremental, "file", true)) return false;
    aof::Manifest manifest;
    manifest.adopt_old_file(Bytes{options_.path}.substr(options_.path.rfind('/') + 1));
    return replay(manifest);
}

void Checker::print_verdicts() {
    for (const auto& [index, line] : std::exchange(verdicts_, {})) {
        if (reports_[index].status != "invalid") say("{}", line);
    }
}

// Returns false if a command fails.
bool Checker::replay(const aof::Manifest& manifest) {
    if (!replays()) return true;
    std::uint64_t failures = 0;
    const auto on_failure = [&](Bytes file, std::uint64_t offset, Bytes text) {
        ++failures;
        say("AOF {} at offset {}: {}", file, offset, text);
        Report& report = is_log_ ? *std::ranges::find(reports_, file, &Report::name) : reports_.front();
        report.status = "invalid";
        if (!options_.json) return;
        report.failures_json += fmt::format("{}{{\"offset\": {}, \"error\": {}}}",
                                            report.failures_json.empty() ? "" : ", ", offset, json_text(text));
    };
    const aof::Folder folder{files_, "", folder_of(options_.path), manifest_prefix(options_.path)};
    if (options_.path.ends_with(".incr.aof"))
        replay_incomplete_ = "an incremental file depends on the files before it. Check the manifest instead";
    else if (const Status replayed = dry_run_(folder, manifest, on_failure); !replayed)
        replay_incomplete_ = replayed.error().text();
    // Unlike the other causes, this one does not depend on the server's settings.
    if (replay_incomplete_.starts_with("'site|apply' failed")) {
        trouble_ = "The AOF is not valid, and no server loads it: " + std::exchange(replay_incomplete_, {});
        for (Report& report : reports_) {
            if (!is_log_ || trouble_.find(report.name) != std::string::npos) report.status = "invalid";
        }
        return false;
    }
    print_verdicts();
    if (!replay_incomplete_.empty()) say("Not all commands were replayed: {}", replay_incomplete_);
    if (failures == 0) return true;
    trouble_ = fmt::format("The AOF is not valid. Commands that fail, and that a server skips: {}", failures);
    return false;
}

bool Checker::check_file(const std::string& name, const std::string& path, Kind kind, const char* type, bool last) {
    Report& report = reports_.emplace_back();
    report.name = name;
    report.type = type;
    if (before_file_) before_file_(path);
    auto file = files_.open_read(path);
    if (!file) {
        report.status = "invalid";
        report.problem = std::string{file.error().text()};
        say("Cannot open file: {}, aborting...", file.error().text());
        return false;
    }
    std::uint64_t offset = 0;
    if (is_snapshot(path)) {
        if (!check_rdb_) {
            report.size = files_.size(path).value_or(0);
            report.status = "unchecked";
            say("The RDB part of {} was not checked", name);
            return true;
        }
        const auto end = check_rdb_(**file);
        if (!end) {
            report.status = "invalid";
            report.problem = std::string{end.error().text()};
            say("RDB preamble of AOF file is not sane, aborting. {}", end.error().text());
            return false;
        }
        offset = *end;
        if (!(*file)->seek(offset)) return false;
        say("RDB preamble is OK, proceeding with AOF tail...");
    }
    const Place place{.path = path, .chain = chain_, .kind = kind, .offset = offset, .last = last};
    // Behind a file whose seals were written anew: its own are right if they agree with each other.
    const bool follows_new_seals = sealed_anew_ && kind == Kind::next_incremental;
    aof::LogReader reader{std::move(*file), chain_, follows_new_seals ? Kind::first_incremental : kind, offset};
    report.size = reader.size();
    report.zeros = reader.zeros();
    if (!read_all(reader, report, path, last)) return false;
    chain_ = reader.chain();
    if (!conclude(report, place)) return false;
    return !follows_new_seals || report.status != "valid" || seal_anew(report, place);
}

// False: it ended the whole check (said why).
bool Checker::read_all(aof::LogReader& reader, Report& report, const std::string& path, bool last) {
    ArgumentList words;
    for (;;) {
        const std::uint64_t good_before = reader.good();
        const bool inside = reader.in_transaction();
        const Found found = reader.next(words);
        if (options_.to_timestamp && reader.timestamp().value_or(0) > *options_.to_timestamp) {
            return past_timestamp(reader, report, path, good_before, last);
        }
        if (found == Found::drained) {
            words.clear();
            reader.refill();
            show_progress(reader, report.name);
            continue;
        }
        if (found != Found::command) {
            note_end(reader, report, found);
            return true;
        }
        ++report.commands;
        const Request& request = reader.request();
        lines_ += 1 + 2 * request.count;
        if (!report.first_timestamp) report.first_timestamp = reader.timestamp();
        report.last_timestamp = reader.timestamp();
        judge(words.view(request.first, request.count), reader.position(), report);
        if (request.count == 1) {
            const Bytes name = words[words.size() - 1];
            const bool multi = equal_nocase(name, "multi");
            if ((multi && inside) || (equal_nocase(name, "exec") && !inside)) {
                report.problem = fmt::format("Unexpected {} in AOF {}", multi ? "MULTI" : "EXEC", path);
                report.problem_at = reader.position();
                report.good = good_before;
                return true;
            }
        }
        if (words.size() > 100'000) words.clear();
    }
}

// What a start does with it (server/storage/log_applier).
void Checker::judge(std::span<const Bytes> words, std::uint64_t at, Report& report) {
    Status accepted = judge_ ? judge_(words) : Status{};
    if (accepted && words.size() == 2 && equal_nocase(words[0], "select")) {
        const auto index = parse_integer(words[1]);
        if (!index || *index < 0 || *index >= std::numeric_limits<std::int32_t>::max()) {
            accepted = Error{fmt::format("Can't SELECT the database {}", quoted(words[1].substr(0, 64)))};
        } else if (*index >= report.databases) {
            report.databases = *index + 1;
            report.databases_at = at;
        }
    }
    if (accepted || !report.refusal.empty()) return;
    report.refusal = fmt::format("A start ends here: {} reading the append only file {} (command '{}' at offset {})",
                                 accepted.error().text(), report.name, words[0].substr(0, 64), at);
    report.refusal_at = at;
}

void Checker::note_end(aof::LogReader& reader, Report& report, Found found) {
    report.seals = reader.seals();
    report.sealed = reader.sealed();
    // Lines with '#' behind the last command are good, too: as redis-check-aof has it.
    report.good = found == Found::damaged && !reader.bad_form() ? reader.sealed()
                  : reader.in_transaction()                     ? reader.good()
                                                                : reader.position();
    if (found == Found::end) return;
    report.problem = reader.reason();
    report.problem_at = reader.position();
    report.seal_problem = found == Found::damaged;
    if (found == Found::truncated && reader.in_transaction())
        report.problem = "Reached EOF before reading EXEC for MULTI";
}

bool Checker::past_timestamp(const aof::LogReader& reader, Report& report, const std::string& path,
                             std::uint64_t good_before, bool last) {
    const std::int64_t limit = *options_.to_timestamp;
    if (report.commands == 0) {
        report.status = "invalid";
        report.problem = fmt::format("AOF {} has nothing before timestamp {}, aborting...", path, limit);
        say("{}", report.problem);
        return false;
    }
    const std::uint64_t at =
        reader.in_transaction() ? std::min(good_before, reader.timestamp_at()) : reader.timestamp_at();
    if (!last) {
        report.status = "invalid";
        report.problem = fmt::format(
            "Failed to truncate AOF {} to timestamp {} to offset {} because it is not the last file.", path, limit, at);
        say("{}", report.problem);
        say("If you insist, please delete all files after this file according to the manifest file and delete the "
            "corresponding records in manifest file manually. Then re-run keel-check-aof.");
        return false;
    }
    if (const Status done = cut(report, path, at); !done) {
        report.status = "invalid";
        report.problem = std::string{done.error().text()};
        say("Failed to truncate AOF {} to timestamp {}: {}", path, limit, done.error().text());
        return false;
    }
    report.good = at;
    report.status = "truncated";
    say("Successfully truncated AOF {} to timestamp {}", report.name, limit);
    return true;
}

// What redis-check-aof says of a file at its end, and the fix.
bool Checker::conclude(Report& report, const Place& place) {
    if (report.status == "truncated") return true;
    const char* const what = report.type == std::string_view{"base"}   ? "BASE AOF"
                             : report.type == std::string_view{"incr"} ? "INCR AOF"
                                                                       : "AOF";
    if (report.size == 0) {
        report.status = "empty";
        say("{} {} is empty", what, report.name);
        if (aof::is_empty_rdb_base(files_, place.path)) {
            report.problem = "Data may be missing. Restore this file, unless there were no keys at the last rewrite";
            say("Warning: {}", report.problem);
        }
        return true;
    }
    if (!report.problem.empty()) say("0x{:16x}: {}", report.problem_at, report.problem);
    const bool whole = report.problem.empty();
    if (whole && options_.to_timestamp) {
        say("Truncate nothing in AOF {} to timestamp {}", report.name, *options_.to_timestamp);
    } else {
        say("AOF analyzed: filename={}, size={}, ok_up_to={}, ok_up_to_line={}, diff={}", report.name, report.size,
            report.good, lines_, report.size - report.good);
    }
    const std::int64_t usual = Process{}.databases;
    if (report.databases > usual) {
        say("0x{:16x}: SELECT {}: a start with fewer than {} databases ends here ({} if `databases` does not say so)",
            report.databases_at, report.databases - 1, report.databases, usual);
    }
    if (!report.refusal.empty()) say("0x{:16x}: {}", report.refusal_at, report.refusal);
    if (whole && report.refusal.empty()) {
        if (report.seals > 0) say("{} seals, the last one at {}, match", report.seals, report.sealed);
        verdicts_.emplace_back(reports_.size() - 1, fmt::format("{} {} is valid", what, report.name));
        if (!replays()) print_verdicts();
        return true;
    }
    report.status = "invalid";
    if (whole) {
        say("AOF {} is not valid. Its form is good, there is nothing to cut: a server that knows the command loads it.",
            report.name);
        return false;
    }
    report.resealable =
        report.seal_problem &&
        aof::can_reseal(files_, place.path, place.chain, place.kind, place.offset, place.last).value_or(false);
    if (report.resealable) {
        say("Every command in AOF {} has a good form: only checksums do not match. "
            "Either the file was edited, or bytes of a value were damaged between offsets {} and {}.",
            report.name, report.sealed, report.problem_at);
    }
    if (report.seal_problem && report.good > report.sealed && !report.resealable)
        say("Between offsets {} and {} commands have a good form, but no checksum vouches for them.", report.sealed,
            report.good);
    if (options_.fix) {
        if (!fix(report, place)) return false;
        return report.refusal.empty() || (report.status == "truncated" && report.refusal_at >= report.good);
    }
    say("AOF {} is not valid. Use the --fix option to {}.", report.name,
        report.resealable ? "keep all of it and write its checksums anew" : "try fixing it");
    return false;
}

bool Checker::confirmed() {
    if (options_.json) return true;
    fmt::print(out_, "Continue? [y/N]: ");
    std::fflush(out_);
    const int answer = std::fgetc(in_);
    for (int rest = answer; rest != '\n' && rest != EOF;) rest = std::fgetc(in_);
    if (answer == 'y' || answer == 'Y') return true;
    say("Aborting...");
    return false;
}

bool Checker::fix(Report& report, const Place& place) {
    if (report.resealable) {
        say("This will write the checksums of AOF {} anew and keep all its commands", report.name);
        return confirmed() && seal_anew(report, place);
    }
    if (!place.last) {
        trouble_ = fmt::format("Failed to truncate AOF {} because it is not the last file", report.name);
        return false;
    }
    say("This will shrink the AOF {} from {} bytes, with {} bytes, to {} bytes", report.name, report.size,
        report.size - report.good, report.good);
    if (!confirmed()) return false;
    if (const Status done = cut(report, place.path, report.good); !done) {
        trouble_ = fmt::format("Failed to truncate AOF {}: {}", report.name, done.error().text());
        return false;
    }
    report.status = "truncated";
    say("Successfully truncated AOF {}", report.name);
    return true;
}

bool Checker::seal_anew(Report& report, const Place& place) {
    auto sealed = aof::reseal(files_, place.path, place.chain, place.kind, place.offset);
    if (!sealed) {
        trouble_ = fmt::format("Failed to write the checksums of AOF {} anew: {}", report.name, sealed.error().text());
        return false;
    }
    chain_ = sealed->chain;
    sealed_anew_ = true;
    report.status = "resealed";
    report.kept = std::move(sealed->kept);
    say("Successfully wrote the checksums of AOF {} anew. The file as it was is {}", report.name, report.kept);
    return true;
}

// A snapshot that had less than the AOF may have more once that is cut: the next start is to keep it.
Status Checker::forget_snapshots() {
    if (!is_log_) return {};
    const aof::Folder folder{files_, "", folder_of(options_.path), manifest_prefix(options_.path)};
    return folder.forget_snapshots();
}

// What is cut off stays in a file of its own, unless it is nothing but zeros.
Status Checker::cut(Report& report, const std::string& path, std::uint64_t size) {
    KEEL_TRY(forget_snapshots());
    if (size < report.size - report.zeros) {
        KEEL_TRY(report.kept, copy_end(files_, path, size, "cut"));
        say("What is cut off stays in {}", report.kept);
    }
    if (const TornWrite torn = keep_torn_write(files_, path); torn.bytes > 0) {
        say("{}", torn.message);
        if (report.kept.empty()) report.kept = torn.copy;
    }
    KEEL_TRY(auto file, files_.open_append(path));
    KEEL_TRY(file->truncate(size));
    return file->sync();
}

void Checker::show_progress(const aof::LogReader& reader, const std::string& name) {
    const std::int64_t now = clock_.steady_us();
    if (now < next_progress_us_ || reader.size() == 0) return;
    next_progress_us_ = now + kProgressEveryUs;
    fmt::print(progress_, "[offset {}] {}: {} %\n", reader.position(), name, 100 * reader.position() / reader.size());
    std::fflush(progress_);
}

void Checker::say_json(bool valid) {
    std::string files;
    for (const Report& report : reports_) {
        if (!files.empty()) files += ",";
        files += fmt::format(
            "\n    {{\"name\": {}, \"type\": \"{}\", \"status\": \"{}\", \"size\": {}, \"ok_up_to\": {}, \"commands\": "
            "{}, "
            "\"seals\": {}, \"sealed_up_to\": {}, \"first_timestamp\": {}, \"last_timestamp\": {}, \"databases\": {}, "
            "\"databases_at\": {}",
            json_text(report.name), report.type, report.status, report.size, report.good, report.commands, report.seals,
            report.sealed, json_number(report.first_timestamp), json_number(report.last_timestamp), report.databases,
            report.databases_at);
        if (!report.refusal.empty()) {
            files += fmt::format(", \"refusal\": {}, \"refusal_at\": {}", json_text(report.refusal), report.refusal_at);
        }
        if (!report.problem.empty()) {
            files += fmt::format(", \"problem\": {}, \"problem_at\": {}", json_text(report.problem), report.problem_at);
        }
        if (!report.failures_json.empty()) files += fmt::format(", \"failed_commands\": [{}]", report.failures_json);
        if (report.resealable) files += ", \"only_checksums_differ\": true";
        if (!report.kept.empty()) files += fmt::format(", \"kept\": {}", json_text(report.kept));
        files += "}";
    }
    fmt::print(out_, "{{\n  \"valid\": {},\n", valid);
    if (is_log_) fmt::print(out_, "  \"manifest\": {},\n", json_text(options_.path));
    if (!trouble_.empty()) fmt::print(out_, "  \"problem\": {},\n", json_text(trouble_));
    if (!replay_incomplete_.empty()) fmt::print(out_, "  \"replay_incomplete\": {},\n", json_text(replay_incomplete_));
    fmt::print(out_, "  \"files\": [{}\n  ]\n}}\n", files);
}

}  // namespace keel::check_aof
