"""A cluster, and the HTTP requests to its control API."""

from __future__ import annotations

import http.client
import json
import weakref
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import urlsplit

from ._binary import find_binary
from ._calls import Calls
from ._errors import CallError, HighwaterError
from ._process import Process
from ._types import Settings, as_text

# The cluster itself gives up on a call after 25 s.
_CALL_TIMEOUT_S = 90.0

_Self = TypeVar("_Self", bound="Cluster")


class Cluster(Calls):
    """Brokers on free ports of 127.0.0.1, with their data in a temporary folder.

    They serve when the constructor returns, and end with `close`, the `with` block, this object or this process.
    Each call returns when its effect holds, and raises CallError if the cluster refuses it. Any thread may make calls.

    Args:
        brokers: How many, from 1 to 5. Their ids count from 1.
        topics: Topics to create, as `name[:partitions[:replicas]][:cleanup.policy][:key=value]...`.
        settings: Broker settings, such as `{"auto.create.topics.enable": False}`.
        log_filter: What `log` gets, such as `warn` or `debug`.

    Attributes:
        bootstrap_servers: The value of `bootstrap.servers` for clients.
        control_url: The address of the control API.
        cluster_id: The id that clients are told.
        data_dir: The temporary folder.
        pid: The process that runs all brokers.

    Raises:
        StartError: An argument is refused, or the cluster does not start for another reason.
    """

    def __init__(
        self,
        brokers: int = 1,
        *,
        topics: Iterable[str] = (),
        settings: Settings | None = None,
        log_filter: str = "info",
    ) -> None:
        if isinstance(topics, str):
            raise TypeError(f"topics takes a list, such as [{topics!r}]")
        arguments = [f"--brokers={brokers}", f"--log={log_filter}"]
        arguments += [f"--topic={topic}" for topic in topics]
        arguments += [f"--override={key}={value}" for key, value in as_text(settings or {}).items()]
        self._process = Process(find_binary(), arguments)
        self._stop = weakref.finalize(self, self._process.stop)
        ready = self._process.ready
        self.bootstrap_servers: str = ready.bootstrap_servers
        self.control_url: str = ready.control_url
        self.cluster_id: str = ready.cluster_id
        self.data_dir: Path = Path(ready.data_dir)
        self.pid: int = self._process.pid

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<highwater.Cluster {self.bootstrap_servers}>"

    def close(self) -> None:
        """Ends the cluster and removes its folder. Does nothing the second time, or in a forked child.

        Raises:
            HighwaterError: The cluster had crashed, or had to be killed.
        """
        self._stop()

    def log(self) -> str:
        """What the brokers and the controller have logged so far. It can still be read after `close`."""
        return self._process.log()

    def _request(self, method: str, call: str, body: dict[str, object] | None) -> Any:
        if not self._stop.alive:
            raise HighwaterError(f"{call}: the cluster is closed")
        url = urlsplit(self.control_url)
        content = None if body is None else json.dumps(body).encode()
        try:
            # Unlike urllib, http.client ignores the variables that name a proxy.
            with closing(http.client.HTTPConnection(url.netloc, timeout=_CALL_TIMEOUT_S)) as connection:
                connection.request(method, f"{url.path}/{call}", content, {"Content-Type": "application/json"})
                with connection.getresponse() as response:
                    status, answer = response.status, json.load(response)
        except (OSError, ValueError, http.client.HTTPException) as error:
            raise HighwaterError(self._process.explain(f"{call}: no answer from the cluster: {error}")) from error
        if status != http.client.OK:
            raise CallError(call, status, answer["error"], answer["field"])
        return answer
