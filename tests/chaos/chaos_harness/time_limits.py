# SPDX-License-Identifier: BSD-3-Clause
"""How long a shard with a healthy, connected majority may refuse writes, in seconds. tests/chaos/README.md has the same table."""
import enum

from .options import Options

ALLOWANCE = 20.0  # for the election itself, on a loaded machine
DEFAULT_ELECTION_TIMEOUT = 15  # without consistency-election-timeout
DEFAULT_ELECTION_DELAY = DEFAULT_ELECTION_TIMEOUT + 5  # with its random part, from the loss of the link
MISSING_VOTER_WAIT = 10  # if the majority includes a voter that has crashed
MIN_FSYNC_TIMEOUT = 5


class Failure(enum.Enum):
    """What has happened to the primary."""
    NONE = "no fault of the primary"
    DEPOSED = "REPLICAOF NO ONE"
    CRASH = "a crash"
    SILENCE = "a pause or partition"
    CUT_FROM_VOTERS = "a partition from the voters"  # Sentinels or cluster nodes still reach it
    RESTART = "a restart"
    POWER_LOSS = "a power loss"
    FULL_DISK = "a full disk"
    HUNG_DISK = "a hung disk"


def detection_seconds(options: Options) -> float:
    """The timeout of the topology's failure detector; 0 for voters that rely on the operator."""
    if options.cluster:
        return options.timing["cluster-node-timeout"] / 1000
    return options.timing["down-after-milliseconds" if options.sentinels else "consistency-election-timeout"] / 1000


def write_limit(options: Options, failure: Failure) -> float:
    timing = options.timing
    # A cluster needs up to half a timeout each to ping and to spread the reports. Voters add a random delay.
    detection = detection_seconds(options) * (1 if options.sentinels else 2)
    crash = detection or DEFAULT_ELECTION_DELAY
    unaided = timing["repl-timeout"] + DEFAULT_ELECTION_DELAY
    has_election_timeout = options.elections or options.cluster
    return ALLOWANCE + {
        Failure.NONE: 0,
        Failure.DEPOSED: 0,
        Failure.CRASH: crash,
        Failure.SILENCE: detection or unaided,
        Failure.CUT_FROM_VOTERS: detection if has_election_timeout else unaided,
        Failure.RESTART: detection if options.cluster else 0,
        Failure.POWER_LOSS: max(crash, DEFAULT_ELECTION_DELAY if options.sentinels else 0) + MISSING_VOTER_WAIT,
        Failure.FULL_DISK: 0,
        Failure.HUNG_DISK: max(detection_seconds(options), MIN_FSYNC_TIMEOUT) if has_election_timeout else DEFAULT_ELECTION_TIMEOUT,
    }[failure]


def reply_limit(options: Options) -> float:
    """A request can wait for a failover. During a migration, it can also wait until the peer has timed out."""
    return write_limit(options, Failure.POWER_LOSS) + (options.timing["repl-timeout"] if options.migrations else 0)


def repair_seconds(options: Options) -> float:
    """The timeouts that can pass after a fault has ended, until all nodes are connected again."""
    return options.timing["repl-timeout"] + (options.timing["failover-timeout"] / 1000 if options.sentinels else 0)
