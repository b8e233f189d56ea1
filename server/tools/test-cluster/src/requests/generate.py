#!/usr/bin/env python3
"""Writes messages.jsonl: the fields of every API's request and response, from the schemas in Kafka's clients jar.

schema.rs reads it, and says what each place in a line means.

    .ci/check-generated --write
"""

import json
import re
import sys
import zipfile
from typing import Any

Json = dict[str, Any]

KINDS = {"bool": "int8", "uint16": "int16", "uint32": "int32", "float64": "int64", "records": "bytes"}
PLAIN = {"int8", "int16", "int32", "int64", "uuid", "string", "bytes"}
PARTITIONS = {"Partition", "Partitions", "PartitionId", "PartitionIndex", "PartitionIndexes", "Index"}
NEVER = 32767


def versions(text: str) -> tuple[int, int]:
    """The lowest and the highest of "3", "3+", "3-5" or "none"."""
    if text == "none":
        return NEVER, NEVER
    first, _, last = text.rstrip("+").partition("-")
    return int(first), NEVER if text.endswith("+") else int(last or first)


def role(message: str, field: Json, kind: str) -> str:
    name = field["name"]
    if name.endswith("ErrorCode"):
        return "error"
    if name.endswith("ErrorMessage"):
        return "message"
    if kind == "string" and (field.get("entityType") == "topicName" or name in ("Topic", "TopicName")):
        return "topic"
    if kind == "string" and field.get("entityType") in ("groupId", "transactionalId"):
        return "group" if field["entityType"] == "groupId" else "transaction"
    if message == "FindCoordinatorRequest" and kind == "string":
        return "key"
    if kind == "uuid" and name == "TopicId":
        return "topic"
    return "partition" if kind == "int32" and name in PARTITIONS else "other"


def default(field: Json) -> int:
    """Kafka refuses with -1 for the offsets and times whose schema has no default."""
    text = str(field.get("default", -1 if field["type"] == "int64" else 0))
    return int(text, 0) if re.fullmatch(r"-?(0x)?[0-9a-f]+", text) else int(text.lower() == "true")


def fields(message: str, declared: list[Json], structs: dict[str, list[Json]]) -> list[Any]:
    found = []
    for field in declared:
        if "tag" in field:
            continue
        element = field["type"].removeprefix("[]")
        kind = KINDS.get(element, element if element in PLAIN else "struct")
        inner = fields(message, field.get("fields") or structs[element], structs) if kind == "struct" else []
        nullable_from = versions(field.get("nullableVersions", "none"))[0]
        number = default(field) if kind.startswith("int") else 0
        is_array = element != field["type"]
        present = versions(field["versions"])
        meaning = role(message, field, kind)
        found.append([field["name"], kind, is_array, present, nullable_from, meaning, number, inner])
    return found


def main() -> None:
    jar = zipfile.ZipFile(sys.argv[1])

    def read(name: str) -> Json:
        message: Json = json.loads(re.sub(r"(?m)^\s*//.*$", "", jar.read(name).decode()))
        return message

    def of(message: Json) -> list[Any]:
        structs = {it["name"]: it["fields"] for it in message.get("commonStructs", [])}
        return fields(message["name"], message["fields"], structs)

    lines = {}
    for name in jar.namelist():
        if re.fullmatch(r"common/message/\w+Request\.json", name):
            request = read(name)
            if request["validVersions"] != "none" and "broker" in request.get("listeners", []):
                response = read(name.replace("Request.json", "Response.json"))
                lines[request["apiKey"]] = [versions(request["flexibleVersions"])[0], of(request), of(response)]
    for key in range(max(lines) + 1):
        print(json.dumps(lines.get(key), separators=(",", ":")))


main()
