# SPDX-License-Identifier: BSD-3-Clause
"""Surroundings that a server meets in use, as test equipment: keel.Server(..., surroundings=[...]).

    disk = SmallDisk(megabytes=8)
    server = start({"appendonly": "yes"}, surroundings=[disk, Journal(), no_io_uring()])

    Journal()               stdout and stderr are one socket, as systemd and Node's child_process give them
    SmallDisk(megabytes)    the server's folder is a file system of its own: for full disks
    FreezableDisk(name)     a subdirectory whose calls hang in the kernel while .process is stopped
    MemoryLimit(megabytes)  a cgroup; .peak() in bytes, .killed() counts what the kernel killed in it;
                            .used() in bytes, .lower_to(bytes) lowers the limit
    ReadOnlyRoot()          nothing can be written to but the server's folder
    Clock()                 .jump(seconds) moves the wall clock of the running server; the monotonic clock stays
    Hosts(text)             the server sees this /etc/hosts
    NoProc()                /proc is empty
    OwnNetwork()            no network but a loopback interface of its own; clients come through a unix socket
    Refused(call, errno)    a system call fails with this errno: no_ipv6() and no_io_uring() are of this kind
    SigchldIgnored()        started by a program that ignores SIGCHLD
    NoDescriptors()         started with the descriptors 0, 1 and 2 closed
    LogRotation(server)     no surrounding, but beside it: logrotate with Debian's rule for redis-server; .rotate()

Another user is an argument of keel.Server: nobody=True.

Invariants:
  1. Surroundings combine in any order. Between fork and exec they take effect by `rank`; nobody=True has rank 30.
  2. A surrounding that this machine cannot give skips the test and says why. It is never left out silently.
  3. All that is mounted or created goes with the server. Mounts go even with a killed test run: they are in a mount
     namespace of the tests' own.
"""
import contextlib
import ctypes
import errno
import fcntl
import glob
import os
import select
import shutil
import signal
import socket
import struct
import subprocess
import threading

import pytest

from keel import _die_with_parent, wait_for

_libc = ctypes.CDLL(None, use_errno=True)

CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWNET = 0x00020000, 0x10000000, 0x40000000  # unshare(2)
CLONE_NEWUTS = 0x04000000
MS_RDONLY, MS_REMOUNT, MS_BIND, MS_REC, MS_PRIVATE, MS_SLAVE = 1, 32, 4096, 16384, 1 << 18, 1 << 19  # mount(2)
MNT_DETACH = 2  # umount2(2)
SIOCSIFFLAGS, IFF_UP = 0x8914, 1  # netdevice(7)


def _check(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _mount(source, target, kind, flags, data=None):
    _check(_libc.mount(*(x and os.fsencode(x) for x in (source, target, kind)), ctypes.c_ulong(flags),
                       data and data.encode()))


def _enter_namespace(kind):
    """Whoever is not root needs a user namespace first, in which it may do what root may."""
    user, group = os.getuid(), os.getgid()
    _check(_libc.unshare(kind | (CLONE_NEWUSER if user else 0)))
    if user:
        maps = (("setgroups", "deny"), ("uid_map", "%d %d 1" % (user, user)), ("gid_map", "%d %d 1" % (group, group)))
        for name, text in maps:
            with open("/proc/self/" + name, "w") as f:
                f.write(text)
    if kind == CLONE_NEWNS:
        _mount(None, "/", None, MS_REC | MS_PRIVATE)


def _skip_unless_allowed(what, step):
    """Tries the step in a process of its own; skips the test if the system refuses it."""
    pid = os.fork()
    if pid == 0:
        status = 255
        try:
            step()
            status = 0
        except OSError as e:
            status = e.errno
        finally:
            os._exit(status)
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if status in (errno.EPERM, errno.EACCES, errno.ENOSYS, errno.ENOSPC):  # ENOSPC: no more user namespaces
        pytest.skip("%s is not possible here: %s" % (what, os.strerror(status)))
    assert status == 0, "%s failed: %s" % (what, os.strerror(status))


class Surrounding:
    """One surrounding of one server. The methods are called in this order; all but the first at each start."""

    rank = 0

    def prepare(self, server):
        """Once, when the server has its folder but no files. server.at_end(f, ...) registers what removes things."""

    def arrange(self, command, options):
        """Changes the command line and the arguments of subprocess.Popen in place."""

    def in_child(self):
        """Between fork and exec, in order of rank."""

    def started(self):
        """In the test, right after the start."""

    def gather(self):
        """Before the server's files are read: brings in what is still on its way."""


class Journal(Surrounding):
    """Standard output and standard error are one end of a socketpair. What arrives is kept in the file `stdout`."""

    def prepare(self, server):
        self.file = server.file("stdout")
        self.lock = threading.Lock()
        self.socket = None
        server.at_end(self._close)

    def arrange(self, command, options):
        self._close()
        self.socket, self.given = socket.socketpair()
        options.update(stdout=self.given, stderr=self.given)

    def started(self):
        self.given.close()
        self.thread = threading.Thread(target=self._read, daemon=True)
        self.thread.start()

    def _read(self):
        while self.gather():
            select.select([self.socket], [], [])

    def gather(self):
        """Takes what has arrived; False at the end of the stream."""
        with self.lock, open(self.file, "ab") as kept:
            while self.socket:
                try:
                    data = self.socket.recv(1 << 16, socket.MSG_DONTWAIT)
                except BlockingIOError:
                    return True
                if not data:
                    return False
                kept.write(data)
        return False

    def _close(self):
        if self.socket:
            self.gather()
            self.socket.shutdown(socket.SHUT_RDWR)  # ends the thread even if a child of the server still writes
            self.thread.join()
            self.socket.close()
            self.socket = None


_own_mounts = False


def _enter_own_mounts():
    """The tests see their own mounts, nobody else does, and the kernel removes them with the last process."""
    global _own_mounts
    if not _own_mounts:
        _check(_libc.unshare(CLONE_NEWNS))
        _mount(None, "/", None, MS_REC | MS_SLAVE)
        _own_mounts = True


class SmallDisk(Surrounding):
    """The server's folder is a tmpfs of so many megabytes. What the server prints is kept outside of it."""

    def __init__(self, megabytes):
        self.megabytes = megabytes

    def prepare(self, server):
        _skip_unless_allowed("a file system of the test's own", _enter_own_mounts)
        _enter_own_mounts()
        printed = {name: server.file(name) + ".printed" for name in ("stdout", "stderr")}
        printed = {name: os.open(path, os.O_CREAT | os.O_WRONLY, 0o666) for name, path in printed.items()}
        _mount("tmpfs", server.dir, "tmpfs", 0, "size=%dm,mode=700" % self.megabytes)
        server.at_end(self._unmount, server.dir)
        for name, fd in printed.items():
            open(server.file(name), "w").close()
            _mount("/proc/self/fd/%d" % fd, server.file(name), None, MS_BIND)
            os.close(fd)
            server.at_end(self._unmount, server.file(name))

    @staticmethod
    def _unmount(path):
        _check(_libc.umount2(os.fsencode(path), MNT_DETACH))


class FreezableDisk(Surrounding):
    """A subdirectory of the server's directory is a FUSE mount. While `process` is stopped, calls hang in the kernel."""

    def __init__(self, name):
        self.name = name

    def prepare(self, server):
        if not shutil.which("bindfs"):
            pytest.skip("bindfs is not installed")
        if not os.access("/dev/fuse", os.W_OK):
            pytest.skip("a FUSE file system is not possible here: no access to /dev/fuse")
        _skip_unless_allowed("a file system of the test's own", _enter_own_mounts)
        _enter_own_mounts()
        path, backing = server.file(self.name), server.file(self.name + ".backing")
        os.mkdir(path)
        os.mkdir(backing)
        self.process = subprocess.Popen(["bindfs", "-f", backing, path], preexec_fn=_die_with_parent)
        wait_for(lambda: os.path.ismount(path) or self.process.poll() is not None)
        if self.process.poll() is not None:
            pytest.skip("a FUSE file system is not possible here: bindfs has failed")
        server.at_end(self._unmount, path)

    def _unmount(self, path):
        self.process.kill()
        self.process.wait()
        _check(_libc.umount2(os.fsencode(path), MNT_DETACH))


class ReadOnlyRoot(Surrounding):
    """Every file system is read-only but /dev, /proc, /sys and the server's folder, as under ProtectSystem=strict."""

    rank = 20

    def prepare(self, server):
        self.folder = server.dir
        _skip_unless_allowed("a mount namespace for the server", self.in_child)

    def in_child(self):
        _enter_namespace(CLONE_NEWNS)
        _mount(self.folder, self.folder, None, MS_BIND | MS_REC)
        with open("/proc/self/mountinfo") as f:
            mounts = [line.split(" ")[4].encode().decode("unicode_escape") for line in f]
        for path in mounts:
            if path.split("/")[1] in ("dev", "proc", "sys") or (path + "/").startswith(self.folder + "/"):
                continue
            kept = os.statvfs(path).f_flag & (os.ST_NOSUID | os.ST_NODEV | os.ST_NOEXEC)
            _mount(None, path, None, MS_REMOUNT | MS_BIND | MS_RDONLY | kept)
        os.chdir(self.folder)  # the old working directory is below the new mount


class Hosts(Surrounding):
    """Names of machines, as lines of /etc/hosts: "::1 localhost". No name server is asked."""

    rank = 15  # before ReadOnlyRoot

    def __init__(self, *lines):
        self.lines = lines

    def prepare(self, server):
        self.file = server.file("hosts")
        with open(self.file, "w") as f:
            f.write("\n".join(self.lines) + "\n")
        os.chmod(self.file, 0o644)
        self.nsswitch = server.file("nsswitch.conf")
        with open(self.nsswitch, "w") as f:
            f.write("hosts: files\n")
        os.chmod(self.nsswitch, 0o644)
        _skip_unless_allowed("an /etc/hosts of the server's own", self.in_child)

    def in_child(self):
        _enter_namespace(CLONE_NEWNS)
        _mount(self.file, "/etc/hosts", None, MS_BIND)
        _mount(self.nsswitch, "/etc/nsswitch.conf", None, MS_BIND)


class NoProc(Surrounding):
    """An empty /proc, as in a chroot."""

    rank = 15  # before ReadOnlyRoot

    def prepare(self, server):
        _skip_unless_allowed("hiding /proc", self.in_child)

    def in_child(self):
        _enter_namespace(CLONE_NEWNS)
        _mount("none", "/proc", "tmpfs", 0)


class OwnNetwork(Surrounding):
    """A network namespace with nothing but a loopback interface: the server may listen on all addresses, and nobody outside
    can reach it. The test comes in through a unix socket."""

    rank = 15

    def prepare(self, server):
        self.server = server
        _skip_unless_allowed("a network namespace", self.in_child)

    def arrange(self, command, options):
        self.server.port, self.server.path = 0, self.server.file("socket")  # where Server.client() connects
        command += ["--unixsocket", self.server.path]

    def in_child(self):
        _enter_namespace(CLONE_NEWNET)
        _enable_loopback()


def _enable_loopback():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", IFF_UP))


@contextlib.contextmanager
def private_network():
    """Moves the calling thread into a new network namespace, for tests that connect to a server with `bind *` over TCP."""
    _skip_unless_allowed("a network namespace", lambda: _check(_libc.unshare(CLONE_NEWNET)))
    with open("/proc/thread-self/ns/net") as original:
        _check(_libc.unshare(CLONE_NEWNET))
        try:
            _enable_loopback()
            yield
        finally:
            _check(_libc.setns(original.fileno(), CLONE_NEWNET))


class MemoryLimit(Surrounding):
    """A cgroup with a limit on memory, swap included. It lies below the one that the tests run in, whose limits go on
    to hold; only where version 2 forbids that (a group has either processes or groups with limits), beside it."""

    rank = 10
    V1 = {"limit": "memory.limit_in_bytes", "peak": "memory.max_usage_in_bytes", "events": "memory.oom_control",
          "used": "memory.usage_in_bytes"}
    V2 = {"limit": "memory.max", "peak": "memory.peak", "events": "memory.events", "used": "memory.current"}

    def __init__(self, megabytes):
        self.megabytes = megabytes

    def prepare(self, server):
        parent, self.names = self._parent()
        self.group = os.path.join(parent, "keel-test-%d-%d" % (os.getpid(), server.port))
        self._remove_left_over(parent)
        try:
            os.mkdir(self.group)
        except OSError as e:
            pytest.skip("a cgroup cannot be made here: %s" % e)
        server.at_end(self._remove)
        self.lower_to(self.megabytes << 20)

    def lower_to(self, limit_bytes):
        self._write(self.names["limit"], limit_bytes)
        if self.names is self.V2:
            self._write("memory.swap.max", 0)
        elif os.path.exists(os.path.join(self.group, "memory.memsw.limit_in_bytes")):
            self._write("memory.memsw.limit_in_bytes", limit_bytes)

    @classmethod
    def _parent(cls, process="/proc/self"):
        """Where a group can be made, and the names of its files."""
        with open(process + "/cgroup") as f:
            own = {controllers: path for _, controllers, path in (line.rstrip("\n").split(":", 2) for line in f)}
        with open(process + "/mountinfo") as f:
            mounts = [line.split(" - ")[0].split(" ")[3:5] + line.split(" - ")[1].split() for line in f]
        for root, point, kind, _, options in mounts:
            v1 = kind == "cgroup" and "memory" in options.split(",")
            if not v1 and kind != "cgroup2":
                continue
            path = own.get("memory" if v1 else "", "/")
            group = os.path.normpath(point + "/" + (os.path.relpath(path, root) if path.startswith(root) else path))
            if v1:
                return group, cls.V1
            for parent in (group, os.path.dirname(group)):
                try:
                    with open(parent + "/cgroup.subtree_control") as f:
                        if "memory" in f.read().split():
                            return parent, cls.V2
                except OSError:
                    pass
        return pytest.skip("no cgroup here limits memory")

    @staticmethod
    def _remove_left_over(parent):
        for group in glob.glob(parent + "/keel-test-*"):
            if not os.path.exists("/proc/" + group.split("-")[-2]):
                with contextlib.suppress(FileNotFoundError):  # a parallel test removed it first
                    os.rmdir(group)

    def in_child(self):
        self._write("cgroup.procs", 0)  # 0: the process that writes

    def _write(self, name, value):
        with open(os.path.join(self.group, name), "w") as f:
            f.write(str(value))

    def _read(self, name):
        with open(os.path.join(self.group, name)) as f:
            return f.read()

    def used(self):
        """The memory that is charged to the cgroup, in bytes, including the page cache."""
        return int(self._read(self.names["used"]))

    def peak(self):
        """The most memory that was in use at once, in bytes; files in the page cache and on a tmpfs count."""
        try:
            return int(self._read(self.names["peak"]))
        except FileNotFoundError:
            return pytest.skip("this kernel does not keep the peak of a cgroup (Linux 5.19 and later do)")

    def killed(self):
        """How many processes the kernel has killed for want of memory."""
        return int(dict(line.split() for line in self._read(self.names["events"]).splitlines())["oom_kill"])

    def _remove(self):
        for pid in self._read("cgroup.procs").split():  # a child that the server left behind
            os.kill(int(pid), signal.SIGKILL)
        wait_for(lambda: not self._read("cgroup.procs"), what="the end of the processes in the cgroup")
        os.rmdir(self.group)


def build_library(source, library):
    """Compiles a C file of this directory, and returns the path of the library."""
    compiler = next(filter(None, map(shutil.which, (os.environ.get("CC", "cc"), "gcc", "gcc-12", "clang"))), None)
    if not compiler:
        pytest.skip("no C compiler for the clock")
    source = os.path.join(os.path.dirname(os.path.abspath(__file__)), source)
    subprocess.run([compiler, "-O1", "-shared", "-fPIC", "-o", library, source], check=True, timeout=60)
    return library


def preload_environment(library):
    # A sanitizer wants to be the first library, for the sake of malloc. These libraries leave malloc alone.
    asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": asan.lstrip(":")}


class Clock(Surrounding):
    """The server's wall clock jumps, as when an administrator or a time service sets it. CLOCK_MONOTONIC stays.

    The times of files are the machine's own: they do not jump."""

    def prepare(self, server):
        self.file = server.file("clock")
        library = build_library("wall_clock.c", server.file("clock.so"))
        self.environment = dict(preload_environment(library), KEEL_TEST_CLOCK=self.file)
        self.ahead = 0
        with open(self.file, "wb") as f:
            f.write(bytes(8))

    def arrange(self, command, options):
        options["env"] = dict(options["env"], **self.environment)

    def jump(self, seconds):
        """Forwards, or backwards if negative."""
        self.ahead += seconds
        with open(self.file, "r+b", buffering=0) as f:
            f.write(struct.pack("=q", self.ahead))


class Refused(Surrounding):
    """A system call fails with this errno, if its first argument is as given; through a seccomp filter."""

    rank = 60

    def __init__(self, call, error, first=None):
        self.call, self.error, self.first = call, error, first

    def prepare(self, server):
        self.seccomp = pytest.importorskip("seccomp", reason="python3-seccomp is not installed for this Python")
        _skip_unless_allowed("a seccomp filter", self.in_child)

    def in_child(self):
        system_calls = self.seccomp.SyscallFilter(self.seccomp.ALLOW)
        arguments = [] if self.first is None else [self.seccomp.Arg(0, self.seccomp.EQ, self.first)]
        system_calls.add_rule(self.seccomp.ERRNO(self.error), self.call, *arguments)
        system_calls.load()


def no_ipv6():
    """A kernel without IPv6."""
    return Refused("socket", errno.EAFNOSUPPORT, first=socket.AF_INET6)


def no_io_uring(error=errno.EPERM):
    """EPERM: as containers and sysctl kernel.io_uring_disabled refuse it; ENOSYS: as an old kernel."""
    return Refused("io_uring_setup", error)


class SigchldIgnored(Surrounding):
    rank = 50

    def in_child(self):
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)


class NoDescriptors(Surrounding):
    rank = 70

    def in_child(self):
        for fd in (0, 1, 2):
            os.close(fd)


class LogRotation:
    """Rotates one log file of the server: real logrotate, forced, with the rule that Debian installs for redis-server
    and the global `create` of Debian's /etc/logrotate.conf. No signal is sent. `more` adds lines to the rule."""

    RULE = "create\n%s {\n weekly\n missingok\n rotate 12\n compress\n notifempty\n %s\n}\n"

    def __init__(self, server, name, more=""):
        self.program = shutil.which("logrotate", path=os.environ.get("PATH", "") + ":/usr/sbin")
        if not self.program:
            pytest.skip("logrotate is not installed")
        self.rule, self.state = server.file("logrotate.conf"), server.file("logrotate.state")
        with open(self.rule, "w") as f:
            f.write(self.RULE % (server.file(name), more))
        os.chmod(self.rule, 0o644)

    def rotate(self):
        done = subprocess.run([self.program, "--force", "--state", self.state, self.rule], capture_output=True, text=True,
                              timeout=60)
        assert done.returncode == 0 and "error" not in done.stderr, done.stderr
