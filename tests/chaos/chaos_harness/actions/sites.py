# SPDX-License-Identifier: BSD-3-Clause
"""Faults between sites and of whole sites. Only --sites selects them."""
import contextlib
from collections.abc import Iterator

from .. import config
from ..deployment import Shard
from ..ledger import Promise
from ..options import Options
from ..sites.group import PREFIX, hosts, links_of
from ..time_limits import Failure
from ..violation import Check, Violation, require
from .faults import cut_power, outage
from .registry import Step, action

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
    """Set the clocks of a site far ahead. Its links must stop with that cause, and resume after the correction."""
    group = step.site_group
    site = step.rng.choice(group.shards)
    step.note(f"site {group.name_of(site)} is {EXCESSIVE_OFFSET_SECONDS} s ahead")
    for node in site.members:
        group.clocks[node].set_offset(EXCESSIVE_OFFSET_SECONDS)
    for other in group.others(site):
        _await_link(other, "link=stopped", "site-max-clock-skew")
    step.workload.await_progress()
    group.skew_clocks(step.rng)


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
