# SPDX-License-Identifier: BSD-3-Clause
"""docs/reference lists every INFO field and error code, and none that no longer exists.

Running servers supply the fields whose names are computed. A scan of the source supplies those that appear only in rare states.
"""
import re

import pytest

import clusters
import sentinels
from keel import info_of, keel_only, plain_only, wait_for
from setting_usage import read_text, server_sources

pytestmark = keel_only

ADD_FIELDS = "declare these fields in server/metrics/catalog/, and regenerate docs/reference/info.md"
# Log messages, file signatures, options, a payload, a span status and a time zone that look like an error reply.
NOT_ERROR_CODES = {"AOF", "COORDINATE", "DISCONNECTED", "EIP:", "HYLL", "KEEPEXPIRED", "PART", "RECOMPUTE", "REDIS", "SITE", "TLS",
                   "TLS:", "UTC", "VALKEY", "WARNING:", "ZONERULES"}


def source_without(*paths):
    texts = (text for path, text in server_sources().items() if not any(part in path for part in paths))
    return "".join(re.sub(r"^\s*//.*", "", text, flags=re.M) for text in texts)


def first_column(page):
    return set(re.findall(r"`(.*?)`", " ".join(re.findall(r"^\| (`.*?) \|", read_text(page), re.M))))


def errors_without_a_code():
    section = read_text("docs/reference/errors.md").split("### Errors without a code")[1].split("\n## ")[0]
    return {text.removesuffix("...") for text in first_column("docs/reference/errors.md") if f"`{text}`" in section}


def undocumented(fields):
    """In the page, <n> stands for a number and any other <name> for text."""
    patterns = [re.sub(r"<\w+>", ".+", name.replace("<n>", r"\d+")) for name in first_column("docs/reference/info.md")]
    return {field for field in fields if not re.fullmatch("|".join(patterns), field)}


def fields_of(server):
    with server.client() as c:
        return set(info_of(c, "everything")) | set(info_of(c, "debug"))


@pytest.fixture(scope="module")
def source():
    return source_without("/catalog")


def test_an_undocumented_field_is_detected():
    assert undocumented({"role", "slave12", "cmdstat_config|get", "slave_x", "roles"}) == {"slave_x", "roles"}


def test_info_of_a_primary_with_data_is_documented(start):
    server = start({"appendonly": "yes"})
    with server.client() as c:
        assert c("SET", "key", "value", "EX", 1000) == "OK"
        c("INCR", "key")
        wait_for(lambda: "db0_distrib_strings_sizes" in info_of(c, "keysizes"))
    fields = fields_of(server)
    assert {"db0", "cmdstat_set", "errorstat_ERR", "aof_current_size"} <= fields
    assert undocumented(fields) == set(), ADD_FIELDS


@plain_only
def test_info_of_voters_replicas_and_a_sentinel_is_documented(start):
    servers = sentinels.start_servers(start, "keel", config={"consistency-voters": 3})
    servers.append(sentinels.start_sentinel(start, "keel", sentinels.address_of(servers[0])))
    wait_for(lambda: "consistency_voter2" in fields_of(servers[0]))
    fields = set().union(*map(fields_of, servers))
    assert {"slave1", "master_link_status", "master0"} <= fields
    assert undocumented(fields) == set(), ADD_FIELDS


@plain_only
def test_info_and_cluster_info_of_a_node_are_documented(start):
    nodes = [clusters.start_node(start) for _ in range(2)]
    clusters.join(nodes)
    fields = fields_of(nodes[0]) | set(clusters.cluster_info(nodes[0]))
    assert "cluster_stats_messages_pong_received" in fields
    assert undocumented(fields) == set(), ADD_FIELDS


def test_every_info_field_in_the_source_is_documented(source):
    fields = set(re.findall(r'\bout\.(?:field|status|decimal|percent|size|line)\(\s*"(\w+)"', source))
    fields |= set(re.findall(r'\b(?:line|words)\(\s*"(\w*cluster_\w+)",', source))
    assert {"shutdown_in_milliseconds", "cluster_state"} <= fields
    assert undocumented(fields) == set(), ADD_FIELDS


def test_every_documented_info_field_is_in_the_source(source):
    def is_in_source(name):
        prefix, placeholder, _ = name.removesuffix("_human").partition("<")
        return '"%s"' % prefix in source or (bool(placeholder) and '"%s{}' % prefix in source)
    stale = {name for name in first_column("docs/reference/info.md") if not is_in_source(name)}
    assert stale == set(), "remove these fields from server/metrics/catalog/"


def test_every_documented_series_is_in_the_source(source):
    series = set(re.findall(r'series\(MetricKind::\w+,\s+"(\w+)"', "".join(server_sources().values())))
    assert "redis_up" in series and {name for name in series if '"%s"' % name not in source} == set()


def test_the_error_reference_lists_exactly_the_codes_in_the_source():
    source = source_without("/catalog", "datatypes/search/")  # its errors often begin with the name of an option
    starts = r'(?:ErrorText(?: \w+)?\{|Error\{|\berror\(|\bline\(|Bytes k\w+ =|\bmoved\(|text =)\s*(?:fmt::format\(\s*)?'
    codes = set(re.findall(starts + r'"-?([A-Z]{3,}|[A-Z][A-Za-z]+[A-Z]:)[ "]', source)) - NOT_ERROR_CODES
    codes -= {text.split()[0] for text in errors_without_a_code()}
    documented = {name for name in first_column("docs/reference/errors.md") if name.isupper() or name.endswith(":")}
    assert codes - documented == set(), "add these codes to docs/reference/errors.md (or to NOT_ERROR_CODES)"
    assert {code for code in documented if not re.search(r'"-?%s[ "]' % code, source)} == set(), "remove them from errors.md"


def test_documented_errors_without_a_code_are_in_the_source(source):
    texts = errors_without_a_code()
    assert texts and {text for text in texts if '"' + text not in source} == set()
