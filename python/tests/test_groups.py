"""Looking at groups, rebalancing them, and removing their members."""

import threading
from contextlib import closing

import pytest
from confluent_kafka import ShareConsumer, TopicPartition

from clients import PATIENCE_S, commit, until
from highwater import AssignedPartition, CallError, GroupOffset

pytestmark = pytest.mark.highwater(
    topics=["t:2"],
    settings={"group.consumer.heartbeat.interval.ms": 100, "group.consumer.min.heartbeat.interval.ms": 100},
)

EAGER = {"heartbeat_interval_ms": 50}
COOPERATIVE = {**EAGER, "partition_assignment_strategy": "cooperative-sticky"}
each_protocol = pytest.mark.parametrize(
    "settings", [EAGER, COOPERATIVE, {"group_protocol": "consumer"}], ids=["eager", "cooperative", "consumer"]
)


class Member:
    """A consumer that polls in its own thread, and with `commits` commits offset 1 for what it revokes."""

    def __init__(self, consumer):
        self.events, self.owned, self.commits = [], set(), False
        self._consumer, self._is_stopped = consumer, threading.Event()
        consumer.subscribe(["t"], on_assign=self._assigned, on_revoke=self._revoked, on_lost=self._lost)
        self._thread = threading.Thread(target=self._poll)
        self._thread.start()

    def stop(self):
        self._is_stopped.set()
        self._thread.join(PATIENCE_S)

    def _poll(self):
        while not self._is_stopped.is_set():
            self._consumer.poll(0.01)

    def _assigned(self, _, partitions):
        self.owned |= {it.partition for it in partitions}

    def _revoked(self, consumer, partitions):
        if partitions and self.commits:
            consumer.commit(offsets=[TopicPartition("t", it.partition, 1) for it in partitions], asynchronous=False)
        self._give_up("revoked", partitions)

    def _lost(self, _, partitions):
        self._give_up("lost", partitions)

    def _give_up(self, event, partitions):
        self.events += [(event, it.partition) for it in partitions]
        self.owned -= {it.partition for it in partitions}


@pytest.fixture
def join(clients):
    members = []

    def join(**settings):
        members.append(Member(clients.consumer(**settings)))
        return members[-1]

    yield join
    for member in members:
        member.stop()


def settle(cluster, members):
    """Waits until each member owns what the coordinator has assigned to it. The client ids are the keys."""
    group = cluster.wait_for_stable_group("g", members=len(members))
    for it in group.members:
        assigned = {partition.partition for partition in it.partitions}
        until(lambda it=it, assigned=assigned: members[it.client_id].owned == assigned)
    return group


@each_protocol
@pytest.mark.parametrize("names", ["a", "ab"])
def test_each_member_revokes_its_partitions_in_a_rebalance_and_can_commit(cluster, join, settings, names):
    members = {name: join(client_id=name, **settings) for name in names}
    before = settle(cluster, members)
    assert sorted(it.partition for member in before.members for it in member.partitions) == [0, 1]
    for member in members.values():
        member.events.clear()
        member.commits = True

    cluster.rebalance_group("g")
    after = settle(cluster, members)
    assert sorted(event for it in members.values() for event in it.events) == [("revoked", 0), ("revoked", 1)]
    assert after.offsets == [GroupOffset("t", 0, 1), GroupOffset("t", 1, 1)]
    assert after.epoch > before.epoch
    assert [it.member_id for it in after.members] == [it.member_id for it in before.members]
    assert sorted(it.partition for member in after.members for it in member.partitions) == [0, 1]
    for member in members.values():
        member.commits = False


@each_protocol
def test_only_the_evicted_member_loses_its_partitions(cluster, join, settings):
    members = {name: join(client_id=name, **settings) for name in "ab"}
    before = {it.client_id: it for it in settle(cluster, members).members}
    with pytest.raises(CallError, match=r"select 2 of the 2 .* of client 'b'"):
        cluster.evict_member("g")
    with pytest.raises(CallError, match="select 0 of the 2"):
        cluster.evict_member("g", member_id=before["a"].member_id, client_id="b")

    assert cluster.evict_member("g", client_id="b") == before["b"].member_id
    until(lambda: ("lost", before["b"].partitions[0].partition) in members["b"].events)
    after = {it.client_id: it for it in settle(cluster, members).members}
    assert after["a"].member_id == before["a"].member_id
    assert "lost" not in [event for event, _ in members["a"].events]


def test_expiring_removes_members_whose_join_is_waiting(cluster, clients, join):
    # The first member is not polled, so the others wait for it to join again.
    absent = clients.consumer(client_id="absent", **EAGER)
    absent.subscribe(["t"])
    until(absent.assignment, absent)
    join(client_id="waiting", **EAGER)
    until(lambda: len(cluster.groups()[0].members) == 2)
    [before] = cluster.groups()
    assert not before.stable
    cluster.rebalance_group("g")
    join(client_id="static", group_instance_id="one", **EAGER)
    until(lambda: [it.instance_id for it in cluster.groups()[0].members].count("one"))
    cluster.hold_requests("JoinGroup", count=1_000_000, optional=True)

    assert cluster.expire_sessions("g") == 3
    assert cluster.wait_for_stable_group("g", members=0).members == []
    cluster.clear_request_faults()


def test_expiring_forgets_a_member_id_that_was_handed_out(cluster, join):
    cluster.hold_requests("JoinGroup", client_id="dead", skip=1)
    join(client_id="dead", session_timeout_ms=300_000, **EAGER)
    cluster.wait_for_request_faults()
    assert cluster.expire_sessions("g") == 0

    members = {name: join(client_id=name, **EAGER) for name in "a"}
    settle(cluster, members)
    cluster.rebalance_group("g")
    [member] = settle(cluster, members).members
    assert member.partitions == [AssignedPartition("t", 0), AssignedPartition("t", 1)]
    cluster.clear_request_faults()


def test_a_group_without_members_has_its_offsets_and_cannot_rebalance(cluster, clients):
    assert cluster.groups() == []
    commit(clients.consumer(), 5)
    [group] = cluster.groups()
    assert (group.group, group.type, group.members, group.offsets) == ("g", "classic", [], [GroupOffset("t", 0, 5)])
    with pytest.raises(CallError, match="has no members"):
        cluster.rebalance_group("g")

    cluster.kill_broker(1)
    with pytest.raises(CallError):
        cluster.groups()


def test_a_share_group_is_stable_only_once_it_has_its_partitions(cluster):
    with closing(ShareConsumer({**cluster.client_settings, "group.id": "g"})) as consumer:
        consumer.subscribe(["t"])
        [group] = until(lambda: [it for it in cluster.groups() if it.stable and it.members], consumer)
        assert (group.type, len(group.members[0].partitions)) == ("share", 2)
        assert cluster.evict_member("g") == group.members[0].member_id
