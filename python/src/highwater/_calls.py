"""One method for each operation of server/tools/test-cluster/openapi.json, with its name and its parameters."""

import dataclasses
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from typing import Any, Literal, overload

from ._types import (
    AssignedPartition,
    Broker,
    Content,
    DecodedRecord,
    Group,
    GroupOffset,
    Member,
    PartitionReplicas,
    PartitionState,
    Peer,
    Position,
    Record,
    ReplicaStatus,
    Request,
    RequestFault,
    RequestPartition,
    Settings,
    State,
    When,
    as_content,
    as_payload,
    as_text,
    from_content,
    from_payload,
)

type _Result = (
    AssignedPartition
    | Broker
    | Group
    | GroupOffset
    | Member
    | PartitionReplicas
    | PartitionState
    | ReplicaStatus
    | Request
    | RequestFault
    | RequestPartition
)

# The fields that are lists of further results.
_NESTED: dict[tuple[type, str], Any] = {
    (Group, "members"): Member,
    (Group, "offsets"): GroupOffset,
    (Member, "partitions"): AssignedPartition,
    (PartitionReplicas, "replicas"): ReplicaStatus,
    (Request, "partitions"): RequestPartition,
}


def _parse[T: _Result](kind: type[T], objects: list[dict[str, Any]]) -> list[T]:
    """Ignores unknown fields and defaults newer ones, since the binary from HIGHWATER_BIN may be of another release."""
    names = {field.name for field in dataclasses.fields(kind)}

    def parse_field(name: str, value: Any) -> Any:
        return _parse(_NESTED[kind, name], value) if (kind, name) in _NESTED else value

    return [kind(**{name: parse_field(name, fields[name]) for name in names & fields.keys()}) for fields in objects]


class Calls(ABC):
    """The calls of the control API."""

    @abstractmethod
    def _request(self, method: str, call: str, body: dict[str, object] | None) -> Any:
        """Makes one HTTP request, and returns the JSON of its answer."""

    def _post(self, call: str, **fields: object) -> Any:
        return self._request("POST", call, {name: value for name, value in fields.items() if value is not None})

    # Brokers and links

    def stop_broker(self, broker: int) -> None:
        """Stops a broker cleanly. Returns when other replicas lead its partitions and its port refuses connections."""
        self._post("stop_broker", broker=broker)

    def kill_broker(self, broker: int) -> None:
        """Stops a broker as a crash would: it sends and writes nothing more.

        Returns when the other brokers know of the new leaders, unless its link to the controller is cut.
        With `kafka_timing`, returns as soon as the broker is dead, so that your clients meet the outage.
        """
        self._post("kill_broker", broker=broker)

    def wait_for_failover(self) -> None:
        """Waits until the killed brokers are fenced and other replicas lead. Needed only with `kafka_timing`."""
        self._post("wait_for_failover")

    def start_broker(self, broker: int) -> None:
        """Starts a stopped or killed broker with the same port and data.

        Returns when the broker is ready and has rejoined its ISRs, except where another fault prevents that.
        """
        self._post("start_broker", broker=broker)

    def pause_broker(self, broker: int) -> None:
        """Freezes a broker. Its connections stay open, and the controller fences it after broker.session.timeout.ms."""
        self._post("pause_broker", broker=broker)

    def resume_broker(self, broker: int) -> None:
        """Unfreezes a paused broker, and waits for it to rejoin its ISRs as `start_broker` does."""
        self._post("resume_broker", broker=broker)

    def cut_link(self, broker: int, peer: Peer) -> None:
        """Holds all bytes between a broker and a peer, both ways, as a network that drops packets does."""
        self._post("cut_link", broker=broker, peer=peer)

    def delay_link(self, broker: int, peer: Peer, ms: int) -> None:
        """Delays all bytes between a broker and a peer by `ms` each way. 0 ends the delay."""
        self._post("delay_link", broker=broker, peer=peer, ms=ms)

    def heal_links(self) -> None:
        """Ends every cut and delay of a link. Returns when the brokers are back in every ISR that they can join."""
        self._post("heal_links")

    # Partitions and coordinators

    def create_topic(
        self,
        topic: str,
        *,
        partitions: int | None = None,
        replicas: int | None = None,
        settings: Settings | None = None,
    ) -> None:
        """Creates a topic, by default with num.partitions and default.replication.factor."""
        self._post(
            "create_topic", topic=topic, partitions=partitions, replicas=replicas, settings=as_text(settings or {})
        )

    def move_leader(self, topic: str, partition: int, *, broker: int | None = None) -> int:
        """Makes `broker`, or else any other suitable one, the leader and the preferred leader. Returns its id.

        If the broker has no replica of the partition, the current leader's replica is reassigned to it.
        """
        return int(self._post("move_leader", topic=topic, partition=partition, broker=broker)["broker"])

    def find_coordinator(self, *, group: str | None = None, transactional_id: str | None = None) -> int:
        """Returns the id of the broker that coordinates either a group or a transactional id."""
        return int(self._post("find_coordinator", group=group, transactional_id=transactional_id)["broker"])

    def move_coordinator(
        self, *, group: str | None = None, transactional_id: str | None = None, broker: int | None = None
    ) -> int:
        """Moves the coordinator of either a group or a transactional id, and of all that share its partition.

        The new coordinator is `broker`, or else any other suitable one. Returns its id when it has loaded its state.
        """
        answer = self._post("move_coordinator", group=group, transactional_id=transactional_id, broker=broker)
        return int(answer["broker"])

    def hold_follower(self, topic: str, partition: int, broker: int) -> None:
        """Keeps a follower from fetching a partition. Returns when it has left the ISR."""
        self._post("hold_follower", topic=topic, partition=partition, broker=broker)

    def release_follower(self, topic: str, partition: int, broker: int) -> None:
        """Lets a held follower fetch again. Returns when it is back in the ISR, unless another fault keeps it out."""
        self._post("release_follower", topic=topic, partition=partition, broker=broker)

    # Groups

    def groups(self) -> list[Group]:
        """All groups with their members and committed offsets, sorted by id."""
        return _parse(Group, self._request("GET", "groups", None)["groups"])

    def wait_for_stable_group(self, group: str, *, members: int | None = None) -> Group:
        """Returns the group once no rebalance is under way, and it has exactly `members` members, or at least one.

        A consumer takes part in a rebalance only while it is polled, so poll in another thread or process.
        """
        return _parse(Group, [self._post("wait_for_stable_group", group=group, members=members)])[0]

    def rebalance_group(self, group: str) -> None:
        """Begins an orderly rebalance, and returns without waiting for the members.

        Each consumer revokes all its partitions, and then gets a new assignment. Kafka Streams, share consumers and
        cooperative assignors other than cooperative-sticky keep their assignments.
        """
        self._post("rebalance_group", group=group)

    def evict_member(self, group: str, *, member_id: str | None = None, client_id: str | None = None) -> str:
        """Removes one member as if its session had timed out, and returns its member id.

        Raises CallError unless exactly one member matches `member_id` and `client_id`, as far as they are given.
        """
        return str(self._post("evict_member", group=group, member_id=member_id, client_id=client_id)["member_id"])

    def expire_sessions(self, group: str) -> int:
        """Removes every member of a group as if its session had timed out. Returns how many there were."""
        return int(self._post("expire_sessions", group=group)["members"])

    # Requests

    def fail_requests(
        self,
        api: str,
        error: str | int,
        *,
        when: When = "before",
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: int | None = None,
        count: int = 1,
        skip: int = 0,
        optional: bool = False,
    ) -> None:
        """Answers the next `count` matching requests of clients with an error.

        Args:
            api: Kafka's name of the API, such as Produce or OffsetCommit. Metadata matches only if it names topics.
            error: Kafka's name of the error, such as NOT_LEADER_OR_FOLLOWER, or its code.
            when: With "before" the requests are not carried out. With "after" they are, and fail all the same;
                a request that the broker itself refuses then does not match.
            topic: Only requests that name this topic. The rest of such a request is served as usual.
            partition: Only requests that name this partition of the topic.
            group: Only requests that name this group.
            transactional_id: Only requests that name this transactional id.
            client_id: Only requests with this client id.
            broker: Only requests to this broker.
            count: How many requests are affected.
            skip: How many matching requests pass first. 2 selects the third.
            optional: Do not report the fault if no request triggers it.
        """
        match = {"api": api, "topic": topic, "partition": partition, "client_id": client_id, "broker": broker}
        self._post(
            "fail_requests",
            **match,
            group=group,
            transactional_id=transactional_id,
            count=count,
            skip=skip or None,
            optional=optional,
            error=error,
            when=when,
        )

    def delay_requests(
        self,
        api: str,
        ms: int,
        *,
        when: When = "before",
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: int | None = None,
        count: int = 1,
        skip: int = 0,
        optional: bool = False,
    ) -> None:
        """Delays the next `count` matching requests by `ms`, and with them the later requests of their connections.

        Requests match as in `fail_requests`. With `when="after"` they take effect, and their responses are delayed.
        """
        match = {"api": api, "topic": topic, "partition": partition, "client_id": client_id, "broker": broker}
        self._post(
            "delay_requests",
            **match,
            group=group,
            transactional_id=transactional_id,
            count=count,
            skip=skip or None,
            optional=optional,
            ms=ms,
            when=when,
        )

    def disconnect_requests(
        self,
        api: str,
        *,
        when: When = "before",
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: int | None = None,
        count: int = 1,
        skip: int = 0,
        optional: bool = False,
    ) -> None:
        """Closes the connection of the next `count` matching requests, without a response.

        Requests match as in `fail_requests`. With `when="after"` they take effect first.
        """
        match = {"api": api, "topic": topic, "partition": partition, "client_id": client_id, "broker": broker}
        self._post(
            "disconnect_requests",
            **match,
            group=group,
            transactional_id=transactional_id,
            count=count,
            skip=skip or None,
            optional=optional,
            when=when,
        )

    def hold_requests(
        self,
        api: str,
        *,
        when: When = "before",
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: int | None = None,
        count: int = 1,
        skip: int = 0,
        optional: bool = False,
    ) -> None:
        """Holds the next `count` matching requests, and the later ones of their connections, without a time limit.

        Requests match as in `fail_requests`. With `when="after"` they take effect, and their responses are held.
        `release_requests` and `drop_requests` end the hold.
        """
        match = {"api": api, "topic": topic, "partition": partition, "client_id": client_id, "broker": broker}
        self._post(
            "hold_requests",
            **match,
            group=group,
            transactional_id=transactional_id,
            count=count,
            skip=skip or None,
            optional=optional,
            when=when,
        )

    def wait_for_held_requests(self, *, count: int = 1) -> None:
        """Returns when at least `count` requests are being held. A connection has at most one."""
        self._post("wait_for_held_requests", count=count)

    def release_requests(self, *, error: str | int | None = None) -> int:
        """Lets the held requests go on, or fails them with `error`. Returns how many there were.

        Also removes the holds that have caught a request. Raises CallError if no request is held.
        """
        return int(self._post("release_requests", error=error)["requests"])

    def drop_requests(self) -> int:
        """As `release_requests`, but closes the connections. What has not taken effect yet never does."""
        return int(self._post("drop_requests")["requests"])

    def wait_for_request_faults(self) -> None:
        """Returns when every request fault has affected the number of requests given by its `count`."""
        self._post("wait_for_request_faults")

    def clear_request_faults(self) -> None:
        """Removes the remaining request faults, and releases the requests that are being delayed or held."""
        self._post("clear_request_faults")

    def check_request_faults(self) -> None:
        """Reports each non-optional request fault that was never triggered, even a cleared one, but only once.

        Strict mode raises CallError, and otherwise it is a warning. The end of a test, `reset` and `close` do this too.
        """
        self._post("check_request_faults")

    # Records. These calls are not affected by request faults, client link faults or ACLs.

    def produce(
        self,
        topic: str,
        value: Content = None,
        *,
        key: Content = None,
        headers: Mapping[str, str | bytes | None] | Iterable[tuple[str, str | bytes | None]] | None = None,
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> Position:
        """Writes one record with acks=all. A text is written as UTF-8, and `timestamp` is in milliseconds since 1970.

        A dict, a list or a number is encoded by the latest schema of the subject TOPIC-value or TOPIC-key.
        Without a partition, the key selects one as in the Java producer. A record without a key goes to partition 0.
        """
        pairs = headers.items() if isinstance(headers, Mapping) else headers or ()
        answer = self._post(
            "produce",
            topic=topic,
            value=as_content(value),
            key=as_content(key),
            headers=[[name, as_payload(data)] for name, data in pairs],
            partition=partition,
            timestamp=timestamp,
        )
        return Position(answer["partition"], answer["offset"])

    @overload
    def records(
        self, topic: str, *, partition: int | None = None, uncommitted: bool = False, decode: Literal[True]
    ) -> list[DecodedRecord]: ...

    @overload
    def records(
        self, topic: str, *, partition: int | None = None, uncommitted: bool = False, decode: bool = False
    ) -> list[Record]: ...

    def records(
        self, topic: str, *, partition: int | None = None, uncommitted: bool = False, decode: bool = False
    ) -> list[Any]:
        """What a consumer would read now, by partition and offset.

        With `uncommitted`, also the records of open and aborted transactions. With `decode`, a key or value that has a
        schema is decoded.
        """
        answer = self._post("records", topic=topic, partition=partition, uncommitted=uncommitted, decode=decode or None)
        return [
            (DecodedRecord if decode else Record)(
                partition=record["partition"],
                offset=record["offset"],
                timestamp=record["timestamp"],
                key=from_content(record["key"]),
                value=from_content(record["value"]),
                headers=[(name, from_payload(data)) for name, data in record["headers"]],
            )
            for record in answer["records"]
        ]

    def wait_for_committed(self, group: str, *, topic: str | None = None, partition: int | None = None) -> None:
        """Returns when a group has committed every record that the topic has now.

        Without a topic, checks every topic in which the group has a committed offset or an assigned partition, and
        waits until there is at least one such topic.
        """
        self._post("wait_for_committed", group=group, topic=topic, partition=partition)

    # Upkeep

    def roll(self, topic: str, *, partition: int | None = None) -> None:
        """Begins a new segment wherever the active one has records: in one partition, or by default in all."""
        self._post("roll", topic=topic, partition=partition)

    def compact(self, topic: str, *, partition: int | None = None) -> None:
        """Rolls and compacts the log, ignoring min.cleanable.dirty.ratio. The cleanup.policy must include compact."""
        self._post("compact", topic=topic, partition=partition)

    def apply_retention(self, topic: str, *, partition: int | None = None) -> None:
        """Rolls, and deletes what retention.ms and retention.bytes allow. The cleanup.policy must include delete."""
        self._post("apply_retention", topic=topic, partition=partition)

    def expire_transaction(self, transactional_id: str) -> None:
        """Aborts the open transaction as if it had timed out. Returns when its markers are written."""
        self._post("expire_transaction", transactional_id=transactional_id)

    # Looking

    def state(self) -> State:
        """The brokers, the partitions as the controller knows them, and the request faults that are left."""
        answer = self._request("GET", "state", None)
        return State(
            brokers=_parse(Broker, answer["brokers"]),
            partitions=_parse(PartitionState, answer["partitions"]),
            request_faults=_parse(RequestFault, answer["request_faults"]),
            held_requests=answer.get("held_requests", 0),
        )

    def replicas(self, topic: str | None = None) -> list[PartitionReplicas]:
        """Where each replica of `topic`, or of all topics, is and why it is behind, as in `highwater replicas`."""
        return _parse(PartitionReplicas, self._post("replicas", topic=topic)["partitions"])

    def requests(self) -> list[Request]:
        """The last 10,000 requests of clients, oldest first."""
        return _parse(Request, self._request("GET", "requests", None)["requests"])

    def clear_requests(self) -> None:
        """Forgets the requests that `requests` lists."""
        self._post("clear_requests")

    def reset(self) -> None:
        """Restores the cluster's initial state, on the same ports: no records, groups, faults or later topics.

        Topic ids and epochs start over, so create new clients afterwards. Also reports untriggered faults,
        as `check_request_faults` does.
        """
        self._post("reset")
