"""A real Kafka-compatible cluster for a test, with faults on demand.

with highwater.Cluster(brokers=3, topics=["orders:3"]) as cluster:
    producer = Producer({"bootstrap.servers": cluster.bootstrap_servers})
    cluster.kill_broker(1)
"""

from ._binary import find_binary
from ._cluster import Cluster
from ._errors import CallError, HighwaterError, HighwaterWarning, StartError
from ._types import (
    Broker,
    DecodedRecord,
    PartitionState,
    Peer,
    Position,
    Record,
    Request,
    RequestFault,
    Settings,
    State,
    When,
)

__all__ = [
    "Broker",
    "CallError",
    "Cluster",
    "DecodedRecord",
    "HighwaterError",
    "HighwaterWarning",
    "PartitionState",
    "Peer",
    "Position",
    "Record",
    "Request",
    "RequestFault",
    "Settings",
    "StartError",
    "State",
    "When",
    "find_binary",
]
