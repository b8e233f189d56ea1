#!/usr/bin/env python3
"""Writes shapes.rs: how the request of every API is encoded, from the message schemas in Kafka's clients jar.

    .ci/check-generated --write
"""
import json
import re
import sys
import zipfile

FIXED = {"bool": 1, "int8": 1, "int16": 2, "uint16": 2, "int32": 4, "uint32": 4, "int64": 8, "float64": 8, "uuid": 16}
MAX = 32767


def versions(text):
    """(lowest, highest) of "3", "3+", "3-5"; None of "none"."""
    if text in (None, "none"):
        return None
    if text.endswith("+"):
        return int(text[:-1]), MAX
    first, _, last = text.partition("-")
    return int(first), int(last or first)


def shape(type_name, field, structs, within):
    if type_name.startswith("[]"):
        return f"Array(&{shape(type_name[2:], field, structs, within)})"
    if type_name in FIXED:
        return f"Fixed({FIXED[type_name]})"
    if type_name == "string":
        return "Text"
    if type_name in ("bytes", "records"):
        return "Binary"
    name = "Nullable" if versions(field.get("nullableVersions")) and field["type"] == type_name else "Struct"
    return f"{name}({struct(field.get('fields') or structs[type_name], structs, within)})"


def struct(fields, structs, within):
    """The fields of a struct that is sent in the versions `within`.

    The walk only skips fields of a fixed size, so neighbours with the same versions become one field.
    """
    lines = []  # (versions, tag, shape), where the shape of an untagged fixed size is its number of bytes
    for field in fields:
        first, last = versions(field["versions"]) or (MAX, 0)
        present = max(first, within[0]), min(last, within[1])
        if present[0] > present[1]:
            continue
        tag = field["tag"] if versions(field.get("taggedVersions")) else None
        if tag is not None or field["type"] not in FIXED:
            lines.append((present, tag, shape(field["type"], field, structs, present)))
        elif lines and lines[-1][0] == present and isinstance(lines[-1][2], int):
            lines[-1] = (present, None, lines[-1][2] + FIXED[field["type"]])
        else:
            lines.append((present, None, FIXED[field["type"]]))
    return f"&[{''.join(line(*each, within) for each in lines)}]"


def line(present, tag, wire, within):
    if isinstance(wire, int):
        wire = f"Fixed({wire})"
    if tag is not None:
        return f"tagged({tag}, {wire}),"
    if present == within:
        return f"always({wire}),"
    if present[1] == within[1]:
        return f"from({present[0]}, {wire}),"
    return f"between({present[0]}, {present[1]}, {wire}),"


def main():
    jar = zipfile.ZipFile(sys.argv[1])
    requests = []
    for name in jar.namelist():
        if re.fullmatch(r"common/message/\w+Request\.json", name):
            text = jar.read(name).decode()
            message = json.loads(re.sub(r"(?m)^\s*//.*$", "", text))
            has_listener = {"broker", "controller"} & set(message.get("listeners", []))
            if message["validVersions"] != "none" and has_listener:
                requests.append(message)
    print("// Written by generate.py from Kafka's message schemas; not edited by hand.")
    print("use super::schema::Shape::*;")
    print("use super::schema::{RequestShape, always, between, from, request, tagged};\n")
    print("/// Every request that a broker or a controller may be sent, by ascending api key.")
    print("pub(super) static SHAPES: &[RequestShape] = &[")
    for message in sorted(requests, key=lambda m: m["apiKey"]):
        structs = {s["name"]: s["fields"] for s in message.get("commonStructs", [])}
        flexible = versions(message["flexibleVersions"])
        fields = struct(message["fields"], structs, (versions(message["validVersions"])[0], MAX))
        print(f"    // {message['name']}")
        print(f"    request({message['apiKey']}, {flexible[0] if flexible else MAX}, {fields}),")
    print("];")


main()
