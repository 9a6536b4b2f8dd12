// SPDX-License-Identifier: BSD-3-Clause
#include "server/net/unix_socket.h"

#include <fmt/core.h>
#include <grp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "conf/settings/network.h"

namespace keel {

namespace {

Error failed(Bytes what, const std::string& path) {
    return Error{fmt::format("Failed opening Unix socket: {} {}: {}", what, path, std::strerror(errno))};
}

struct Socket {
    int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    Socket() = default;
    Socket(const Socket&) = delete;
    Socket& operator=(const Socket&) = delete;
    ~Socket() {
        if (fd >= 0) ::close(fd);
    }
};

// Makes room for a new socket, or says why there is none.
Status clear_place(const std::string& path, const sockaddr_un& address) {
    struct stat there {};
    if (::lstat(path.c_str(), &there) != 0) {
        if (errno == ENOENT) return {};
        return failed("stat", path);
    }
    if (!S_ISSOCK(there.st_mode)) {
        return Error{
            fmt::format("Failed opening Unix socket: {} exists and is not a socket. Remove it, or set 'unixsocket' to "
                        "another path.",
                        path)};
    }
    const Socket probe;
    if (probe.fd < 0) return failed("socket", path);
    const int connected = ::connect(probe.fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address));
    if (connected != 0 && errno == ECONNREFUSED) {  // left behind by a server that was killed
        if (::unlink(path.c_str()) != 0 && errno != ENOENT) return failed("unlink", path);
        return {};
    }
    if (connected == 0 || errno == EAGAIN || errno == EPROTOTYPE) {
        return Error{fmt::format(
            "Failed opening Unix socket: another server listens at {}. Stop it, or set 'unixsocket' to another path.",
            path)};
    }
    return failed("connect", path);
}

}  // namespace

// ---- UnixSocketName ----

UnixSocketName::UnixSocketName(std::string path) : path_(std::move(path)) {
    struct stat mine {};
    if (::lstat(path_.c_str(), &mine) != 0) path_.clear();
    device_ = mine.st_dev;
    inode_ = mine.st_ino;
}

UnixSocketName::UnixSocketName(UnixSocketName&& other) noexcept { *this = std::move(other); }

UnixSocketName& UnixSocketName::operator=(UnixSocketName&& other) noexcept {
    std::swap(path_, other.path_);
    std::swap(device_, other.device_);
    std::swap(inode_, other.inode_);
    return *this;
}

UnixSocketName::~UnixSocketName() {
    struct stat there {};
    if (path_.empty() || ::lstat(path_.c_str(), &there) != 0) return;
    if (there.st_dev == device_ && there.st_ino == inode_) ::unlink(path_.c_str());
}

// ---- Opening ----

Result<UnixSocket> open_unix_socket(const Network& network) {
    const std::string& path = network.unix_socket;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.size() >= sizeof(address.sun_path)) {
        return Error{fmt::format("Failed opening Unix socket: the path {} is longer than {} bytes", path,
                                 sizeof(address.sun_path) - 1)};
    }
    std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
    KEEL_TRY(clear_place(path, address));
    Socket socket;
    if (socket.fd < 0) return failed("socket", path);
    if (::bind(socket.fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0)
        return failed("bind", path);
    UnixSocketName name{path};
    if (network.unix_socket_mode != 0) ::chmod(path.c_str(), network.unix_socket_mode);
    if (!network.unix_socket_group.empty()) {
        const group* owner = getgrnam(network.unix_socket_group.c_str());
        if (owner == nullptr) return Error{fmt::format("unixsocketgroup: no group '{}'", network.unix_socket_group)};
        if (::chown(path.c_str(), static_cast<uid_t>(-1), owner->gr_gid) != 0) return failed("chown", path);
    }
    if (::listen(socket.fd, network.tcp_backlog) != 0) return failed("listen", path);
    return UnixSocket{std::exchange(socket.fd, -1), std::move(name)};
}

}  // namespace keel
