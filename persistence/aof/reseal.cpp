// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/aof/reseal.h"

#include <fmt/core.h>

#include <algorithm>

#include "persistence/kept_files.h"

namespace keel::aof {

namespace {

using Found = LogReader::Found;

Found read_all(LogReader& reader) {
    ArgumentList words;
    for (;;) {
        const Found found = reader.next(words);
        if (found != Found::command && found != Found::drained) return found;
        words.clear();
        if (found == Found::drained) reader.refill();
    }
}

// The RDB part in front of the commands.
Status copy_beginning(ReadFile& from, AppendFile& to, std::uint64_t bytes) {
    std::string piece(std::min<std::uint64_t>(bytes, 1 << 20), '\0');
    while (bytes > 0) {
        KEEL_TRY(const std::size_t got,
                 from.read(std::span{piece}.first(std::min<std::uint64_t>(bytes, piece.size()))));
        if (got == 0)
            return Error{fmt::format("Can't read {}: the file was truncated while it was being read", from.path())};
        KEEL_TRY(append_all(to, Bytes{piece}.substr(0, got)));
        bytes -= got;
    }
    return {};
}

Result<Chain> write_anew(FileSystem& files, const std::string& path, const std::string& temporary, const Chain& chain,
                         LogReader::Kind kind, std::uint64_t offset) {
    KEEL_TRY(const auto to, files.create(temporary));
    KEEL_TRY(auto from, files.open_read(path));
    KEEL_TRY(copy_beginning(*from, *to, offset));
    LogReader reader{std::move(from), chain, kind, offset};
    reader.renew_seals(to.get());
    const Found found = read_all(reader);
    if (found != Found::end && found != Found::truncated)
        return Error{fmt::format("{} (at offset {} of {})", reader.reason(), reader.position(), path)};
    KEEL_TRY(to->sync());
    return reader.chain();
}

}  // namespace

Result<bool> can_reseal(FileSystem& files, const std::string& path, const Chain& chain, LogReader::Kind kind,
                        std::uint64_t offset, bool last) {
    KEEL_TRY(auto file, files.open_read(path));
    KEEL_TRY(file->seek(offset));
    LogReader reader{std::move(file), chain, kind, offset};
    reader.renew_seals(nullptr);
    const Found found = read_all(reader);
    if (found == Found::failed) return Error{reader.reason()};
    return found == Found::end || (last && found == Found::truncated);
}

Result<SealedAnew> reseal(FileSystem& files, const std::string& path, const Chain& chain, LogReader::Kind kind,
                          std::uint64_t offset) {
    // A server removes what begins like this at its start (Folder::remove_temporaries).
    const std::string temporary = join_path(folder_of(path), "temp-rewriteaof-seal.aof");
    KEEL_TRY(const bool left_over, files.exists(temporary));
    if (left_over) {
        KEEL_TRY(files.remove(temporary));
    }
    SealedAnew out;
    const auto replace = [&]() -> Status {
        KEEL_TRY(out.chain, write_anew(files, path, temporary, chain, kind, offset));
        KEEL_TRY(files.give_access_of(path, temporary));
        KEEL_TRY(out.kept, set_aside(files, path, "edited"));
        KEEL_TRY(files.rename(temporary, path));
        return files.sync_folder(folder_of(path));
    };
    if (Status replaced = replace(); !replaced) {
        static_cast<void>(files.remove(temporary));
        return std::move(replaced).error();
    }
    return out;
}

}  // namespace keel::aof
