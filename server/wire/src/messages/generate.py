#!/usr/bin/env python3
"""Writes generated.rs: the messages of which kafka-protocol lacks a version, from the schemas in Kafka's clients jar.

.ci/check-generated --write
"""

import json
import re
import sys
import zipfile
from typing import Any

APIS = [
    "ShareFetch",
    "ShareAcknowledge",
    "WriteShareGroupState",
    "ReadShareGroupStateSummary",
    "DescribeShareGroupOffsets",
]
TYPES = {
    "bool": "bool",
    "int8": "i8",
    "int16": "i16",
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
    """`name: Type = default, from version;`, without the parts that the macro takes for granted."""
    assert "tag" not in field and present.stop == valid.stop, f"{field['name']} needs more than `structs!` has"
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
    return line + (f", from {present.start};" if present != valid else ";")


def structs(name: str, fields: list[Schema], valid: range) -> list[str]:
    """The lines of a struct, and then those of the structs in it."""
    lines, nested = [f"{name} {{"], []
    for field in fields:
        if present := versions(field["versions"], valid):
            lines.append(f"    {field_line(field, present, valid)}")
            if "fields" in field:
                nested += structs(field["type"].removeprefix("[]"), field["fields"], valid)
    return [*lines, "}", *nested]


def main() -> None:
    jar = zipfile.ZipFile(sys.argv[1])
    print("// Written by generate.py from Kafka's message schemas; not edited by hand.")
    for api in APIS:
        for name in (f"{api}Request", f"{api}Response"):
            text = jar.read(f"common/message/{name}.json").decode()
            message = json.loads(re.sub(r"(?m)^\s*//.*$", "", text))
            valid = versions(message["validVersions"], range(2**15))
            assert versions(message["flexibleVersions"], valid) == valid, f"{name} is not always flexible"
            print(f"pub mod {snake_case(name)} {{\nuse crate::messages::fields::*;\nstructs! {{")
            print("\n".join(f"        {line}" for line in structs(name, message["fields"], valid)))
            print(f"    }}\n}}\npub use {snake_case(name)}::{name};\n")
        print(f"api!({message['apiKey']}, {valid.start}..={valid.stop - 1}, {api}Request, {api}Response);\n")


main()
