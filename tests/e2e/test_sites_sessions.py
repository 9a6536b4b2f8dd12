# SPDX-License-Identifier: BSD-3-Clause
"""Unmodified session libraries at two sites, through a partition."""
import contextlib
import http.client
import json
import os
import subprocess
import urllib.parse

import pytest

from keel import ROOT, hang_timeout, keel_only, npm_package
from site_harness import form_group

pytestmark = keel_only


@pytest.fixture(scope="module")
def group(start_for_file):
    return form_group(start_for_file, prefixes=("sess:", ":1:django.contrib.sessions"))


@pytest.fixture
def express_ports(group):
    environment = dict(os.environ, NODE_PATH=os.path.join(npm_package("express-session", "connect-redis", "redis"), "node_modules"))
    command = ["node", os.path.join(ROOT, "tests/e2e/session_application.js"), *(str(site.server.port) for site in group)]
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as application:
        yield dict(zip(group, json.loads(application.stdout.readline())))


class Browser:
    def __init__(self, ports):
        self.ports = ports
        self.cookie = ""

    def get(self, site, path="/"):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.ports[site], timeout=hang_timeout(20))) as connection:
            connection.request("GET", path, headers={"Cookie": self.cookie})
            response = connection.getresponse()
            self.cookie = response.getheader("Set-Cookie", self.cookie).partition(";")[0]
            return json.load(response)

    @property
    def key(self):
        return "sess:" + urllib.parse.unquote(self.cookie).removeprefix("connect.sid=s:").partition(".")[0]


def test_express_session_works_at_both_sites_with_default_settings(group, express_ports):
    eu, us = group
    shopper, reader, leaver, traveler, new_in_eu, new_in_us = (Browser(express_ports) for _ in range(6))
    for browser in shopper, reader, leaver, traveler:
        browser.get(eu, "/login/ann")
    assert eu("EXPIRE", reader.key, 600) == 1
    group.converge()

    with group.partitioned():
        assert new_in_eu.get(eu, "/login/bob")["user"] == "bob" and new_in_us.get(us, "/login/eve")["user"] == "eve"
        assert new_in_eu.get(us) == {}
        assert shopper.get(us, "/add/tea")["cart"] == ["tea"]
        assert shopper.get(eu)["cart"] == []  # each request touches the session
        assert reader.get(us)["user"] == "ann"
        assert eu("TTL", reader.key) <= 600 < us("TTL", reader.key)
        assert leaver.get(eu, "/logout") == {}
        assert leaver.get(us)["user"] == "ann"
        assert traveler.get(eu, "/add/map")["cart"] == ["map"] and traveler.get(us, "/add/hat")["cart"] == ["hat"]

    group.converge()
    assert traveler.get(eu)["cart"] == traveler.get(us)["cart"] in (["map"], ["hat"]), "a session is one string, so one update wins"
    for site in group:
        assert site("TTL", reader.key) > 600
        assert new_in_eu.get(site)["user"] == "bob" and new_in_us.get(site)["user"] == "eve"
        assert shopper.get(site)["cart"] == ["tea"], "a later touch does not undo an update"
        assert leaver.get(site) == {}, "a later touch does not undo a logout"


def test_django_sessions_need_local_conditions(group):
    """Django creates a session with SET NX. Its key is random, so two sites do not both create it."""
    settings = pytest.importorskip("django.conf").settings
    if not settings.configured:
        settings.configure()
    pytest.importorskip("django_redis.cache")
    store = pytest.importorskip("django.contrib.sessions.backends.cache").SessionStore
    override = pytest.importorskip("django.test").override_settings

    def at(site):
        cache = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://127.0.0.1:{site.server.port}"}
        return override(CACHES={"default": cache})

    with at(group[0]), pytest.raises(Exception, match="NOMERGE.*site-local-conditions"):
        store().create()
    keys = {}
    with group.partitioned():
        for site in group:
            assert site("CONFIG", "SET", "site-local-conditions", "yes") == "OK"
            with at(site):
                session = store()
                session["user"] = site.name
                session.save()
                keys[site.name] = session.session_key
            assert site("CONFIG", "SET", "site-local-conditions", "no") == "OK"
    group.converge()
    for site in group:
        with at(site):
            assert [store(key)["user"] for key in keys.values()] == list(keys)
