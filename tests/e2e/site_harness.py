# SPDX-License-Identifier: BSD-3-Clause
"""Groups of active-active sites, with default settings except for those that a site needs.

    eu, us = group = form_group(start)        # or `start_for_file`. The shared prefix is "s:"
    with group.partitioned():
        eu("INCR", "s:n"), us("INCR", "s:n")
    assert group.converge()[b"s:n"].value == b"2"
    ap = group.add("ap")                      # running and configured, but not joined
    assert ap("SITE", "JOIN", "eu") == "OK"

Each site reaches each server of another site through a proxy of its own. The receiver opens a link, so closing the
receiver's proxies stops the records of one direction. The proxies end with the servers.
"""
import collections
import contextlib
import itertools
import signal
import time

from group import QUICK, replication, restarted
from keel import hang_timeout, info_of, wait_for
from levels import wait_until_ready
from proxy import Proxy
from resp import Error

NAMES = ("eu", "us", "ap", "sa", "af", "au", "me", "ca")
PREFIX = "s:"
WAIT_MS = int(hang_timeout(20) * 1000)

Stored = collections.namedtuple("Stored", "type value expiry_ms")


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


_READERS = {
    "string": (["GET"], lambda value: value),
    "hash": (["HGETALL"], pairs),
    "set": (["SMEMBERS"], set),
    "zset": (["ZRANGE", 0, -1, "WITHSCORES"], pairs),
}


def contents(client, prefixes=(PREFIX,)):
    """{key: Stored} of the visible keys with these prefixes. It is not atomic."""
    keys = sorted({key for prefix in prefixes for key in client("KEYS", prefix + "*")})
    found = {}
    for batch in (keys[i:i + 500] for i in range(0, len(keys), 500)):
        types = client.pipeline(["TYPE", key] for key in batch)
        readers = [_READERS.get(kind, (["DUMP"], repr)) for kind in types]
        values = client.pipeline([request[0], key, *request[1:]] for key, (request, _) in zip(batch, readers))
        times = client.pipeline(["PEXPIRETIME", key] for key in batch)
        for key, kind, (_, convert), value, expiry_ms in zip(batch, types, readers, values, times):
            found[key] = Stored(kind, convert(value), expiry_ms)
    return found


def next_millisecond():
    """Later writes get later stamps, also at a partitioned site."""
    time.sleep(0.002)


def sites_info(client):
    """INFO sites without the prefix `site_`, numbers as int. "peers" has the line of each other site by its name."""
    def typed(text):
        return int(text) if text.lstrip("-").isdigit() else text
    info = {"peers": {}}
    for name, value in info_of(client, "sites").items():
        if name.startswith("site_"):
            info[name.removeprefix("site_")] = typed(value)
            continue
        fields, _, cause = value.partition(",cause=")
        peer = {field: typed(text) for field, text in (pair.split("=", 1) for pair in fields.split(","))}
        info["peers"][peer["name"]] = dict(peer, cause=cause)
    return info


class Site:
    """`servers` are all of its servers. `server` is the primary: a test that moves that role assigns it."""

    def __init__(self, name, servers):
        self.name = name
        self.servers = servers
        self.server = servers[0]
        self.proxies = {}  # by the Site that they lead to
        self._clients = {}  # by process

    @property
    def c(self):
        """A connection that lasts as long as the primary's process."""
        if self.server.process not in self._clients:
            self._clients[self.server.process] = self.server.client()
            self.server.at_end(self._clients[self.server.process].close)
        return self._clients[self.server.process]

    def __call__(self, *arguments):
        return self.c(*arguments)

    def run(self, commands):
        """Sends "SET a 1; GET a", and returns the replies. None may be an error."""
        replies = self.c.pipeline(command.split() for command in commands.split(";") if command.strip())
        assert not any(isinstance(reply, Error) for reply in replies), (commands, replies)
        return replies

    def __repr__(self):
        return "site " + self.name

    def info(self):
        return sites_info(self.c)

    def wait_link(self, other, state="up", cause=""):
        """Waits until the link with the other site has this state and a cause with this text. Returns its INFO line."""
        def line():
            peer = self.info()["peers"].get(other.name)
            return peer if peer and peer["link"] == state and cause in peer["cause"] else None
        try:
            return wait_for(line, what="link=%s %s" % (state, cause))
        except AssertionError as error:
            raise AssertionError("%s; %r reports %s" % (error, self, self.info())) from None

    def _wait_for_aof(self, sig):
        """Under everysec, a crash loses the writes that wait in memory for a slow fsync, as on a loaded machine."""
        if sig == signal.SIGKILL and self.server.alive():
            wait_for(lambda: self.server.info("persistence").get("aof_buffer_length", "0") == "0", what="an empty AOF buffer")

    def kill(self, sig=signal.SIGKILL):
        self._wait_for_aof(sig)
        self.server.kill(sig)
        self.server.wait_exit()

    def restart(self, sig=signal.SIGTERM):
        """Of the primary, also after kill()."""
        self._wait_for_aof(sig)
        restarted(self.server, sig)

    def promote(self, server):
        """Makes another voter the primary."""
        self.server = server
        assert self("REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: replication(server)["role"] == "master" and isinstance(self("CONSISTENCY", "QUORUM", "DBSIZE"), int))

    def set_peers(self, others):
        """Sets site-peer in the running servers and in their files."""
        lines = []
        for other in others:
            if other not in self.proxies:
                self.proxies[other] = [Proxy(server.port) for server in other.servers]
                for proxy in self.proxies[other]:
                    self.servers[-1].at_end(proxy.close)
            lines.append(" ".join([other.name] + ["127.0.0.1:%d" % proxy.port for proxy in self.proxies[other]]))
        for server in self.servers:
            kept = [line for line in server.config_text().splitlines() if not line.startswith("site-peer ")]
            with open(server.config_file, "w") as f:
                f.write("\n".join(kept + ["site-peer " + line for line in lines]) + "\n")
            if server.alive():
                with server.client() as c:
                    assert c("CONFIG", "SET", "site-peer", " ".join(lines)) == "OK"


def start_site(start, name, config=None, voters=0, **more):
    """A Site without peers. With `voters`, it has that many servers. `more` goes to keel.Server."""
    voting = {**QUICK, "consistency-voters": voters} if voters else {}
    config = {"site-name": name, "appendonly": "yes", **voting, **(config or {})}
    servers = [start(config, **more)]
    servers += [start(dict(config, replicaof="127.0.0.1 %d" % servers[0].port), **more) for _ in range(voters - 1)]
    if voters:
        wait_until_ready(servers)
    return Site(name, servers)


class SiteGroup(list):
    """A list of Sites that have each other's addresses. `config` applies to all of their servers."""

    def __init__(self, start, config=None, prefixes=(PREFIX,)):
        super().__init__()
        self.prefixes = prefixes
        self._start = start
        self._config = config or {}

    def add(self, name=None, config=None, voters=0, **more):
        """Starts a site, which does not join yet."""
        self.append(start_site(self._start, name or NAMES[len(self)], {**self._config, **(config or {})}, voters, **more))
        for site in self if len(self) > 1 else []:
            site.set_peers([other for other in self if other is not site])
        return self[-1]

    def form(self):
        """SITE CREATE at the first site, and SITE JOIN at the others."""
        for site in self:
            reply = site("SITE", "CREATE", *self.prefixes) if site is self[0] else site("SITE", "JOIN", self[0].name)
            assert reply == "OK", reply
        self.wait_links()
        return self

    def wait_links(self, *sites):
        for site, other in itertools.permutations(sites or self, 2):
            site.wait_link(other)

    def block(self, sender, receiver, silently=False):
        """A one-way partition. `silently`: the connections stay open, and deliver their data after heal()."""
        for proxy in receiver.proxies[sender]:
            if silently:
                proxy.flowing.clear()
            else:
                proxy.disconnect()

    def partition(self, *side, silently=False):
        """Separates these sites from the rest; without arguments, each site from every other."""
        for sender, receiver in itertools.permutations(self, 2):
            if not side or (sender in side) != (receiver in side):
                self.block(sender, receiver, silently)

    def heal(self):
        for site in self:
            for proxy in itertools.chain(*site.proxies.values()):
                proxy.reconnect()

    @contextlib.contextmanager
    def partitioned(self, *side, silently=False):
        self.partition(*side, silently=silently)
        try:
            yield
        finally:
            self.heal()

    @contextlib.contextmanager
    def stalled_join(self, client, joiner, sponsor):
        """Sends SITE JOIN on the joiner's `client`. Until the block ends, only the first megabyte of the copy arrives."""
        self.wait_until_stable(sponsor)  # otherwise the copy begins with the journal
        proxy, = joiner.proxies[sponsor]
        proxy.pause_after(1 << 20)
        client.send("SITE", "JOIN", sponsor.name)
        wait_for(lambda: not proxy.flowing.is_set() and joiner("DBSIZE") > 0, what="the start of the copy")
        with self.partitioned(silently=True):
            yield

    def converge(self, *sites):
        """Waits until the sites (by default all) have each other's writes and equal shared keys. Returns contents()."""
        sites = sites or self
        for site in sites:
            count = site("SITE", "WAIT", len(sites) - 1, WAIT_MS)
            assert isinstance(count, int) and count >= len(sites) - 1, (count, [one.info() for one in sites])
        seen = []

        def different_keys():
            seen[:] = [contents(site.c, self.prefixes) for site in sites]
            return sorted({key for one in seen for key in one if any(other.get(key) != one[key] for other in seen)})
        try:
            wait_for(lambda: not different_keys())  # a key can expire between two reads
        except AssertionError:
            differences = {key: [one.get(key) for one in seen] for key in different_keys()[:5]}
            raise AssertionError("%s differ: %s" % (list(sites), differences)) from None
        return seen[0]

    def delete_shared_keys(self):
        """For tests that use one group in turn."""
        self.heal()
        if keys := self.converge():
            self[0]("DEL", *keys)
            assert not self.converge()

    def wait_until_stable(self, *sites):
        """Waits until no site keeps the stamp of any change."""
        for site in sites or self:
            wait_for(lambda: site.info()["journal_keys"] == 0, what="an empty journal at %r" % site)


def form_group(start, count=2, config=None, voters=0, prefixes=(PREFIX,)):
    """A SiteGroup whose links are up. For sites that differ, use SiteGroup.add() and form()."""
    group = SiteGroup(start, config, prefixes)
    for _ in range(count):
        group.add(voters=voters)
    return group.form()
