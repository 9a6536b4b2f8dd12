// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/restore/aof_reduction.h"

#include <fmt/core.h>

#include <algorithm>

#include "persistence/posix_file_system.h"
#include "protocol/resp/request_writer.h"
#include "tools/backup/restore/needed_keys.h"
#include "tools/backup/restore/snapshot_walk.h"

namespace keel::backup {

namespace {

constexpr std::size_t kReductionBlockBytes = 256 * 1024;

// The new content of a file. Unless it is committed, it stays behind in the work directory.
class FileRewrite {
  public:
    static Result<FileRewrite> begin(const std::string& path) {
        KEEL_TRY(auto file, system_files().create(path + ".new"));
        return FileRewrite{path, std::move(file)};
    }

    std::string& buffer() { return buffer_; }
    Status flush_if_full() { return buffer_.size() >= kReductionBlockBytes ? flush() : Status{}; }
    Status commit() {
        KEEL_TRY(flush());
        return system_files().rename(file_->path(), path_);
    }

  private:
    FileRewrite(std::string path, std::unique_ptr<AppendFile> file) : path_(std::move(path)), file_(std::move(file)) {}

    Status flush() {
        KEEL_TRY(append_all(*file_, buffer_));
        buffer_.clear();
        return {};
    }

    std::string path_;
    std::unique_ptr<AppendFile> file_;
    std::string buffer_;
};

// If it returns a doubt, as NeededKeys does, the snapshot is unchanged.
Result<std::optional<std::string>> reduce_snapshot(const std::string& path, const NeededKeys& needed) {
    static constexpr ErrorText kHasRules{"a selected key may have a compaction rule"};
    KEEL_TRY(FileRewrite rewrite, FileRewrite::begin(path));
    Result<Status> walked = walk_snapshot(path, [&](Bytes record, const SnapshotKey* key) -> Status {
        if (key != nullptr && !needed.is_needed(key->name, 0)) return {};
        if (key != nullptr && key->has_rules) return kHasRules;
        rewrite.buffer() += record;
        return rewrite.flush_if_full();
    });
    if (!walked && !walked.error().is(kHasRules)) return std::move(walked).error();
    if (!walked || !*walked) return std::optional{std::string{(walked ? walked->error() : walked.error()).text()}};
    rewrite.buffer().append(8, '\0');  // no checksum; the extraction has verified it
    KEEL_TRY(rewrite.commit());
    return std::optional<std::string>{};
}

void append_needed_part(std::string& out, const KeyedCommand& command, std::uint64_t number, const NeededKeys& needed) {
    const auto is_needed = [&](const KeyPosition& key) {
        return command.writes(key) && needed.is_needed(command.arguments[key.index], number);
    };
    if (!command.keys.empty() && std::ranges::none_of(command.keys, is_needed)) return;
    if (command.kind != KeyedCommand::Kind::separable) return append_request(out, command.as_propagated());
    std::vector<Bytes> part{command.arguments[0]};
    for (const KeyPosition& key : command.keys) {
        if (is_needed(key)) std::ranges::copy(command.arguments_of(key), std::back_inserter(part));
    }
    append_request(out, part);
}

// Without `needed`, all commands stay.
Status rewrite_commands(const std::string& path, const CommandNames& names, const NeededKeys* needed) {
    KEEL_TRY(FileRewrite rewrite, FileRewrite::begin(path));
    const auto copy = [&](std::uint64_t number, const KeyedCommand& command) {
        if (needed == nullptr)
            append_request(rewrite.buffer(), command.as_propagated());
        else
            append_needed_part(rewrite.buffer(), command, number, *needed);
        return rewrite.flush_if_full();
    };
    KEEL_TRY(walk_commands(path, names, copy));
    return rewrite.commit();
}

}  // namespace

Status reduce_aof(const Options& options, const AofPaths& aof) {
    const CommandNames& names = options.command_names;
    if (options.pattern) {
        KEEL_TRY(TempFile file, TempFile::create(options.spool_directory));
        NeededKeys needed{*options.pattern, std::move(file)};
        KEEL_TRY(walk_commands(aof.commands, names, std::bind_front(&NeededKeys::add, &needed)));
        KEEL_TRY(needed.resolve());
        std::optional<std::string> doubt = needed.doubt();
        if (!doubt) {
            KEEL_TRY(doubt, reduce_snapshot(aof.snapshot, needed));
        }
        if (!doubt) return rewrite_commands(aof.commands, names, &needed);
        fmt::print(stderr, "Note: loading all keys: {}\n", *doubt);
    }
    return names.empty() ? Status{} : rewrite_commands(aof.commands, names, nullptr);
}

}  // namespace keel::backup
