# SPDX-License-Identifier: BSD-3-Clause
"""The origins of test_admission_matrix.py: each way in which a read or a write reaches a command.

A request has its own keys and its own connection, so that all requests meet one state together. The words of its name
are the tags by which the table of expectations selects it:

    read, write             GET or INCR; for blocked requests, XREAD or one of three writes
    plain                   sent alone
    pipeline                in the middle of a pipeline of simple commands
    multi                   MULTI, the request and EXEC are sent in the state
    queued                  queued before the state begins; EXEC is sent in the state
    blocked                 blocked before the state begins
    stream                  sent by the primary
    command, script         the command itself, or a script that calls it
    legacy                  a script without a shebang
    may-write, no-writes    a script with a shebang, or a function, without or with the flag no-writes
    ro                      EVAL_RO or FCALL_RO
    hidden-key              the script does not declare its key
"""
import hashlib
import re
import select

from resp import Closed, Error, encode

TAG = "{b}"  # its slot belongs to the first of two shards
SEED = b"41"
RUNS = "runs"
BODY = "return redis.call(ARGV[1], KEYS[1] or ARGV[2])"
STORED = "#!lua\n" + BODY
LIBRARY = "#!lua name=matrix\nlocal function f(KEYS, ARGV) %s end\n" % BODY + "".join(
    "redis.register_function{function_name='%s', callback=f, flags={%s}}\n" % function
    for function in [("writer", ""), ("reader", "'no-writes'"), ("stale_reader", "'no-writes', 'allow-stale'")])


def shebang(flags):
    return "#!lua flags=%s\n%s" % (flags, BODY)


SCRIPTS = {
    "eval legacy": ["EVAL", BODY],
    "eval legacy hidden-key": ["EVAL", BODY],
    "eval legacy ro": ["EVAL_RO", BODY],
    "eval may-write": ["EVAL", STORED],
    "eval may-write hidden-key": ["EVAL", STORED],
    "eval may-write allow-oom": ["EVAL", shebang("allow-oom")],
    "eval may-write allow-stale": ["EVAL", shebang("allow-stale")],
    "eval no-writes": ["EVAL", shebang("no-writes")],
    "eval no-writes allow-stale": ["EVAL", shebang("no-writes,allow-stale")],
    "evalsha may-write": ["EVALSHA", hashlib.sha1(STORED.encode()).hexdigest()],
    "fcall may-write": ["FCALL", "writer"],
    "fcall no-writes": ["FCALL", "reader"],
    "fcall no-writes ro": ["FCALL_RO", "reader"],
    "fcall no-writes ro allow-stale": ["FCALL_RO", "stale_reader"],
}

# An error is named by its code, except for these.
ERROR_NAMES = {
    "not allowed from read-only scripts": "ERR read-only script",
    "on a stale replica": "ERR stale",
    "allowed in this context": "ERR subscribed",
    "non local key": "ERR non-local",
    "while the cluster is down": "ERR cluster down",
    "ACL failure in script": "NOPERM",
}
REDIRECTS = ("MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "REDIRECT")
ABORTED = "EXECABORT Transaction discarded because of: "


def name_of(error):
    name = next((name for text, name in ERROR_NAMES.items() if text in error), error.code)
    return repr(error) if name == "ERR" else name


def outcome_of(reply, wanted, is_inside=False):
    """RUNS, or the error. "inside" means that the script or the transaction had started."""
    if isinstance(reply, Error):
        return name_of(reply) + (" inside" if is_inside or re.search(r" script: .*on @", reply) else "")
    return RUNS if reply == wanted else "unexpected reply %r" % (reply,)


class Request:
    """GET or INCR of a counter, by a command or a script."""

    def __init__(self, name, script=None):
        self.name = name
        self.tags = set(name.split())
        self.key = TAG + name
        self.client = None
        command = "INCR" if "write" in self.tags else "GET"
        self.words = [command, self.key]
        if script:
            self.words = [*script, 0, command, self.key] if "hidden-key" in self.tags else [*script, 1, self.key, command]
        self.result = int(SEED) + 1 if "write" in self.tags else SEED
        self.seed = [["SET", self.key, SEED]]
        self.wake = []
        self.probe, self.unchanged = ["GET", self.key], SEED

    def prepare(self):
        """Before the state begins."""

    def send(self):
        """In the state."""
        self.client.send(*self.words)

    def read_outcome(self):
        return outcome_of(self.client.read(), self.result)

    def has_reply(self):
        client = self.client
        return client.at < len(client.buffer) or bool(select.select([client.socket], [], [], 0)[0])

    def outcome(self):
        try:
            return self.read_outcome()
        except Closed:
            return "closed"


class Pipelined(Request):
    def __init__(self, name):
        super().__init__(name)
        self.neighbor = [self.words[0], self.key + " neighbor"]
        self.seed += [["SET", self.neighbor[1], SEED]]

    def send(self):
        self.client.send_raw(encode(*self.neighbor) + encode(*self.words) + encode(*self.neighbor))

    def read_outcome(self):
        first, reply, last = (self.client.read() for _ in range(3))
        is_alike = isinstance(first, Error) == isinstance(reply, Error) == isinstance(last, Error)
        return outcome_of(reply, self.result) if is_alike else "unexpected replies %r, %r, %r" % (first, reply, last)


class Queued(Request):
    def prepare(self):
        assert self.client.pipeline([["MULTI"], self.words]) == ["OK", "QUEUED"], self.name

    def send(self):
        self.client.send("EXEC")

    def read_outcome(self):
        reply = self.client.read()
        if isinstance(reply, list) and len(reply) == 1:
            return outcome_of(reply[0], self.result, is_inside=True)
        if isinstance(reply, Error) and reply.startswith(ABORTED):
            return name_of(Error(reply.removeprefix(ABORTED)))
        return reply.code if isinstance(reply, Error) and reply.code in REDIRECTS else "unexpected reply %r" % (reply,)


class Multi(Queued):
    def prepare(self):
        pass

    def send(self):
        self.client.send_raw(encode("MULTI") + encode(*self.words) + encode("EXEC"))

    def has_reply(self):
        """The replies to MULTI and the request do not count: EXEC may still wait."""
        client = self.client
        try:
            while select.select([client.socket], [], [], 0)[0]:
                client.fill()
        except Closed:
            return True
        return client.buffer.count(b"\r\n", client.at) > 2

    def read_outcome(self):
        _, queued = self.client.read(), self.client.read()
        if queued == "QUEUED":
            return super().read_outcome()
        reply = self.client.read()
        is_aborted = isinstance(reply, Error) and reply.code == "EXECABORT"
        return outcome_of(queued, None) if is_aborted else "unexpected replies %r, %r" % (queued, reply)


class Blocked(Request):
    def __init__(self, name):
        super().__init__(name)
        key = self.key
        if "xread" in self.tags or "xreadgroup" in self.tags:
            self.words = ["XREAD", "BLOCK", 0, "STREAMS", key, "0-0"]
            if "xreadgroup" in self.tags:
                self.words = ["XREADGROUP", "GROUP", "group", "consumer", "BLOCK", 0, "STREAMS", key, ">"]
            self.seed, self.wake = [["XGROUP", "CREATE", key, "group", 0, "MKSTREAM"]], [["XADD", key, "1-1", "f", "v"]]
            self.result = [[key.encode(), [[b"1-1", [b"f", b"v"]]]]]
            self.probe, self.unchanged = ["XPENDING", key, "group", "-", "+", 1], []
        else:
            self.words, self.result, self.seed = ["BLPOP", key, 0], [key.encode(), b"v"], []
            if "blmove" in self.tags:
                self.words, self.result = ["BLMOVE", key, key + " destination", "LEFT", "LEFT", 0], b"v"
                self.seed = [["RPUSH", key + " destination", "old"]]
            self.wake = [["RPUSH", key, "v"]]
            self.probe, self.unchanged = ["LLEN", key], 1

    def prepare(self):
        self.client.send(*self.words)

    def send(self):
        pass


class Replicated(Request):
    """A write on the primary. Its client is on the replica, and receives the keyspace event in place of a reply."""

    def __init__(self, name, primary_client):
        super().__init__(name, SCRIPTS["eval legacy"] if "script" in name else None)
        self.primary_client = primary_client
        self.channel = "__keyspace@0__:" + self.key
        self.result = [b"message", self.channel.encode(), b"incrby"]

    def prepare(self):
        assert self.client("SUBSCRIBE", self.channel)[-1] == 1

    def send(self):
        # A second write makes the primary propagate MULTI and EXEC.
        commands = [["MULTI"], self.words, ["INCR", TAG + "second"], ["EXEC"]] if "transaction" in self.tags else [self.words]
        assert self.primary_client.pipeline(commands)[-1] in (int(SEED) + 1, [int(SEED) + 1, 1])


def client_requests():
    forms = {"command": None, **{"script " + name: words for name, words in SCRIPTS.items()}}
    requests = [kind("%s %s %s" % (origin, form, access), script)
                for origin, kind in [("plain", Request), ("multi", Multi), ("queued", Queued)]
                for form, script in forms.items() for access in ("read", "write")]
    requests += [Pipelined("pipeline command " + access) for access in ("read", "write")]
    return requests + [Blocked("blocked command " + name) for name in ("xread read", "blpop write", "blmove write", "xreadgroup write")]


def stream_requests(primary_client):
    """A primary propagates no reads, and only the effects of scripts."""
    return [Replicated("stream %s write" % form, primary_client) for form in ("command", "transaction", "script")]
