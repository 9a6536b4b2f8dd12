# SPDX-License-Identifier: BSD-3-Clause
"""Sessions and jobs, through HTTP requests to application.js."""
import contextlib
import http.client
import json
import os
import random
import subprocess
import urllib.parse
from pathlib import Path
from typing import Any

import keel  # type: ignore[import]

from .. import config
from ..clients import ErrorReply
from ..cluster import SLOTS, key_in
from ..node import Argument
from ..violation import Check, Violation
from .deployment import ShopCluster
from .service import Service, Unavailable

# Spread over the slots, so that each failover and most reshardings affect a queue.
QUEUES = [f"{{{key_in(range(start, start + 100), 'mail')}}}" for start in range(SLOTS // 16, SLOTS, SLOTS // 4)]
HANG_SECONDS = 180


def node_modules() -> Path:
    return Path(keel.npm_package("bullmq", "ioredis", "express-session", "connect-redis", "redis"), "node_modules")


class Application:
    def __init__(self, cluster: ShopCluster) -> None:
        settings = {"hosts": [node.address for node in cluster.primaries], "port": config.PORT, "password": config.PASSWORD,
                    "certificate": str(config.CERTIFICATE), "key": str(config.KEY), "queueNames": QUEUES}
        with (cluster.logs / "application.log").open("w") as log:
            self._process = subprocess.Popen(["node", Path(__file__).with_name("application.js"), json.dumps(settings)],
                                             env=os.environ | {"NODE_PATH": str(node_modules())}, stdout=subprocess.PIPE, stderr=log)
        assert self._process.stdout
        self._port = int(self._process.stdout.readline())

    def request(self, route: str, cookie: str = "", **query: str | int) -> tuple[Any, str]:
        """Returns the reply and the cookie. No request is abandoned, because a library could still send its commands later."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port, timeout=HANG_SECONDS)) as connection:
            try:
                connection.request("GET", f"/{route}?{urllib.parse.urlencode(query)}", headers={"Cookie": cookie})
                response = connection.getresponse()
                answer = json.load(response)
            except OSError as error:
                raise Violation(Check.REPLIES, f"/{route} {query}: {error!r}; see application.log") from None
        if "error" in answer:
            raise (ErrorReply if answer["fromServer"] else Unavailable)(answer["error"])
        return answer.get("reply"), response.getheader("Set-Cookie", cookie).partition(";")[0]


class Sessions(Service):
    pattern = "sess:*"
    operations_per_second = 1
    VISITORS = 100

    def __init__(self, cluster: ShopCluster, seed: int, application: Application) -> None:
        super().__init__(cluster, seed)
        self._application = application
        self._cookies: dict[int, str] = {}  # also after a logout, which must invalidate them

    def operate(self, number: int, rng: random.Random) -> None:
        visitor, other = number % self.VISITORS, rng.randrange(self.VISITORS)
        if rng.random() < 0.2:
            self._visit("logout", visitor)
            self.expected.pop(f"sess:{visitor}", None)
        else:
            self._visit("save", visitor, id=str(visitor), cart=f"item {number}")
            self.expected[f"sess:{visitor}"] = f"item {number}"
        self.check_reply(f"the cart of {other}", self._visit("cart", other), self.expected.get(f"sess:{other}"))

    def decode(self, reply: Any) -> Any:
        return json.loads(reply)["cart"]

    def _visit(self, route: str, visitor: int, **query: str) -> Any:
        reply, self._cookies[visitor] = self._application.request(route, self._cookies.get(visitor, ""), **query)
        return reply


class Jobs(Service):
    """Each job must complete with its result, and run again only after BullMQ has found it stalled. It is removed later."""
    pattern = "bull:*:job-*"
    operations_per_second = 1
    KEPT = 100

    def __init__(self, cluster: ShopCluster, seed: int, application: Application) -> None:
        super().__init__(cluster, seed)
        self._application = application

    def operate(self, number: int, rng: random.Random) -> None:
        amount = rng.randint(1, 500)
        self._request("add", number, amount=amount, delay=rng.choice([0, 0, 500]))
        self.expected[self._key(number)] = str(2 * amount)
        if number >= self.KEPT:
            self._retire(number - self.KEPT)

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "HGET", key, "returnvalue"

    def _retire(self, number: int) -> None:
        key = self._key(number)
        if key in self.expected:
            job = self._request("job", number)
            if job and job["result"] is None:
                raise Unavailable(f"{key} has not completed")
            self.check_reply(key, job and str(job["result"]), self.expected.pop(key))
            if not 1 <= job["runs"] <= 1 + job["stalls"]:
                raise Violation(Check.SHOP, f"{key} has run {job['runs']} times, and stalled {job['stalls']} times")
        self._request("remove", number)

    def _key(self, number: int) -> str:
        return f"bull:{QUEUES[number % len(QUEUES)]}:job-{number}"

    def _request(self, route: str, number: int, **query: int) -> Any:
        return self._application.request(route, "", queue=QUEUES[number % len(QUEUES)], id=f"job-{number}", **query)[0]
