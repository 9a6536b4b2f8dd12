# SPDX-License-Identifier: BSD-3-Clause
"""A node reads its own nodes.conf, whatever name it announces."""
import pathlib

import pytest

from clusters import id_of, order, start_node
from keel import keel_only, plain_only

pytestmark = [keel_only, plain_only]


@pytest.mark.parametrize("name", ["eu/node1", "eu,node1", "zone=eu", "ann's", "a,tls-port=x"])
def test_a_node_restarts_with_any_accepted_name(start, name):
    node = start_node(start, config={"cluster-announce-human-nodename": '"%s"' % name})
    order(node, "SAVECONFIG")
    assert id_of(node) == id_of(node.restart())


def test_a_name_with_a_comma_in_an_older_file_loads(start):
    node = start_node(start, config={"cluster-announce-human-nodename": "eu"})
    before = id_of(node)
    node.kill()
    node.wait_exit()
    file = pathlib.Path(node.file("nodes.conf"))
    head, tail = file.read_text().split("nodename=eu")
    file.write_text(head + "nodename=eu,node1" + tail)
    assert id_of(node.restart()) == before
