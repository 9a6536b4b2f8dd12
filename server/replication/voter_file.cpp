// SPDX-License-Identifier: BSD-3-Clause
#include "server/replication/voter_file.h"

#include <fmt/core.h>

#include <cstdlib>
#include <utility>

#include "protocol/base/background.h"
#include "protocol/base/log.h"

namespace keel {

namespace {

constexpr std::uint64_t kMostBytes = 64 * 1024;

Status write(FileSystem& files, const std::string& path, Bytes text) {
    return replace_file(files, path, path + ".new", text);
}

}  // namespace

void VoterFile::set_place(const std::string& folder, const std::string& name) {
    char* const whole = ::realpath(folder.c_str(), nullptr);
    path_ = join_path(whole == nullptr ? folder : whole, name);
    std::free(whole);
}

Result<std::optional<repl::VoterRecord>> VoterFile::load() const {
    KEEL_TRY(const bool there, files_.exists(path_));
    if (!there) return std::optional<repl::VoterRecord>{};
    KEEL_TRY(const std::string text, read_file(files_, path_, kMostBytes));
    auto record = repl::VoterRecord::parse(text);
    if (record) return record;
    return Error{
        fmt::format("{} is damaged. Remove it, and start this server with `replicaof` and the address of the group's "
                    "primary: it is a new "
                    "voter then",
                    path_)};
}

void VoterFile::save(std::string text, std::function<void(Status)> done) {
    background_.submit([&files = files_, path = path_, text = std::move(text)] { return write(files, path, text); },
                       std::move(done));
}

Status VoterFile::save_now(const std::string& text) const {
    background_.drain();
    return write(files_, path_, text);
}

// Behind a save() that is under way.
void VoterFile::remove() {
    const auto there = files_.exists(path_);
    if (!there || !*there) return;
    log_notice("This server is no voter any more: {} is removed", path_);
    background_.submit([&files = files_, path = path_] { return files.remove(path); },
                       [](const Status& removed) {
                           if (!removed) log_warning("{}", removed.error().text());
                       });
}

}  // namespace keel
