// SPDX-License-Identifier: BSD-3-Clause
#include "tools/rdb_checker/decryption.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "persistence/aof/manifest.h"
#include "persistence/scratch_policy.h"

namespace keel::check_rdb {

namespace {

Status copy_and_sync(ReadFile& from, AppendFile& to) {
    std::string piece(std::size_t{1} << 20, '\0');
    for (;;) {
        KEEL_TRY(const std::size_t count, from.read(piece));
        if (count == 0) return to.sync();
        KEEL_TRY(append_all(to, Bytes{piece}.substr(0, count)));
    }
}

// The copy has no trace of an incomplete write, so `may_be_torn` is only for a file that startup would load.
Status write_plain_file(FileSystem& files, const std::string& path, const std::string& target, bool may_be_torn) {
    FileSystem& disk = files.underlying();
    KEEL_TRY(const bool exists, disk.exists(target));
    if (exists) return io_error("Can't create", target, EEXIST);
    const std::string partial = target + ".partial";
    KEEL_TRY(const auto from, files.open_read(path));
    if (from->torn_bytes() > 0 && !may_be_torn)
        return Error{fmt::format("{} is truncated: it ends within an encrypted write", path)};
    KEEL_TRY(const auto to, disk.create(partial));
    Status status = copy_and_sync(*from, *to);
    if (status) status = disk.rename(partial, target);
    const std::string& written = status ? target : partial;
    if (status) status = disk.sync_folder(folder_of(target));
    if (!status) static_cast<void>(disk.remove(written));
    return status;
}

Status write_plain_aof(FileSystem& files, const std::string& manifest_path, const std::string& directory) {
    constexpr std::uint64_t kMaxManifestBytes = std::uint64_t{64} << 20;
    KEEL_TRY(const std::string text, read_file(files, manifest_path, kMaxManifestBytes));
    KEEL_TRY(aof::Manifest manifest, aof::Manifest::parse(text));
    const std::string source = folder_of(manifest_path);
    std::string last_written;  // an interrupted rewrite can leave empty files after it
    for (const aof::LogFile& file : manifest.incremental()) {
        KEEL_TRY(const std::uint64_t size, files.underlying().size(join_path(source, file.name)));
        if (size > 0) last_written = file.name;
    }
    for (const aof::LogFile& file : manifest.files()) {
        KEEL_TRY(write_plain_file(files, join_path(source, file.name), join_path(directory, file.name),
                                  file.name == last_written));
    }
    while (!manifest.history().empty()) manifest.forget_history(std::string{manifest.history().back().name});
    const std::string target = join_path(directory, std::filesystem::path{manifest_path}.filename().native());
    KEEL_TRY(replace_file(files.underlying(), target, target + ".partial", manifest.sealed_text()));
    return files.sync_folder(join_path(directory, ".."));
}

bool report_decryption(const Status& status, const std::string& path, const std::string& target) {
    if (status)
        fmt::print(stderr, "Decrypted {} to {}\n", path, target);
    else
        fmt::print(stderr, "Cannot decrypt {}: {}\n", path, status.error().text());
    return status.has_value();
}

}  // namespace

void use_key_of(encryption::EncryptedFileSystem& files, const std::string& path) {
    using NewFiles = encryption::EncryptedFileSystem::NewFiles;
    if (files.keys().empty()) return;
    const Result<encryption::FileKey> used = files.key_of(path);
    if (!used) return;  // the check reports it
    encryption::KeyRing keys;
    if (const encryption::Key* const key = files.keys().find(used->id)) keys.add(*key);
    for (const encryption::Key& key : files.keys().keys()) keys.add(key);
    files.set_keys(std::move(keys),
                   used->kind == encryption::FileKey::Kind::plain ? NewFiles::plain : NewFiles::encrypted);
}

bool use_key_file(encryption::EncryptedFileSystem& files, const std::string& key_file) {
    if (key_file.empty()) return true;
    Result<encryption::KeyRing> keys = encryption::KeyRing::load(key_file);
    if (!keys) {
        fmt::print(stderr, "--key-file: {}\n", keys.error().text());
        return false;
    }
    files.set_keys(*std::move(keys));
    ScratchPolicy::set_encrypted(true);  // a replay may spill the journal of a site
    return true;
}

bool decrypt_file(FileSystem& files, const std::string& path, const std::string& target, bool is_complete) {
    ::umask(S_IRWXG | S_IRWXO);
    const bool may_be_torn = is_complete || path.ends_with(".incr.aof");
    return report_decryption(write_plain_file(files, path, target, may_be_torn), path, target);
}

bool decrypt_aof(FileSystem& files, const std::string& manifest_path, const std::string& target_directory) {
    ::umask(S_IRWXG | S_IRWXO);
    if (::mkdir(target_directory.c_str(), S_IRWXU) != 0)
        return report_decryption(io_error("Can't create", target_directory, errno), manifest_path, target_directory);
    const Status status = write_plain_aof(files, manifest_path, target_directory);
    std::error_code ignored;
    if (!status) std::filesystem::remove_all(target_directory, ignored);
    return report_decryption(status, manifest_path, target_directory);
}

}  // namespace keel::check_rdb
