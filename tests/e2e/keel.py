# SPDX-License-Identifier: BSD-3-Clause
"""Starts, watches and stops the server that the suite tests.

With KEEL_TEST_TLS set, servers listen for TLS only, and Server.client() speaks it. With KEEL_TEST_THREADS=N, N I/O threads
take every single request. KEEL_TEST_SNAPSHOT_METHOD sets `snapshot-method` for servers whose test does not set it.
With KEEL_TEST_TIER=disk or compress, every value is cold after every command. With KEEL_TEST_ENCRYPTION, all servers have
the same `encryption-key-file`. KEEL_TEST_BUDGET=0 interrupts every pipeline after each command, as a loaded machine may.

The program comes from the environment: KEEL_SERVER, else the newest build/*/keel-server. It may be redis-server 7.0
as well: most facts here are facts about Redis, and running the suite against it shows that they are
(tests for keel alone are marked @keel_only).

Always true:
  1. Every server that a test starts is stopped by its process id at the end of that test or module, whatever happens.
  2. A server that died by itself, or left a sanitizer's or crash report, fails the test unless the test expected it.
  3. Every wait is bounded.
"""
import atexit
import contextlib
import ctypes
import fcntl
import functools
import glob
import hashlib
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import time

import pytest

import certificates
from ports import free_node_port, free_port  # tests import the second from here
from resp import Client, Error  # noqa: F401  (tests import both from here)

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))


def _server_program():
    given = os.environ.get("KEEL_SERVER")
    if given and os.path.exists(given):
        given = os.path.abspath(given)  # servers run in folders of their own
    if given:
        return given
    built = sorted(glob.glob(os.path.join(ROOT, "build", "*", "keel-server")), key=os.path.getmtime)
    return built[-1] if built else ""


BINARY = _server_program()


def _version_line(program=BINARY):
    if not program:
        return ""
    out = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=20)
    return out.stdout + out.stderr


_VERSION = _version_line()
IS_PEER = "Redis server" in _VERSION
PEER = os.environ.get("KEEL_PEER_SERVER") or shutil.which("redis-server") or ""
# Debian 12 has Redis 7.0, and Debian 13 has 8.0. The newer one has field TTLs and RDB version 12, and DEBUG DIGEST
# hashes scores in their shortest form, where keel and 7.0 use 17 digits.
PEER_IS_7_0 = os.path.exists(PEER) and " v=7.0." in _version_line(PEER)


def _has_symbol(name):
    if not BINARY or "malloc=jemalloc" in _VERSION:  # which no sanitized build has
        return False
    with open(BINARY, "rb") as f:
        return name in f.read()


THREAD_SANITIZED = _has_symbol(b"__tsan_init")
SANITIZED = THREAD_SANITIZED or _has_symbol(b"__asan_init")
PATIENCE = 4 if SANITIZED else 1  # what times are multiplied with where a slower build may take longer
# `tools/bench timing` sets this on an idle machine. Only then does a slow result fail a test.
TIMING = "KEEL_TEST_TIMING" in os.environ
SEED = int(os.environ.get("KEEL_SEED", 1))

# A test that closes one side of a connection, or lets a program connect that was not told of certificates.
plain_only = pytest.mark.skipif("KEEL_TEST_TLS" in os.environ, reason="a fact about plain connections")
# A test of the order in which different clients' requests run.
one_thread_only = pytest.mark.skipif("KEEL_TEST_THREADS" in os.environ, reason="I/O threads change this order")
keel_only = pytest.mark.skipif(IS_PEER, reason="a fact about keel alone")
SNAPSHOT_METHOD = os.environ.get("KEEL_TEST_SNAPSHOT_METHOD")
fork_only = pytest.mark.skipif(SNAPSHOT_METHOD == "forkless", reason="a fact about the child process")
# A test of crashes or failing disks. It runs once for each `snapshot-method`.
both_snapshot_methods = pytest.mark.usefixtures("snapshot_method")
TIER = os.environ.get("KEEL_TEST_TIER")
ENCRYPTION = "KEEL_TEST_ENCRYPTION" in os.environ
# A test that reads or edits the contents of data files, or passes them to another program.
unencrypted_only = pytest.mark.skipif(ENCRYPTION, reason="a fact about unencrypted files")
needs_redis_7_0 = pytest.mark.skipif(not PEER_IS_7_0, reason="needs Redis 7.0, which has no hash field TTLs")

_tls = {}


def tls_by_default():
    """The authority that all servers' certificates come from; None unless KEEL_TEST_TLS asks for TLS."""
    if not os.environ.get("KEEL_TEST_TLS"):
        return None
    if not _tls:
        _tls["authority"] = certificates.Authority()
        _tls["authority"].issue("server")
        _tls["authority"].show_to_all()  # some servers run as nobody
        atexit.register(_tls["authority"].remove)
    return _tls["authority"]


@functools.cache
def shared_key_file():
    fd, path = tempfile.mkstemp(prefix="keel-e2e-", suffix=".key")
    atexit.register(os.remove, path)
    with open(fd, "w") as f:
        f.write(os.urandom(32).hex())
    if os.getuid() == 0:
        os.chown(path, NOBODY, NOBODY)  # some servers run as nobody
    return path


def tls_client(authority, certificate=None):
    """An ssl.SSLContext that trusts the authority, and shows NAME.crt if one is named."""
    context = ssl.create_default_context(cafile=authority.path("ca.crt"))
    if certificate:
        context.load_cert_chain(authority.path(certificate + ".crt"), authority.path(certificate + ".key"))
    return context


REPORTS = ("ERROR: AddressSanitizer", "runtime error:", "ERROR: LeakSanitizer", "WARNING: ThreadSanitizer",
           "BUG REPORT START", "keel: check failed at")


def hang_timeout(seconds):
    """How long to wait for an event that takes at most `seconds` on an idle machine. A loaded one gets at least 20 s."""
    return (seconds if TIMING else max(seconds, 20)) * PATIENCE


def wait_for(condition, seconds=5.0, pause=0.01, what="condition"):
    """The first true value of condition(); an AssertionError when none comes in time."""
    end = time.monotonic() + hang_timeout(seconds)
    while True:
        is_last_try = time.monotonic() > end
        value = condition()
        if value:
            return value
        if is_last_try:
            raise AssertionError("waited %.1f s in vain for: %s" % (hang_timeout(seconds), what))
        time.sleep(pause)


def _die_with_parent():
    """In the child: SIGKILL when the test process ends, so that nothing outlives even a killed test run."""
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)  # PR_SET_PDEATHSIG


def as_nobody():
    """In the child: a user for whom limits hold. Root has none."""
    if os.getuid() == 0:
        os.setgroups([])
        os.setgid(NOBODY)
        os.setuid(NOBODY)


NOBODY = 65534
BECOME_NOBODY = 30  # surroundings of a lower rank take effect as root, before the change of the user


class Server:
    """One server process with a folder of its own.

    config is a dict of directives (a list as value repeats the directive) or None for no file at all; args follow it on
    the command line. With `ready=False` nothing is waited for: for servers that are expected to refuse; with
    `ready="loading"` only until it answers, be it with LOADING. `binary` names another program than the one under test.
    `nobody`: not as root. `surroundings`: what else is special about where it runs, see surroundings.py.
    """

    BASE = {
        "bind": "127.0.0.1",
        "save": '""',
        "always-show-logo": "yes",
        "enable-debug-command": "yes",
        "loglevel": "verbose",
        "daemonize": "no",
    }

    def __init__(self, config=None, args=(), ready=True, text=None, environment=None, file_limit=None, base=True,
                 binary=None, nobody=False, surroundings=()):
        self.binary = binary or BINARY
        self.port = free_node_port() if (config or {}).get("cluster-enabled") == "yes" else free_port()
        self.process = None
        self.nobody = nobody and os.getuid() == 0
        self.surroundings = sorted(surroundings, key=lambda s: s.rank)
        self._at_end = contextlib.ExitStack()
        self.dir = tempfile.mkdtemp(prefix="keel-e2e-")
        self.at_end(shutil.rmtree, self.dir, ignore_errors=True)
        try:
            self._prepare(config, args, text, environment, file_limit, base, ready)
            self.start(ready)
        except BaseException:  # pytest.skip, too
            self._end_at_once()
            raise

    def _prepare(self, config, args, text, environment, file_limit, base, ready):
        for surrounding in self.surroundings:
            surrounding.prepare(self)
        if self.nobody:
            os.chown(self.dir, NOBODY, NOBODY)
        self.expect_report = False
        self.expect_exit = not ready
        directives = dict(self.BASE, port=self.port, dir=self.dir) if base else {}
        if IS_PEER and base:  # Redis 7.0 sometimes gets SIGSEGV in the memory test that ends its crash report
            directives["crash-memcheck-enabled"] = "no"
        if os.environ.get("KEEL_TEST_THREADS") and base and self.binary == BINARY:
            directives.update({"io-threads": os.environ["KEEL_TEST_THREADS"], "io-threads-always-active": "yes"})
        if "KEEL_TEST_BUDGET" in os.environ and base and self.binary == BINARY:
            directives["iteration-budget"] = os.environ["KEEL_TEST_BUDGET"]
        if SNAPSHOT_METHOD and base and self.binary == BINARY:
            directives["snapshot-method"] = SNAPSHOT_METHOD
        if TIER and base and self.binary == BINARY:
            directives.update({"tier-mode": TIER, "tier-always": "yes", "tier-max-size": "1gb", "tier-dir": self.file("tier")})
        if ENCRYPTION and base and self.binary == BINARY:
            directives["encryption-key-file"] = shared_key_file()
        directives.update(config or {})
        self.tls = None
        if tls_by_default() and directives.get("port") and "tls-port" not in directives:
            directives.update(certificates.directives(tls_by_default(), directives["port"], tls_auth_clients="no",
                                                      tls_replication="yes"))
            self.tls = tls_client(tls_by_default())
        self.config_file = os.path.join(self.dir, "test.conf")
        with open(self.config_file, "w") as f:
            f.write(text if text is not None else "".join(self._lines(directives)))
        self.port = int(directives.get("port") or directives.get("tls-port") or 0) if text is None else self.port
        self.path = str(directives.get("unixsocket", "")).strip('"')
        self.args = [str(a) for a in args]
        self.environment = dict(os.environ, **(environment or {}))
        self.file_limit = file_limit

    def at_end(self, step, *args, **kwargs):
        """To be done after the server has ended, the last first, whatever happens."""
        self._at_end.callback(step, *args, **kwargs)

    def _end_at_once(self):
        if self.process and self.alive():
            os.kill(self.pid, signal.SIGKILL)
            self.process.wait(10)
        self._at_end.close()

    @staticmethod
    def _lines(directives):
        for name, value in directives.items():
            for one in value if isinstance(value, list) else [value]:
                yield "%s %s\n" % (name, one)

    def start(self, ready=True):
        assert not self.process or not self.alive(), "the server still runs: a second one would not get its port"
        command = [self.binary, self.config_file] + self.args
        if self.file_limit:
            command = ["/bin/sh", "-c", "ulimit -n %d; exec \"$@\"" % self.file_limit, "sh"] + command
        self.out_from = self.size("stdout")

        def become():
            for surrounding in self.surroundings:
                if surrounding.rank < BECOME_NOBODY:
                    surrounding.in_child()
            if self.nobody:
                as_nobody()
            _die_with_parent()
            for surrounding in self.surroundings:
                if surrounding.rank >= BECOME_NOBODY:
                    surrounding.in_child()
        with open(self.file("stdout"), "ab") as out, open(self.file("stderr"), "ab") as err:
            options = dict(cwd=self.dir, stdin=subprocess.DEVNULL, stdout=out, stderr=err, env=self.environment,
                           preexec_fn=become)
            for surrounding in self.surroundings:
                surrounding.arrange(command, options)
            self.process = subprocess.Popen(command, **options)
        for surrounding in self.surroundings:
            surrounding.started()
        if ready:
            try:
                wait_for(lambda: self._answers(ready == "loading"), 10, what="an answer to PING")
            except AssertionError:
                self.kill(signal.SIGKILL)
                raise AssertionError("the server did not come up; it said:\n" + self.log() + self.stderr()) from None
        return self

    def _answers(self, loading=False):
        if self.process.poll() is not None:
            raise AssertionError("the server ended with %d; it said:\n%s%s"
                                 % (self.process.returncode, self.log(), self.stderr()))
        try:
            with self.client(timeout=1) as c:
                reply = c("PING")
                if isinstance(reply, Error) and reply.code == "LOADING":
                    return loading
                return reply == "PONG" or isinstance(reply, Error) and reply.code in ("NOAUTH", "DENIED")
        except (OSError, TimeoutError, EOFError):
            return False
        except Exception:  # closed while starting
            return False

    # --- files ---
    def file(self, name):
        return os.path.join(self.dir, name)

    def files(self):
        return sorted(os.listdir(self.dir))

    def size(self, name):
        return os.path.getsize(self.file(name)) if os.path.exists(self.file(name)) else 0

    def text(self, name):
        for surrounding in self.surroundings:
            surrounding.gather()
        if not os.path.exists(self.file(name)):
            return ""
        with open(self.file(name), errors="surrogateescape") as f:
            return f.read()

    def log(self):
        return self.text("stdout")

    def stderr(self):
        return self.text("stderr")

    def config_text(self):
        return self.text("test.conf")

    def wait_log(self, pattern, seconds=5):
        return wait_for(lambda: re.search(pattern, self.log()), seconds, what="log line %r" % pattern)

    # --- clients ---
    def client(self, timeout=30.0 * PATIENCE, resp=2):
        c = Client(path=self.path, timeout=timeout) if not self.port else Client(self.port, timeout=timeout, tls=self.tls)
        if resp == 3:
            c("HELLO", "3")
        return c

    def connect(self, timeout=60.0 * PATIENCE, receive_buffer=None):
        """A socket of its own, for tests that mind every byte."""
        s = socket.socket()
        if receive_buffer:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        s.settimeout(timeout)
        s.connect(("127.0.0.1", self.port))
        return self.tls.wrap_socket(s, server_hostname="localhost") if self.tls else s

    def info(self, section="everything"):
        """INFO as a dict of text."""
        with self.client() as c:
            return info_of(c, section)

    # --- the process ---
    @property
    def pid(self):
        return self.process.pid

    def thread_files(self, name):
        """The contents of /proc/PID/task/*/NAME, without the threads that end while the files are read."""
        contents = []
        for thread in os.listdir("/proc/%d/task" % self.pid):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open("/proc/%d/task/%s/%s" % (self.pid, thread, name)) as f:
                contents.append(f.read())
        return contents

    def thread_names(self):
        return [name.strip() for name in self.thread_files("comm")]

    def cpu_seconds(self):
        """What the server's loop has spent of a processor: unlike the time that went by, no load beside it changes it."""
        cpu = self.info("cpu")
        return float(cpu["used_cpu_user_main_thread"]) + float(cpu["used_cpu_sys_main_thread"])

    def wait_until_idle(self):
        """Waits, without connecting, until the main thread sleeps: it has then handled the requests and signals sent so far.
        A thread that is waiting for a CPU is runnable, so load on the machine does not end this wait early."""
        def sleeps():
            time.sleep(0.005)
            with open("/proc/%d/stat" % self.pid) as f:
                return f.read().rsplit(")", 1)[1].split()[0] == "S"
        wait_for(lambda: all(sleeps() for _ in range(5)), 30, what="an idle server")

    def wait_until_busy(self):
        """Waits until a script has run for longer than busy-reply-threshold."""
        with self.client() as c:
            wait_for(lambda: getattr(c("PING"), "code", "") == "BUSY", what="a busy script")

    def alive(self):
        return self.process.poll() is None

    def kill(self, sig=signal.SIGTERM):
        self.expect_exit = True
        if self.alive():
            os.kill(self.pid, sig)

    def wait_exit(self, seconds=10):
        """The exit status (negative: the signal that ended it)."""
        self.expect_exit = True
        try:
            return self.process.wait(hang_timeout(seconds))
        except subprocess.TimeoutExpired:
            raise AssertionError("the server still runs after %.0f s" % hang_timeout(seconds)) from None

    def restart(self, **directives):
        self.kill()
        self.wait_exit()
        self.expect_exit = False
        if directives:
            with open(self.config_file, "a") as f:
                f.writelines(self._lines({k.replace("_", "-"): v for k, v in directives.items()}))
        return self.start()

    def stop(self):
        """Ends it and returns what is wrong with how it lived, in words; empty when nothing is."""
        try:
            return self._stop()
        finally:
            self._end_at_once()

    def _stop(self):
        wrong = ""
        if self.alive():
            os.kill(self.pid, signal.SIGCONT)
            os.kill(self.pid, signal.SIGTERM)
            try:
                self.process.wait(30 * PATIENCE)
            except subprocess.TimeoutExpired:
                os.kill(self.pid, signal.SIGKILL)
                self.process.wait(10)
                wrong = "the server did not end within 30 s of SIGTERM\n" + self.log()[-2000:]
        elif not self.expect_exit:
            wrong = "the server died with %d:\n%s%s" % (self.process.returncode, self.log()[-6000:], self.stderr()[-4000:])
        text = self.log() + self.stderr()
        if not self.expect_report and any(r in text for r in REPORTS):
            wrong += "the server left a report:\n" + text[-10000:]
        return wrong


def child_pids(process):
    children = []
    for status in pathlib.Path("/proc").glob("[0-9]*/status"):
        with contextlib.suppress(OSError):
            if "\nPPid:\t%d\n" % process.pid in status.read_text(errors="replace"):
                children.append(int(status.parent.name))
    return children


@contextlib.contextmanager
def stopped(server):
    """The server is stopped by SIGSTOP. Requests pile up in its sockets, and it finds them all at once when it continues."""
    os.kill(server.pid, signal.SIGSTOP)
    os.waitid(os.P_PID, server.pid, os.WSTOPPED)  # a signal takes effect only when the process runs
    try:
        yield
    finally:
        os.kill(server.pid, signal.SIGCONT)


def info_of(client, section="everything"):
    return parse_info(client("INFO", section))


def parse_info(text):
    assert not isinstance(text, Error), text
    pairs = (line.split(":", 1) for line in text.decode().split("\r\n") if ":" in line)
    return dict(pairs)


def keep_pipelines_whole(client):
    """For a test that needs one event-loop iteration. A loaded machine can exhaust its time budget between any two commands."""
    if config_get(client, "iteration-budget") is not None:
        assert client("CONFIG", "SET", "iteration-budget", 60_000_000) == "OK"


def config_get(client, name):
    """One parameter's value as text; None when there is no such parameter."""
    pair = client("CONFIG", "GET", name)
    if isinstance(pair, dict):
        pair = [x for kv in pair.items() for x in kv]
    return pair[1].decode() if pair else None


def npm_package(*packages):
    """The directory below build/ where the packages of npm/package-lock.json are installed. Skips the test if npm fails."""
    names = " and ".join(packages)
    if not shutil.which("npm") or not shutil.which("node"):
        pytest.skip("npm or node is not installed: %s is not tried" % names)
    source = os.path.join(ROOT, "tests", "e2e", "npm")
    with open(os.path.join(source, "package-lock.json"), "rb") as f:
        folder = os.path.join(ROOT, "build", "npm", hashlib.sha256(f.read()).hexdigest()[:16])
    installed = os.path.join(folder, "installed")
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, "lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # test files that run in parallel share the directory
        if not os.path.exists(installed):
            shutil.copytree(source, folder, dirs_exist_ok=True)
            try:
                done = subprocess.run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"],
                                      cwd=folder, capture_output=True, text=True, timeout=300)
            except subprocess.TimeoutExpired:
                pytest.skip("npm could not install %s within 300 s" % names)
            if done.returncode != 0:
                pytest.skip("npm could not install %s here: %s" % (names, " ".join(done.stderr.split())[-200:]))
            open(installed, "w").close()
    assert all(os.path.isdir(os.path.join(folder, "node_modules", name)) for name in packages), "add %s to npm/package.json" % names
    return folder
