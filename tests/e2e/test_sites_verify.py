# SPDX-License-Identifier: BSD-3-Clause
"""SITE DIGEST and SITE VERIFY."""
import concurrent.futures
import pathlib

import pytest

from keel import keel_only, wait_for
from site_harness import SiteGroup, form_group, pairs

pytestmark = keel_only

QUIET_KEYS = 1500  # more than one batch


@pytest.fixture(scope="module")
def group(start_for_file):
    """Two sites with different encodings."""
    sites = SiteGroup(start_for_file)
    eu = sites.add()
    sites.add(config={kind + "-max-listpack-entries": 0 for kind in ("hash", "set", "zset")})
    eu("MSET", *[item for i in range(QUIET_KEYS) for item in ("s:quiet:%d" % i, i)])
    eu("SADD", "s:large", *range(5000))
    return sites.form()


def verify(client, other):
    reply = client("SITE", "VERIFY", other.name)
    assert isinstance(reply, list), reply
    return {name.decode(): value for name, value in pairs(reply).items()}


def test_the_digest_covers_values_and_expiry_times_of_shared_keys_only(group):
    eu, us = group
    seen = [eu("SITE", "DIGEST")]
    eu.c.pipeline([["SET", "local", 1], ["SELECT", 1], ["SET", "s:k", 1], ["SELECT", 0]])
    assert eu("SITE", "DIGEST") == seen[0]
    for write in ("HSET s:h f 1", "HSET s:h f 2", "EXPIRE s:h 9999", "SADD s:s a", "ZADD s:z -0 a", "SREM s:large 7"):
        eu(*write.split())
        seen.append(eu("SITE", "DIGEST"))
        wait_for(lambda: us("SITE", "DIGEST") == seen[-1])
    assert len(set(seen)) == len(seen)
    assert eu("OBJECT", "ENCODING", "s:h") != us("OBJECT", "ENCODING", "s:h")


def test_verify_reports_no_difference_while_both_sites_write(group):
    eu, us = group
    with concurrent.futures.ThreadPoolExecutor() as pool, eu.server.client() as a, us.server.client() as b:
        results = [pool.submit(verify, a, us), pool.submit(verify, b, eu)]

        def write():
            for site in group:
                n = site("INCR", "s:n")
                site.c.pipeline([["SADD", "s:large", -n], ["SET", "s:brief:%d" % (n % 50), site.name, "PX", 20],
                                 ["INCR", "s:rare:%d" % (n % 200)], ["DEL", "s:rare:%d" % ((n + 9) % 200)]])
            return all(result.done() for result in results)
        wait_for(write, pause=0.002)
    for result in (one.result() for one in results):
        assert (result["different"], result["keys"]) == (0, [])
        assert result["compared"] >= QUIET_KEYS


def test_verify_skips_a_key_whose_change_has_not_arrived(group):
    eu, us = group
    with group.partitioned():
        assert "cannot reach" in eu("SITE", "VERIFY", "us")
    assert "no such site" in eu("SITE", "VERIFY", "ap")
    assert "site-name of this server" in eu("SITE", "VERIFY", "eu")
    group.block(eu, us)
    eu("SET", "s:quiet:0", "changed")
    result = verify(eu, us)
    group.heal()
    assert result["different"] == 0 and result["skipped"] >= 1 and result["compared"] >= QUIET_KEYS - 1


def edit_aof_base(site, replacements):
    site("BGREWRITEAOF")
    wait_for(lambda: site.server.info("persistence").items() >=
             {("aof_rewrite_in_progress", "0"), ("aof_rewrite_scheduled", "0")})
    site.kill()
    for path in pathlib.Path(site.server.file("appendonlydir")).glob("*.base.rdb"):
        for old, new in replacements.items():
            path.write_bytes(path.read_bytes().replace(old, new))
    site.restart()


def test_verify_names_changed_missing_and_extra_keys(start):
    eu, us = group = form_group(start, config={"rdbchecksum": "no", "rdbcompression": "no"})
    eu("MSET", "s:equal", 1, "s:value", "original", "s:only-eu", 1)
    eu("SADD", "s:large", "original", *range(2000))
    group.converge()
    group.wait_until_stable()
    edit_aof_base(us, {b"original": b"modified", b"s:only-eu": b"s:only-us"})
    assert eu("SITE", "DIGEST") != us("SITE", "DIGEST")
    different = [b"s:large", b"s:only-eu", b"s:only-us", b"s:value"]
    for site, other in ((eu, us), (us, eu)):
        result = verify(site, other)
        result["keys"].sort()
        assert result == {"compared": 5, "skipped": 0, "different": 4, "keys": different}
        site.server.wait_log("shared keys differ from those of site '%s'" % other.name)

    eu("ACL", "SETUSER", "limited", "on", "nopass", "+site", "~s:v*")
    with eu.server.client() as c:
        c("AUTH", "limited", "any")
        assert verify(c, us)["keys"] == [b"s:value"]
        assert c("SITE", "DIGEST").code == "NOPERM"

    eu("DEL", *different)  # the repair that the log suggests
    group.converge()
    assert verify(us, eu)["different"] == 0
