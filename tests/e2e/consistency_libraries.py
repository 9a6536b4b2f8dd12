# SPDX-License-Identifier: BSD-3-Clause
"""redis-py and ioredis behind one interface, with the functions of docs/examples. consistency_ioredis.js has the same actions."""
import functools
import json
import os
import runpy
import subprocess

import pytest

from keel import ROOT, npm_package

EXAMPLES = os.path.join(ROOT, "docs", "examples")


class RedisPy:
    def __init__(self):
        redis = pytest.importorskip("redis")
        from redis.backoff import NoBackoff
        from redis.retry import Retry
        self.error = redis.RedisError
        self.has_cluster_transactions = redis.VERSION >= (6, 2)
        self.no_retries = {"retry": Retry(NoBackoff(), 0)}
        self._examples = runpy.run_path(os.path.join(EXAMPLES, "consistency.py"))
        self._clients = []

    def __getattr__(self, example):
        return self._examples[example]

    @staticmethod
    def with_connection_level(connect, level):
        """A client from connect(**options) whose connections have this level."""
        def set_level(connection):
            connection.on_connect()
            connection.send_command("CONSISTENCY", level)
            connection.read_response()
        return connect(redis_connect_func=set_level)

    def _connect(self, example, *args, **options):
        self._clients.append(self._examples[example](*args, **options))
        return self._clients[-1]

    def connect_single(self, port, options):
        return self._connect("connect_single", "127.0.0.1", port, **options)

    def connect_sentinel(self, ports, group, replicas, options):
        return self._connect("connect_sentinel", [("127.0.0.1", port) for port in ports], group, replicas, **options)

    def connect_cluster(self, ports, replicas, options):
        return self._connect("connect_cluster", [("127.0.0.1", port) for port in ports], replicas, **options)

    def close(self):
        for client in self._clients:
            if hasattr(client, "disconnect_connection_pools"):
                client.disconnect_connection_pools()
            else:
                client.connection_pool.disconnect()

    @staticmethod
    def call(client, *args):
        return client.execute_command(*args)

    @staticmethod
    def pipeline(client, commands, transaction=False):
        batch = client.pipeline(transaction=transaction)
        for command in commands:
            batch.execute_command(*command)
        return batch.execute()

    def transaction(self, client, commands):
        return self.pipeline(client, commands, transaction=True)


class IoredisError(Exception):
    pass


class Ioredis:
    error = IoredisError
    no_retries = {"autoResendUnfulfilledCommands": False}

    def __init__(self):
        environment = dict(os.environ, NODE_PATH=os.path.join(npm_package("ioredis"), "node_modules"))
        self._node = subprocess.Popen(["node", os.path.join(os.path.dirname(__file__), "consistency_ioredis.js")], env=environment,
                                      text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __getattr__(self, action):
        return functools.partial(self._run, action)

    def with_connection_level(self, connect, level):
        client = connect()
        self.set_level(client, level)
        return client

    def _run(self, *request):
        """The commandTimeout of the examples bounds the wait."""
        print(json.dumps(request), file=self._node.stdin, flush=True)
        reply = json.loads(self._node.stdout.readline())
        if "error" in reply:
            raise IoredisError(reply["error"])
        return reply["result"]

    def close(self):
        self._node.kill()
        self._node.communicate()
