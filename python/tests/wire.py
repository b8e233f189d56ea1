"""A Produce request for several partitions. Java's client sends those, but librdkafka sends one for each partition."""

import socket
import struct

from clients import PATIENCE_S

PRODUCE = 0
VERSION = 3


def produce_to_partitions(address: str, topic: str, values: dict[int, bytes]) -> dict[int, int]:
    """Sends a short value to each partition, with acks=all, and returns their error codes."""
    name = struct.pack(">h", len(topic)) + topic.encode()
    # The header without a client id; no transactional id, acks, the time-out, and one topic.
    request = struct.pack(">hhih", PRODUCE, VERSION, 1, -1) + struct.pack(">hhii", -1, -1, 30_000, 1) + name
    request += struct.pack(">i", len(values))
    for partition, value in values.items():
        request += struct.pack(">i", partition) + sized(batch(value))

    host, port = address.split(":")
    with socket.create_connection((host, int(port)), PATIENCE_S) as connection, connection.makefile("rb") as reader:
        connection.sendall(sized(request))
        response = reader.read(int.from_bytes(reader.read(4), "big"))
    # Between the correlation id, the topic and two counts at the start, and the throttle time at the end.
    partitions = struct.iter_unpack(">ihqq", response[12 + len(name) : -4])
    return {partition: code for partition, code, _offset, _time in partitions}


def batch(value: bytes) -> bytes:
    """A batch of one record without a key. A length below 64 is a varint of one byte, and -1 is the byte 1."""
    record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + bytes([0])
    checked = struct.pack(">hiqqqhii", 0, 0, -1, -1, -1, -1, -1, 1) + bytes([2 * len(record)]) + record
    return struct.pack(">q", 0) + sized(struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)


def sized(content: bytes) -> bytes:
    return struct.pack(">i", len(content)) + content


def crc32c(content: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in content:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF
