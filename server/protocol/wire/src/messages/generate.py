#!/usr/bin/env python3
"""Writes generated.rs: the messages of `APIS`, from the schemas in Kafka's clients jar.

.ci/check-generated --write
"""

import json
import re
import sys
import zipfile
from pathlib import Path
from typing import Any

APIS = [
    "ListOffsets",
    "OffsetCommit",
    "OffsetFetch",
    "ApiVersions",
    "WriteTxnMarkers",
    "TxnOffsetCommit",
    "DescribeLogDirs",
    "DeleteGroups",
    "BrokerHeartbeat",
    "ShareFetch",
    "ShareAcknowledge",
    "AddRaftVoter",
    "WriteShareGroupState",
    "ReadShareGroupStateSummary",
    "StreamsGroupHeartbeat",
    "StreamsGroupDescribe",
    "DescribeShareGroupOffsets",
    "StreamsGroupTopologyDescriptionUpdate",
    "UnregisterController",
]
# Of these responses kafka-protocol has every version.
COMPLETE = {"OffsetCommitResponse", "OffsetFetchResponse"}
# Highwater's own tagged fields, by `Struct` or `Parent.Struct`.
OWN_FIELDS = {
    "ListOffsetsPartition": ["Waiting"],
    "ListOffsetsPartitionResponse": ["Waiting"],
    "WritableTxnMarkerTopic": ["Stamp", "Outcomes"],
    "WritableTxnMarkerPartitionResult": ["Ended"],
    "BrokerHeartbeatRequest": ["LogEnds", "Intact", "Shortages", "Handovers", "SyncTimes"],
    "BrokerHeartbeatResponse": ["Deposed", "Probe"],
    "ReadStateSummaryData.PartitionData": ["LogEpochs"],
}
# The table of Highwater's tags, in which `LogEnds` is `LOG_ENDS_TAG`.
TAGS_FILE = Path(__file__).resolve().parents[5] / "storage/types/src/tags.rs"
OWN_TAGS = {
    name.title().replace("_", ""): int(tag, 0) for name, tag in re.findall(r"(\w+)_TAG = (\w+)", TAGS_FILE.read_text())
}
TYPES = {
    "bool": "bool",
    "int8": "i8",
    "int16": "i16",
    "uint16": "u16",
    "int32": "i32",
    "int64": "i64",
    "uuid": "Uuid",
    "string": "StrBytes",
    "records": "Bytes",
}
Schema = dict[str, Any]


def versions(text: str, within: range) -> range:
    """Those of "3", "3+", "3-5" or "none" that are within the other range."""
    if text == "none":
        return range(0)
    first, _, last = text.rstrip("+").partition("-")
    end = within.stop if text.endswith("+") else int(last or first) + 1
    return range(max(int(first), within.start), min(end, within.stop))


def snake_case(name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()


def field_line(field: Schema, present: range, valid: range) -> str:
    """`tag => name: Type = default, in [versions];`, without the parts that the macro takes for granted."""
    element = field["type"].removeprefix("[]")
    rust = TYPES.get(element, element)
    if element != field["type"]:
        rust = f"Vec<{rust}>"
    default = str(field.get("default", "")).lower()
    if versions(field.get("nullableVersions", "none"), present):
        rust = f"Option<{rust}>"
        default = "" if default == "null" else "Some(Default::default())"
    line = f"{snake_case(field['name'])}: {rust}"
    if default not in ("", "0", "false"):
        line += f" = {default}"
    if "tag" in field:
        line = f"{field['tag']} => {line}"
    if present != valid:
        line += f", in [{present.start}.." + (f"={present.stop - 1}]" if present.stop < valid.stop else "]")
    return f"    {line};"


def structs(name: str, fields: list[Schema], valid: range, parent: str = "") -> list[str]:
    """The lines of a struct, and then those of the structs in it."""
    if names := OWN_FIELDS.get(f"{parent}.{name}") or OWN_FIELDS.get(name):
        own = {"type": "Opaque", "versions": "0+", "nullableVersions": "0+", "default": "null"}
        fields = [*fields, *({"name": key, "tag": OWN_TAGS[key], **own} for key in names)]
    plain: list[str] = []
    tagged: list[str] = []
    nested: list[str] = []
    for field in sorted(fields, key=lambda field: field.get("tag", -1)):
        if present := versions(field["versions"], valid):
            (tagged if "tag" in field else plain).append(field_line(field, present, valid))
            if "fields" in field:
                nested += structs(field["type"].removeprefix("[]"), field["fields"], valid, name)
    return [f"{name} {{", *plain, *(["} [", *tagged, "]"] if tagged else ["}"]), *nested]


def print_message(message: Schema) -> None:
    name, valid = message["name"], versions(message["validVersions"], range(2**15))
    lines = structs(name, message["fields"], valid)
    for common in message.get("commonStructs", []):
        lines += structs(common["name"], common["fields"], valid)
    print(f"pub mod {snake_case(name)} {{\nuse crate::messages::fields::*;\nstructs! {{")
    print("\n".join(f"        {line}" for line in lines))
    print(f"    }}\n}}\npub use {snake_case(name)}::{name};")
    # A client reads the header of an ApiVersions response before it knows the version.
    header = "1 2" if message["type"] == "request" else "0 0" if name == "ApiVersionsResponse" else "0 1"
    flexible = message["flexibleVersions"].replace("+", "..")
    print(f"message!({name}, {valid.start}..={valid.stop - 1}, flexible {flexible}, header {header});\n")


def main() -> None:
    jar = zipfile.ZipFile(sys.argv[1])
    print("// Written by generate.py from Kafka's message schemas; not edited by hand.")
    rows = []
    for api in APIS:
        for name in (f"{api}Request", f"{api}Response"):
            text = jar.read(f"common/message/{name}.json").decode()
            message = json.loads(re.sub(r"(?m)^\s*//.*$", "", text))
            if name in COMPLETE:
                print(f"pub use kafka_protocol::messages::{{{name}, {snake_case(name)}}};\n")
            else:
                print_message(message)
        rows.append(f"    {message['apiKey']}: {api}Request => {api}Response;")
    print("\n".join(["apis! {", *rows, "}"]))


main()
