// SPDX-License-Identifier: BSD-3-Clause
#include "tools/backup/store/directory_store.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <mutex>

#include "tools/backup/store/posix_file.h"

namespace keel::backup {
namespace {

constexpr Bytes kPartialPrefix = ".partial-";

std::string parent_of(const std::string& path) {
    const std::size_t slash = path.rfind('/', path.find_last_not_of('/'));
    return slash == std::string::npos ? "." : path.substr(0, slash == 0 ? 1 : slash);
}

Status make_directories(const std::string& path) {
    if (::access(path.c_str(), F_OK) == 0) return {};
    const std::string parent = parent_of(path);
    if (parent != path) {
        KEEL_TRY(make_directories(parent));
    }
    if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return posix::last_error("create the directory", path);
    return posix::sync_directory(parent);
}

// A directory that does not exist has no entries.
Result<std::vector<std::string>> directory_entries(const std::string& path) {
    std::vector<std::string> names;
    const std::unique_ptr<DIR, int (*)(DIR*)> directory{::opendir(path.c_str()), ::closedir};
    while (directory) {
        errno = 0;
        const dirent* const entry = ::readdir(directory.get());
        if (entry == nullptr) break;
        names.emplace_back(entry->d_name);
    }
    if (errno != 0 && errno != ENOENT) return posix::last_error("list", path);
    return names;
}

// Objects have mode 0600, so the service could not read one that root has added, as with `sudo keel-backup prune`.
Status give_to_directory_owner(const posix::Descriptor& file, const std::string& path) {
    struct stat directory = {};
    if (::geteuid() != 0 || ::stat(parent_of(path).c_str(), &directory) != 0 || directory.st_uid == 0) return {};
    // With these errors, the file system or a user namespace decides on the owner.
    if (::fchown(file.get(), directory.st_uid, directory.st_gid) != 0 && errno != EPERM && errno != EINVAL &&
        errno != ENOTSUP)
        return posix::last_error("change the owner of", path);
    return {};
}

class DirectoryStore final : public ObjectStore {
  public:
    explicit DirectoryStore(const StoreOptions& options) : root_(options.location), cancelled_(options.cancelled) {}

    Status list(const std::function<void(const Entry&)>& visit) override {
        KEEL_TRY(list_below("", visit));
        return check_root();
    }

    Result<bool> create(const std::string& name, const TempFile& content) override {
        std::string partial = path_of(kPartialPrefix) + "XXXXXX";
        const posix::Descriptor file{::mkostemp(partial.data(), O_CLOEXEC)};
        if (!file) return posix::last_error("create a file in", root_);
        ::flock(file.get(), LOCK_EX);  // if the file system has no locks, remove_leftovers() gets none either
        const Status written = write_durably(file, content, path_of(name));
        Result<bool> created = written ? publish(partial, name) : written.error();
        if (!created.value_or(false)) ::unlink(partial.c_str());
        return created;
    }

    Result<bool> download(const std::string& name, TempFile& content) override {
        KEEL_TRY(content.truncate(0));
        KEEL_TRY(const auto file, open_object(name));
        if (!file) return false;
        while (true) {
            KEEL_TRY(check_cancelled());
            KEEL_TRY(const std::string bytes, posix::read_next(file, posix::kCopyBytes, path_of(name)));
            KEEL_TRY(content.append(bytes));
            if (bytes.size() < posix::kCopyBytes) return true;
        }
    }

    Result<std::optional<std::string>> read_start(const std::string& name, std::size_t size) override {
        KEEL_TRY(const auto file, open_object(name));
        if (!file) return std::optional<std::string>{};
        KEEL_TRY(std::string bytes, posix::read_next(file, size, path_of(name)));
        return std::optional{std::move(bytes)};
    }

    Status remove(const std::string& name) override {
        const std::lock_guard lock{directories_mutex_};
        const std::string path = path_of(name);
        if (::unlink(path.c_str()) != 0) return errno == ENOENT ? check_root() : posix::last_error("remove", path);
        std::string directory = parent_of(name);
        while (directory != "." && ::rmdir(path_of(directory).c_str()) == 0) directory = parent_of(directory);
        Status synced = posix::sync_directory(path_of(directory));
        const bool is_gone = !synced && ::access(path_of(directory).c_str(), F_OK) != 0 && errno == ENOENT;
        return is_gone ? posix::sync_directory(root_) : synced;  // another process has emptied and removed it
    }

    // Distinguishes a missing object from a missing archive, such as one on an unmounted volume.
    Status check_root() const {
        if (::access(path_of(".").c_str(), F_OK) != 0) return posix::last_error("open the archive", root_);
        return {};
    }

    Status remove_leftovers() const {
        KEEL_TRY(const auto names, directory_entries(root_));
        for (const std::string& name : names) {
            if (!name.starts_with(kPartialPrefix)) continue;
            const std::string path = path_of(name);
            const posix::Descriptor file{::open(path.c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC)};
            if (file && ::flock(file.get(), LOCK_EX | LOCK_NB) == 0) ::unlink(path.c_str());
        }
        return {};
    }

  private:
    [[nodiscard]] std::string path_of(Bytes name) const { return (root_ + '/').append(name); }

    Status check_cancelled() const {
        if (cancelled_ != nullptr && *cancelled_) return Error{"the transfer was cancelled"};
        return {};
    }

    Status list_below(const std::string& prefix, const std::function<void(const Entry&)>& visit) const {
        KEEL_TRY(const auto names, directory_entries(path_of(prefix)));
        for (const std::string& name : names) {
            if (!is_storable_name(name)) continue;  // such as "..", partial files and lost+found
            const std::string path = path_of(prefix + name);
            struct stat status = {};
            if (::stat(path.c_str(), &status) != 0) {
                if (errno != ENOENT) return posix::last_error("read", path);
            } else if (S_ISDIR(status.st_mode)) {
                KEEL_TRY(list_below(prefix + name + '/', visit));
            } else if (S_ISREG(status.st_mode)) {
                visit({prefix + name, static_cast<std::uint64_t>(status.st_size)});
            }
        }
        return {};
    }

    // The descriptor is invalid if there is no such object.
    Result<posix::Descriptor> open_object(const std::string& name) const {
        const std::string path = path_of(name);
        posix::Descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
        if (!file) {
            if (errno != ENOENT) return posix::last_error("open", path);
            KEEL_TRY(check_root());
        }
        return file;
    }

    Status write_durably(const posix::Descriptor& file, const TempFile& content, const std::string& path) const {
        KEEL_TRY(give_to_directory_owner(file, path));
        std::uint64_t position = 0;
        const auto write = [&](Bytes bytes) -> Status {
            if (!posix::write_at(file.get(), position, bytes)) return posix::last_error("write", path);
            position += bytes.size();
            return check_cancelled();
        };
        KEEL_TRY(content.read_from(0, write));
        if (::fsync(file.get()) != 0) return posix::last_error("sync", path);
        return {};
    }

    Result<bool> publish(const std::string& partial, const std::string& name) {
        const std::lock_guard lock{directories_mutex_};
        const std::string path = path_of(name);
        KEEL_TRY(check_root());
        KEEL_TRY(make_directories(parent_of(path)));
        KEEL_TRY(const bool created, posix::rename_exclusively(partial, path));
        // Also if the name exists: an earlier attempt may have failed at this step.
        KEEL_TRY(posix::sync_directory(parent_of(path)));
        return created;
    }

    const std::string root_;
    const std::atomic<bool>* const cancelled_;
    std::mutex directories_mutex_;  // keeps remove() from deleting the directory that publish() has just created
};

}  // namespace

Result<std::unique_ptr<ObjectStore>> open_directory_store(const StoreOptions& options) {
    auto directory = std::make_unique<DirectoryStore>(options);
    if (options.for_writing) {
        KEEL_TRY(make_directories(options.location));
        KEEL_TRY(directory->remove_leftovers());
    }
    KEEL_TRY(directory->check_root());
    return std::unique_ptr<ObjectStore>{std::move(directory)};
}

}  // namespace keel::backup
