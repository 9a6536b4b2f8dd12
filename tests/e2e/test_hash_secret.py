# SPDX-License-Identifier: BSD-3-Clause
"""Each server process hashes with its own secret, unless hash-seed fixes it."""
from keel import keel_only

pytestmark = keel_only


def iteration_orders(server):
    """The order in which the server returns 200 keys, and 200 members of a set."""
    names = ["name:%d" % i for i in range(200)]
    with server.client() as c:
        c("MSET", *(argument for name in names for argument in (name, 1)))
        c("SADD", "set", *names)
        return c("KEYS", "*"), c("SMEMBERS", "set")


def test_the_hash_secret_changes_with_each_start(start):
    server = start()
    for before, after in zip(iteration_orders(server), iteration_orders(server.restart())):
        assert sorted(before) == sorted(after)
        assert before != after


def test_hash_seed_determines_the_hash_secret(start):
    first, same, other = (iteration_orders(start({"hash-seed": seed})) for seed in ("a", "a", "b"))
    assert first == same
    assert first != other
