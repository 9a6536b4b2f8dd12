# SPDX-License-Identifier: BSD-3-Clause
"""Faults between sites and of whole sites. Only --sites selects them."""
import contextlib
from collections.abc import Callable, Iterator

from .. import config
from ..deployment import Shard
from ..ledger import Promise
from ..options import Options
from ..sites.group import PREFIX, hosts, links_of
from ..time_limits import Failure
from ..violation import Check, CommandFailed, Violation, require
from .faults import cut_power, outage
from .registry import Step, action
from .upgrade import upgrade_node

MARKER = PREFIX + "marker"
EXCESSIVE_OFFSET_SECONDS = 12
FILLER_BYTES = 16384


def _has_sites(options: Options) -> bool:
    return options.sites is not None


site_action = action(lossless=False, when=_has_sites, weight=0)


def _write_marker(step: Step, site: Shard) -> str:
    marker = str(step.rng.random())
    site.primary.insist("SADD", MARKER, marker)
    return marker


def _await_delivery(step: Step, sender: Shard) -> None:
    marker = _write_marker(step, sender)
    for site in step.site_group.others(sender):
        require(Check.SITES, lambda: None if site.primary.call("SISMEMBER", MARKER, marker) else f"{site.primary} lacks a write")


def _await_service(site: Shard, state: str) -> None:
    require(Check.LINKS, lambda: None if site.primary.info("sites")["site_service"] == state else f"{site.primary} is not {state}")


def _refusal(site: Shard, *command: str) -> str:
    try:
        site.primary.call(*command)
    except CommandFailed as error:
        return str(error)
    return ""


def _await_link(site: Shard, *texts: str) -> None:
    def problem() -> str | None:
        links = [link for node in site.members if node.is_primary() for link in links_of(node)]
        return None if any(all(text in link for text in texts) for link in links) else f"none of the links {links} shows {texts}"
    require(Check.LINKS, problem)


@contextlib.contextmanager
def _partitioned(step: Step, site: Shard) -> Iterator[None]:
    """The clients of all sites must make progress before and after the block."""
    group = step.site_group
    step.note(f"partition site {group.name_of(site)}")
    group.isolate(*site.members)
    marker = _write_marker(step, site)
    step.workload.await_progress()
    yield
    step.workload.await_progress()
    if any(other.primary.call("SISMEMBER", MARKER, marker) for other in group.others(site)):
        raise Violation(Check.COMMAND, "a write has crossed the partition")
    group.network.heal()
    step.note("end of the partition")


def _lose_power(step: Step, site: Shard) -> None:
    step.deployment.persist()  # for the local keys, whose writes are not STRONG
    step.max_promise = Promise.CHECKED
    step.workload.await_progress()
    cut_power(step, site.members)
    step.linger(0, 2)
    for node in step.rng.sample(site.members, len(site.members)):
        node.start()
    site.primary = step.deployment.await_writes(site, Failure.POWER_LOSS)


@site_action
def partition_site(step: Step) -> None:
    """Separate a site from the others until its links time out. All sites must accept writes."""
    site = step.rng.choice(step.deployment.shards)
    with _partitioned(step, site):
        _await_link(site, "link=down")


@site_action
def partition_two_sites(step: Step) -> None:
    """Separate two sites from each other. Their writes must arrive through the third."""
    group = step.site_group
    sender, receiver = step.rng.sample(group.shards, 2)
    step.note(f"partition site {group.name_of(sender)} from {group.name_of(receiver)}")
    group.network.partition(hosts(sender), hosts(receiver))
    marker = _write_marker(step, sender)
    step.workload.await_progress(30)
    require(Check.SITES, lambda: None if receiver.primary.call("SISMEMBER", MARKER, marker) else "the third site has not relayed a write")
    group.network.heal()


@site_action
def partition_site_one_way(step: Step) -> None:
    """Block the connections of a site in one direction, so that it only sends or only receives."""
    group = step.site_group
    site = step.rng.choice(group.shards)
    senders, receivers = step.rng.sample([hosts(site), hosts(*group.others(site))], 2)
    step.note(f"{' '.join(senders)} cannot connect to {' '.join(receivers)}")
    group.network.drop_packets(senders, receivers, config.PORT)
    step.workload.await_progress(40)
    group.network.heal()


@site_action
def delay_sites(step: Step) -> None:
    """Raise the delay between the sites, and kill a primary while its records are in transit."""
    delay, site = step.site_group.delay, step.any_shard()
    usual, delay.seconds = delay.seconds, step.rng.uniform(0.2, 0.4)
    step.note(f"a delay of {delay.seconds:.2f} s")
    step.workload.await_progress(20)
    with outage(step, "kill", site.primary):
        step.replace_primary(site)
        step.workload.await_progress(20)
    delay.seconds = usual


@site_action
def fail_over_in_partition(step: Step) -> None:
    """Kill the primary of a partitioned site. Its successor must send the writes of both."""
    site = step.any_shard()
    with _partitioned(step, site), outage(step, "kill", site.primary):
        step.replace_primary(site)


@site_action
def site_power_loss(step: Step) -> None:
    """Kill all servers of the third site at once, and drop the unsynced ends of their AOFs."""
    _lose_power(step, step.deployment.shards[-1])


@site_action
def power_loss_in_partition(step: Step) -> None:
    """Cut the power of a site on either side of a partition."""
    with _partitioned(step, step.rng.choice(step.deployment.shards)):
        _lose_power(step, step.rng.choice(step.deployment.shards))


@site_action
def jump_clocks(step: Step) -> None:
    """Set all clocks forward or back several times, within site-max-clock-skew."""
    for _ in range(3):
        step.site_group.skew_clocks(step.rng)
        step.workload.await_progress()


@site_action
def exceed_clock_skew(step: Step) -> None:
    """Step the clocks of a site far ahead. Its writes must keep arriving."""
    group = step.site_group
    site = step.rng.choice(group.shards)
    step.note(f"site {group.name_of(site)} is {EXCESSIVE_OFFSET_SECONDS} s ahead")
    for node in site.members:
        group.clocks[node].set_offset(EXCESSIVE_OFFSET_SECONDS)
    step.workload.await_progress(20)
    _await_delivery(step, site)
    group.skew_clocks(step.rng)


@site_action
def start_with_wrong_clock(step: Step) -> None:
    """Restart the third site with clocks that are an hour ahead. Its writes must arrive, also after the correction."""
    group, site = step.site_group, step.deployment.shards[-1]
    with step.workload.paused():  # the TTLs of its clients would last for that hour
        for node in [*site.replicas, site.primary]:
            node.stop()
        for node in site.members:
            group.clocks[node].set_offset(3600)
            node.start()
        site.primary = group.await_writes(site, Failure.POWER_LOSS)
        _await_delivery(step, site)
        group.skew_clocks(step.rng)


def remove_and_rejoin(step: Step, is_reported: Callable[[str], bool]) -> None:
    group = step.site_group
    site, member = step.rng.sample(group.shards, 2)
    group.refusals = frozenset({"REJOIN"})
    with _partitioned(step, site):
        step.note(f"SITE FORGET {group.name_of(site)} at {member.primary}")
        member.primary.call("SITE", "FORGET", group.name_of(site))
    _await_service(site, "must_rejoin")
    listed: set[str] = set()
    cursor = None
    while cursor != "0":
        cursor, keys = site.primary.call("SITE", "UNSENT", cursor or 0)
        listed.update(filter(is_reported, keys))
    assert step.sites
    with step.workload.paused():
        step.sites.allow_loss(group.name_of(site), listed)
    site.primary.insist("SITE", "JOIN", group.name_of(member), "DISCARD")


@site_action
def remove_site(step: Step) -> None:
    """Remove a partitioned site while it takes writes. It must list those that it loses by joining again."""
    remove_and_rejoin(step, lambda key: True)


@site_action
def restart_site_empty(step: Step) -> None:
    """Restart the third site without its data, at first in a partition. It must not be ready until it has joined again."""
    group, site = step.site_group, step.deployment.shards[-1]
    group.refusals = frozenset({"REJOIN"})
    with step.workload.paused():
        _await_delivery(step, site)  # nothing can list what is erased
        step.note(f"erase site {group.name_of(site)}")
        for node in [*site.replicas, site.primary]:
            node.stop()
            node.volume.erase()
        group.isolate(*site.members)
        group.start_empty(site)
    step.linger(2, 4)
    group.network.heal()
    _await_service(site, "must_rejoin")
    member = step.rng.choice(group.others(site))
    member.primary.call("SITE", "FORGET", group.name_of(site))
    site.primary.insist("SITE", "JOIN", group.name_of(member))


@site_action
def fill_site(step: Step) -> None:
    """Lower the maxmemory of a site below its data during a partition. Afterwards the others must get SITEFULL."""
    group, site = step.site_group, step.rng.choice(step.deployment.shards[1:])  # the first one has local clients
    group.refusals = frozenset({"OOM", "SITEFULL"})
    group.isolate(*site.members)
    step.workload.await_progress()
    step.note(f"site {group.name_of(site)} is full")
    site.primary.call("CONFIG", "SET", "maxmemory", 1)
    step.linger(1, 3)
    group.network.heal()
    for other in group.others(site):
        require(Check.COMMAND, lambda: None if "SITEFULL" in _refusal(other, "SADD", MARKER, "full") else f"{other.primary} takes writes")
    site.primary.call("CONFIG", "SET", "maxmemory", 0)


@site_action
def add_prefix(step: Step) -> None:
    """Add a prefix, and kill a primary at once. The writes of each site must then reach all servers."""
    group, prefix = step.site_group, f"added{step.rng.randrange(10 ** 9)}:"
    step.rng.choice(group.shards).primary.insist("SITE", "SHARE", prefix)
    victim = step.any_shard()
    with outage(step, "kill", victim.primary):
        step.replace_primary(victim)
    for site in group.shards:
        site.primary.insist("SADD", prefix + "sites", group.name_of(site))
    for node in group.servers:
        require(Check.SITES, lambda: None if node.call("SCARD", prefix + "sites") == len(group.shards) else f"{node} lacks a member")


@action(lossless=True, when=_has_sites, weight=0)
def upgrade_site(step: Step) -> None:
    """Upgrade the servers of one site. Until all are upgraded, no prefix can be added."""
    def is_older(site: Shard) -> bool:
        return site.primary.binary != step.server
    sites = step.deployment.shards
    site = step.rng.choice(list(filter(is_older, sites)))
    if site.replicas:
        step.roll(site, lambda node: upgrade_node(step, node))
    else:
        upgrade_node(step, site.primary)
    if any(map(is_older, sites)):
        require(Check.COMMAND, lambda: None if "older version" in _refusal(site, "SITE", "SHARE", "early:") else "SITE SHARE is accepted")


@action(lossless=False, when=lambda options: bool(options.sites and options.sites.spills), weight=0)
def spill_journals(step: Step) -> None:
    """Partition a site until all journals are on disk. Then one site fails over, and one loses power."""
    group = step.site_group
    with _partitioned(step, step.rng.choice(group.shards)):
        for site in group.shards:
            for _ in range(2 * config.SMALL_JOURNAL_BYTES // FILLER_BYTES):
                site.primary.insist("SET", PREFIX + "filler", step.rng.randbytes(FILLER_BYTES // 64).hex() * 32)
        for node in group.servers:
            require(Check.COMMAND, lambda: None if int(node.info("sites")["site_journal_disk_bytes"]) else f"{node} has not spilled")
        step.switch_over(step.any_shard())
        _lose_power(step, step.rng.choice(group.shards))
