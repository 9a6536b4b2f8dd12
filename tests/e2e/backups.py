# SPDX-License-Identifier: BSD-3-Clause
"""Runs keel-backup for the tests. conftest.py provides the `archive` and `new_archive` fixtures.

    writer = archive.run(server)
    moment = backups.record(server)
    archive.wait_for(moment)
    archive.check(moment)

The program is KEEL_BACKUP, or tools/keel-backup in the server's build directory. Times are Unix milliseconds.
"""
import collections
import datetime
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import time

import pytest

import keel

sys.path.append(os.path.join(keel.ROOT, "tests", "replay"))
import dataset  # noqa: E402

PROGRAM = os.path.abspath(os.environ.get("KEEL_BACKUP") or os.path.join(os.path.dirname(keel.BINARY), "tools", "keel-backup"))
SERVER_CONFIG = {"repl-diskless-sync-delay": 0, "repl-backlog-size": "64mb", "hz": 100, "loglevel": "notice"}
TIME_PATTERN = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z"

Moment = collections.namedtuple("Moment", "time offset data")
Event = collections.namedtuple("Event", "time timeline db kind restore command")


def now():
    return time.time_ns() // 10**6


def time_text(ms):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ms // 1000)) + ".%03dZ" % (ms % 1000)


def times_in(text):
    return [round(datetime.datetime.fromisoformat(found).timestamp() * 1000) for found in re.findall(TIME_PATTERN, text)]


def nearest_times(error):
    assert "cannot restore " in error and "; nearest restorable times: " in error, error
    return times_in(error.rpartition("; nearest restorable times: ")[2])


def address(server):
    return "127.0.0.1:%d" % server.port


def record(server):
    """The current state of a server to which no client is writing."""
    at = now()
    time.sleep(0.003)  # the next write gets a later time, and TTLs of one millisecond end
    with server.client(resp=3) as client:
        return Moment(at, int(keel.info_of(client, "replication")["master_repl_offset"]), dataset.read(client))


def write(server, *commands):
    """Executes the commands, or else increments a counter. Returns the moment after that."""
    with server.client() as client:
        replies = client.pipeline(commands or [["INCR", "counter"]])
    assert not any(isinstance(reply, keel.Error) for reply in replies), replies
    return record(server)


def history(archive, *arguments):
    """The Events that `keel-backup history` prints. `restore` is a list of options."""
    lines = [line for line in archive.command("history", *arguments).stdout.splitlines() if re.match(TIME_PATTERN, line)]
    return [Event(*fields[:4], fields[4].split(), fields[5]) for fields in (re.split("  +", line, maxsplit=5) for line in lines)]


def load(directory):
    """The data set of a server that starts in a restored directory."""
    server = keel.Server({"dir": directory, "appendonly": "yes", "appendfsync": "no", "aof-load-truncated": "no"})
    try:
        assert server.info("persistence")["aof_load_commands_failed"] == "0", server.log()
        return dataset.of(server)
    finally:
        server.kill(signal.SIGKILL)
        problems = server.stop()
        assert not problems, problems


def assert_same_data(expected, actual):
    differences = dataset.differences(expected, actual)
    assert not differences, "expected and restored: %.3000r" % differences


def _assert_no_report(output):
    assert not any(report in output for report in keel.REPORTS), output


class Writer:
    """A `keel-backup run` process."""

    def __init__(self, command, environment, log_file, before_exec):
        def in_child():
            if before_exec:
                before_exec()
            keel._die_with_parent()

        self._log_file = log_file
        self.expect_exit = False
        with open(log_file, "wb") as log:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            preexec_fn=in_child)

    def log(self):
        return self._log_file.read_text(errors="replace")

    def alive(self):
        return self.process.poll() is None

    def wait_log(self, pattern, count=1):
        def found():
            return len(re.findall(pattern, self.log())) >= count
        keel.wait_for(lambda: found() or not self.alive(), 60, what="log line %r" % pattern)
        assert found(), self.log()

    def wait_for_bases(self, count=1):
        self.wait_log(r"Snapshot \S+ is complete", count)

    def wait_exit(self):
        self.expect_exit = True
        return self.process.wait(keel.hang_timeout(60))

    def stop(self):
        """Ends it with SIGTERM. If it was connected, the archive then has all writes so far."""
        self.process.terminate()
        assert self.wait_exit() == 0, self.log()

    def kill(self):
        assert self.alive(), self.log()
        self.process.kill()
        self.wait_exit()


class Archive:
    """A directory, unless use_s3() is called. `options`, `environment` and `before_exec` apply to every command."""

    def __init__(self, work_directory):
        if keel.IS_PEER or not os.path.exists(PROGRAM):
            pytest.skip("keel-backup is not built")
        self._work_directory = work_directory
        self._paths = 0
        self._writers = []
        self.location = work_directory / "archive"
        self.key_file = work_directory / "keys"
        self.options = []
        self.before_exec = None
        # The user's own AWS settings and proxies must not apply.
        self.environment = {name: value for name, value in os.environ.items() if not re.search("^AWS_|_PROXY$", name.upper())}
        self.environment.update(HOME=str(work_directory), TMPDIR=str(work_directory),
                                PATH=os.path.dirname(keel.BINARY) + os.pathsep + os.environ["PATH"])

    def use_s3(self, service, prefix="archive"):
        self.location = "s3://%s/%s" % (service.bucket, prefix)
        self.options += ["--endpoint", service.endpoint]
        self.environment.update(AWS_ACCESS_KEY_ID=service.access_key, AWS_SECRET_ACCESS_KEY=service.secret_key)

    def encrypt(self):
        self.key_file.write_text(secrets.token_hex(32) + "\n")
        self.options += ["--key-file", self.key_file]

    def new_path(self):
        self._paths += 1
        return self._work_directory / str(self._paths)

    def objects(self, pattern="*/*"):
        """The names of the objects of a directory archive."""
        return sorted(str(path.relative_to(self.location)) for path in self.location.glob(pattern))

    def _command_line(self, action, arguments):
        return [str(word) for word in (PROGRAM, action, self.location, *self.options, *arguments)]

    def command(self, action, *arguments, status=0):
        """Returns the CompletedProcess. With status=None, it may succeed or fail."""
        done = subprocess.run(self._command_line(action, arguments), env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, errors="replace", timeout=keel.hang_timeout(120), preexec_fn=self.before_exec)
        _assert_no_report(done.stderr)
        assert done.returncode in ((0, 1) if status is None else (status,)), done
        return done

    def run(self, *arguments, wait=True, interval="20ms"):
        """Starts a Writer, and waits until the current time is restorable. A Server as an argument stands for --server ADDRESS."""
        words = [] if "--interval" in arguments or not interval else ["--interval", interval]
        for argument in arguments:
            words += ["--server", address(argument)] if isinstance(argument, keel.Server) else [argument]
        self._writers.append(Writer(self._command_line("run", words), self.environment, self.new_path(), self.before_exec))
        if wait:
            self._writers[-1].wait_log("Archiving ")
            self.wait_for()
        return self._writers[-1]

    def status(self):
        return dict(line.split(": ", 1) for line in self.command("status", status=None).stdout.splitlines())

    def wait_for(self, moment=None):
        """Waits until the archive has reached the moment, or the current time."""
        wanted = time_text(moment.time if moment else now())
        keel.wait_for(lambda: self.status().get("newest", "") >= wanted, 60, 0.05, "the archive to reach " + wanted)

    def try_restore(self, *target):
        """Returns (data set, None) or (None, error)."""
        directory = self.new_path()
        done = self.command("restore", "--dir", directory, *target, status=None)
        if done.returncode != 0:
            assert not list(directory.glob("*")), "a failed restore left files behind"
            return None, done.stderr
        data = load(directory)
        shutil.rmtree(directory)
        return data, None

    def check(self, moment, *target):
        """The target, by default the moment's time, restores the moment's data."""
        data, error = self.try_restore(*(target or ("--at", time_text(moment.time))))
        assert error is None, error
        assert_same_data(moment.data, data)

    def refusal(self, *target):
        """The error of a restore that must fail."""
        error = self.try_restore(*target)[1]
        assert error, "restore %r succeeded" % (target,)
        return error

    def close(self):
        died = [writer for writer in self._writers if not writer.alive() and not writer.expect_exit]
        for writer in self._writers:
            writer.process.kill()
            writer.wait_exit()
            print(writer.log()[-5000:])  # pytest shows it if the test has failed
        assert not died, "keel-backup run exited with %d" % died[0].process.returncode
        _assert_no_report("".join(writer.log() for writer in self._writers))
