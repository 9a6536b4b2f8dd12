# SPDX-License-Identifier: BSD-3-Clause
"""A setting has an effect, or it is marked as ignored, warns when it is set, and is documented as ignored."""
import re

import pytest

import setting_usage
from keel import config_get, keel_only
from setting_usage import Setting, Usage, read_text

pytestmark = keel_only

SETTINGS = setting_usage.definitions()
IGNORED = {setting.name for setting in SETTINGS if setting.ignored}
# Their purpose is to change what INFO shows.
EFFECTIVE_THROUGH_INFO = {"replica-announced"}


@pytest.fixture(scope="module")
def usage():
    return Usage(setting_usage.server_sources())


def warned_settings(log):
    return set(re.findall(r" # The setting '([\w.-]+)' is ignored\. \w", log))


def test_the_analysis_finds_every_setting(c):
    names = {name.decode() for name in c("CONFIG", "GET", "*")[::2]}
    assert names - setting_usage.aliases() - {setting.name for setting in SETTINGS} == set()


@pytest.mark.parametrize("path, code, is_effective", [
    ("server/a.cpp", "listen(settings.tls.port);", True),
    ("server/a.cpp", "void f(const Tls& s) { listen(s.port); }", True),
    ("server/a.cpp", "void f(const Network& s) { listen(s.port); }", False),
    ("server/a.cpp", "// listen(settings.tls.port);", False),
    ("server/a.cpp", "settings.tls.port = 1;", False),
    ("server/a.cpp", "a.copy = settings.tls.port;", False),
    ("server/a.cpp", "a.copy = settings.tls.port; listen(a.copy);", True),
    ("server/a.cpp", "A() : copy_(settings.tls.port) {} int copy_;", False),
    ("server/a.cpp", "A() : copy_(settings.tls.port) { listen(copy_); }", True),
    ("server/info/a.cpp", "show(settings.tls.port);", False),
])
def test_the_analysis_counts_only_effective_reads(path, code, is_effective):
    setting = Setting("tls-port", "Tls", "port", False, False)
    assert bool(Usage({path: code}).effective_reads(setting)) == is_effective


def test_every_setting_is_read_unless_it_is_marked_as_ignored(usage):
    unread = {setting.name for setting in SETTINGS if not usage.effective_reads(setting)}
    assert unread - IGNORED == EFFECTIVE_THROUGH_INFO, "implement the setting, or define it as kIgnored"
    assert IGNORED - unread == set(), "marked as ignored, but read"


def test_the_manual_and_keel_conf_list_exactly_the_ignored_settings():
    manual = read_text("docs/reference/configuration.md")
    section = manual.split("## Ignored settings")[1].split("\n## ")[0]
    listed = set(re.findall(r"`([\w-]+)`", "".join(re.findall(r"^\|(.*?)\|", section, re.M))))
    assert listed - setting_usage.aliases() == IGNORED
    section = read_text("conf/keel.conf").split("---- Ignored settings")[1]
    assert set(re.findall(r"[\w-]+", " ".join(re.findall(r"^#     (.*)", section, re.M)))) == IGNORED


def test_ignored_settings_warn_in_a_file_and_on_the_command_line(start, c):
    values = {name: config_get(c, name) for name in IGNORED}
    assert warned_settings(start({name: '"%s"' % value for name, value in values.items()}).log()) == IGNORED
    arguments = [argument for name, value in values.items() for argument in ("--" + name, value)]
    assert warned_settings(start(args=arguments).log()) == IGNORED


def test_config_set_warns_for_exactly_the_ignored_settings(start):
    server = start({"enable-protected-configs": "yes"})
    mutable = {setting.name for setting in SETTINGS if not setting.immutable}
    with server.client() as c:
        for name in sorted(mutable):
            assert c("CONFIG", "SET", name, config_get(c, name)) == "OK", name
    assert warned_settings(server.log()) == IGNORED & mutable


def test_modules_and_their_settings_warn_and_survive_config_rewrite(start):
    server = start({"loadmodule": "./modules/redisgraph/redisgraph.so", "search-gc-scan-size": 100, "json.max-depth": 5})
    assert " # 'loadmodule ./modules/redisgraph/redisgraph.so' is ignored" in server.log()
    assert warned_settings(server.log()) == {"search-gc-scan-size", "json.max-depth"}
    with server.client() as c:
        assert c("CONFIG", "REWRITE") == "OK"
    assert "\nloadmodule ./modules/redisgraph/redisgraph.so\nsearch-gc-scan-size 100\n" in server.config_text()
    assert start({"ts-port": 1}, ready=False).wait_exit() == 1
