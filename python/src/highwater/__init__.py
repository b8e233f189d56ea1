"""A real Kafka-compatible cluster for a test, with faults on demand.

with highwater.Cluster(brokers=3, topics=["orders:3"]) as cluster:
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
    cluster.kill_broker(1)
"""

from ._binary import find_binary
from ._cluster import Cluster
from ._errors import CallError, HighwaterError, HighwaterWarning, StartError
from ._types import (
    AssignedPartition,
    Broker,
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
)

__all__ = [
    "AssignedPartition",
    "Broker",
    "CallError",
    "Cluster",
    "DecodedRecord",
    "Group",
    "GroupOffset",
    "HighwaterError",
    "HighwaterWarning",
    "Member",
    "PartitionReplicas",
    "PartitionState",
    "Peer",
    "Position",
    "Record",
    "ReplicaStatus",
    "Request",
    "RequestFault",
    "RequestPartition",
    "Settings",
    "StartError",
    "State",
    "When",
    "find_binary",
]
