"""The arguments and results of the control API, named as in its OpenAPI file."""

import base64
import datetime
import json
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

Peer = Literal["clients", "brokers", "controller"] | int
"""The other end of a link: all clients, all other brokers, the controller, or the broker with this id."""

When = Literal["before", "after"]
"""Before a request takes effect, or after that and before its response."""

Settings = Mapping[str, str | int | float | bool]
"""Kafka's configuration keys with their values."""

Content = str | bytes | Mapping[str, Any] | list[Any] | int | float | None
"""A key or a value: text, bytes, or what the topic's schema encodes, usually a dict."""


def as_text(settings: Settings) -> dict[str, str]:
    """Writes the values as a properties file would have them."""
    return {key: str(value).lower() if isinstance(value, bool) else str(value) for key, value in settings.items()}


def as_payload(data: str | bytes | None) -> object:
    """Writes a key, a value or a header for the control API."""
    return {"base64": base64.b64encode(data).decode()} if isinstance(data, (bytes, bytearray)) else data


def _json_text(value: object) -> str:
    """The text for a value of a type that JSON lacks."""
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, uuid.UUID):
        return str(value)
    raise TypeError(f"a value of the type {type(value).__name__} has no JSON form")


def as_content(data: Content) -> object:
    """Writes a key or a value for the control API, which encodes JSON by the topic's schema."""
    if data is None or isinstance(data, (str, bytes, bytearray)):
        return as_payload(data)
    return {"json": json.dumps(dict(data) if isinstance(data, Mapping) else data, default=_json_text)}


def from_content(content: str | dict[str, str] | None) -> Any:
    if isinstance(content, dict) and "json" in content:
        return json.loads(content["json"])
    return from_payload(content)


def from_payload(payload: str | dict[str, str] | None) -> bytes | None:
    if isinstance(payload, dict):
        return base64.b64decode(payload["base64"])
    return None if payload is None else payload.encode()


class Position(NamedTuple):
    """Where a record was written."""

    partition: int
    offset: int


@dataclass(frozen=True)
class Record:
    """A record. Its `timestamp` is in milliseconds since 1970, and a `value` of None is a tombstone."""

    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]


@dataclass(frozen=True)
class DecodedRecord(Record):
    """A record whose key and value are decoded, usually into a dict, if they have a schema. Others stay bytes."""

    key: Any
    value: Any


@dataclass(frozen=True)
class Broker:
    """A broker, with the host and port for its clients."""

    id: int
    address: str
    state: Literal["starting", "running", "paused", "stopped"]


@dataclass(frozen=True)
class PartitionState:
    """A partition as the controller knows it. `held` has the followers that `hold_follower` holds."""

    topic: str
    partition: int
    leader: int | None
    leader_epoch: int
    replicas: list[int]
    isr: list[int]
    held: list[int]


@dataclass(frozen=True)
class ReplicaStatus:
    """Where a replica is. `role` is such as "in_sync", `reason` such as "broker_down"; `state` has both in words."""

    broker: int
    role: str
    log_end_offset: int | None
    behind: int | None
    out_of_sync_ms: int | None
    reason: str | None
    state: str


@dataclass(frozen=True)
class PartitionReplicas:
    """A partition as the brokers of its replicas know it."""

    topic: str
    partition: int
    leader: int | None
    leader_epoch: int
    high_watermark: int | None
    min_insync_replicas: int | None
    is_healthy: bool
    replicas: list[ReplicaStatus]


@dataclass(frozen=True)
class RequestFault:
    """A fault that will affect `remaining` more requests."""

    api: str
    kind: Literal["fail", "delay", "disconnect", "hold"]
    remaining: int


@dataclass(frozen=True)
class State:
    """The brokers, the partitions, the request faults that are left, and the number of requests being held."""

    brokers: list[Broker]
    partitions: list[PartitionState]
    request_faults: list[RequestFault]
    held_requests: int = 0

    def partition(self, topic: str, partition: int) -> PartitionState:
        """Picks one of the partitions. Raises KeyError if there is no such partition."""
        for found in self.partitions:
            if (found.topic, found.partition) == (topic, partition):
                return found
        raise KeyError(f"{topic}-{partition}")


@dataclass(frozen=True)
class AssignedPartition:
    """A partition that is assigned to a member."""

    topic: str
    partition: int


@dataclass(frozen=True)
class Member:
    """A member of a group. `instance_id` is the group.instance.id of a static member."""

    member_id: str
    client_id: str
    instance_id: str | None
    partitions: list[AssignedPartition]


@dataclass(frozen=True)
class GroupOffset:
    """A group's committed offset in a partition."""

    topic: str
    partition: int
    offset: int


@dataclass(frozen=True)
class Group:
    """A group as its coordinator knows it.

    Attributes:
        epoch: The group epoch, or the generation of a classic group. Increases with each rebalance.
        stable: Whether every member has been sent its assignment, and no further round of a rebalance is due.
        offsets: The committed offsets, without those of open transactions.
    """

    group: str
    type: Literal["classic", "consumer", "share", "streams"]
    epoch: int
    stable: bool
    members: list[Member]
    offsets: list[GroupOffset]


@dataclass(frozen=True)
class RequestPartition:
    """A partition in a request.

    Attributes:
        offset: The offset that the request fetches or commits, at which Produce has written its first record, or that
            OffsetFetch or ListOffsets has found.
        records: In Produce, the number of records. In Fetch, how many offsets the response covers.
        error: Kafka's name of the partition's error in the response.
    """

    topic: str
    partition: int
    offset: int | None
    records: int | None
    error: str | None


@dataclass(frozen=True)
class Request:
    """A request of a client.

    `==` compares the fields from `broker` to `fault`, so a retry can equal its first attempt. `id` tells them apart.

    Attributes:
        topics: The first 16 topics that it names.
        error: Kafka's name of the first error in its response. None without an error, and while there is no response.
        fault: The request fault that it met.
        id: Its number in the log, from 1.
        time: When the broker began to handle it, in milliseconds since 1970.
        commit: In EndTxn, True for a commit and False for an abort.
        answered: Whether the response has been passed to the connection. Stays False if the connection was closed
            instead, and for Produce with acks=0.
        partitions: The first 64 partitions that it names.
        acks: In Produce, 0, 1, or -1 for all.
    """

    broker: int
    api: str
    version: int
    client_id: str | None
    topics: list[str]
    error: str | None
    fault: Literal["fail", "delay", "disconnect", "hold"] | None
    id: int = field(default=0, compare=False)
    time: int = field(default=0, compare=False)
    group: str | None = field(default=None, compare=False)
    transactional_id: str | None = field(default=None, compare=False)
    commit: bool | None = field(default=None, compare=False)
    answered: bool = field(default=False, compare=False)
    partitions: list[RequestPartition] = field(default_factory=list, compare=False)
    acks: int | None = field(default=None, compare=False)
