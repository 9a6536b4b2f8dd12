# SPDX-License-Identifier: BSD-3-Clause
"""Application clients: redis-py's cluster client, its Sentinel client, and a plain one that searches for the primary."""
import abc
import logging
import random
from typing import Any

import redis  # type: ignore[import]

from . import config
from .deployment import Deployment
from .node import Node

TIMEOUT_SECONDS = 1.5

# redis-py 4.3 logs each redirection with a traceback. It also deep-copies its cluster client when it reads the slots after a
# lost connection, which fails.
logging.getLogger("redis.cluster").disabled = True
redis.RedisCluster.__deepcopy__ = lambda client, memo: client


class Client(abc.ABC):
    """Observes the library's connections: WAIT must follow a write on its connection, and a lost reply allows a repetition."""

    def __init__(self, deployment: Deployment) -> None:
        self.lost_replies = 0
        self._deployment = deployment
        self._library: Any = None
        self._last_connection: Any = None
        self._transport: dict[str, Any] = {"socket_timeout": TIMEOUT_SECONDS, "decode_responses": True}
        if deployment.options.tls:
            self._transport |= {"ssl": True, "ssl_certfile": str(config.CERTIFICATE), "ssl_keyfile": str(config.KEY),
                                "ssl_ca_certs": str(config.CERTIFICATE)}
        self._arguments = self._transport | config.credentials(deployment.options, "app") | {"redis_connect_func": self._on_connect}

    @abc.abstractmethod
    def _connect(self) -> Any:
        """Creates the library's client object."""

    @property
    def commands(self) -> Any:
        if self._library is None:
            self._library = self._connect()
        return self._library

    def transaction(self, key: str) -> Any:
        return self.commands.pipeline(transaction=True)

    def wait(self, replicas: int, timeout_ms: int) -> int:
        connection = self._last_connection
        connection.send_command("WAIT", replicas, timeout_ms)
        return int(connection.read_response())

    def recover(self) -> None:
        """Called after a failed request."""

    def _on_connect(self, connection: Any) -> None:
        connection.on_connect()
        self._observe(connection)

    def _observe(self, connection: Any) -> None:
        def read_response(*arguments: Any, **keywords: Any) -> Any:
            self._last_connection = connection
            try:
                return type(connection).read_response(connection, *arguments, **keywords)
            except (redis.ConnectionError, redis.TimeoutError):
                self.lost_replies += 1
                raise
        connection.read_response = read_response

    def _endpoints(self, nodes: list[Node]) -> list[str]:
        """The current endpoints in random order, as service discovery returns them."""
        return [node.endpoint for node in random.sample(nodes, len(nodes))]


class PlainClient(Client):
    def _connect(self) -> Any:
        for endpoint in self._endpoints(self._deployment.servers):
            library = redis.Redis(endpoint, config.PORT, **self._arguments)
            try:
                if library.role()[0] == "master":
                    return library
            except redis.RedisError:
                pass
            library.connection_pool.disconnect()
        raise redis.ConnectionError("no server is primary")

    def recover(self) -> None:
        if self._library is not None:
            self._library.connection_pool.disconnect()
        self._library = None


class SentinelClient(Client):
    def _connect(self) -> Any:
        sentinels = [(endpoint, config.PORT) for endpoint in self._endpoints(self._deployment.sentinels)]
        arguments = self._transport | config.credentials(self._deployment.options, "default")
        return redis.Sentinel(sentinels, sentinel_kwargs=arguments).master_for(config.GROUP, **self._arguments)


class ClusterClient(Client):
    def _connect(self) -> Any:
        return redis.RedisCluster(startup_nodes=self._startup_nodes(), cluster_error_retry_attempts=1, dynamic_startup_nodes=False,
                                  reinitialize_steps=0, **self._arguments)

    def transaction(self, key: str) -> Any:
        # The cluster client has no transactions. A redirection aborts this one, and the next command updates the slot map.
        return self.commands.get_redis_connection(self.commands.get_node_from_key(key)).pipeline(transaction=True)

    def recover(self) -> None:
        if self._library is not None:
            self._library.nodes_manager.startup_nodes = {node.name: node for node in self._startup_nodes()}
            self._library.nodes_manager.initialize()

    def _on_connect(self, connection: Any) -> None:
        self._observe(connection)  # the cluster client has already authenticated

    def _startup_nodes(self) -> list[Any]:
        return [redis.cluster.ClusterNode(endpoint, config.PORT) for endpoint in self._endpoints(self._deployment.servers)]


def new_client(deployment: Deployment) -> Client:
    if deployment.options.cluster:
        return ClusterClient(deployment)
    return SentinelClient(deployment) if deployment.options.sentinels else PlainClient(deployment)
