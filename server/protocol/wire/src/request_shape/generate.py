#!/usr/bin/env python3
"""Writes shapes.rs: how the request of every API is encoded, and its refusal as a whole, from the message schemas in Kafka's clients jar.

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


def shape(type_name, field, structs):
    if type_name.startswith("[]"):
        return f"Array(&{shape(type_name[2:], field, structs)})"
    if type_name in FIXED:
        return f"Fixed({FIXED[type_name]})"
    if type_name == "string":
        return "Text"
    if type_name in ("bytes", "records"):
        return "Binary"
    fields = field.get("fields") or structs[type_name]
    name = "Nullable" if versions(field.get("nullableVersions")) and field["type"] == type_name else "Struct"
    return f"{name}(&[{''.join(line(f, structs) for f in fields)}])"


def line(field, structs):
    present = versions(field["versions"])
    tagged = versions(field.get("taggedVersions"))
    if present is None:
        return ""
    wire = shape(field["type"], field, structs)
    if tagged:
        return f"tagged({field['tag']}, {wire}),"
    if present[1] == MAX:
        return f"{'always(' if present[0] == 0 else f'from({present[0]}, '}{wire}),"
    return f"between({present[0]}, {present[1]}, {wire}),"


def blank(field):
    """A field of a response that says nothing but its error."""
    present = versions(field["versions"])
    if present is None or versions(field.get("taggedVersions")):
        return ""
    name, type_name = field["name"], field["type"]
    if name in ("ErrorCode", "ErrorMessage"):
        kind = name
    elif type_name in FIXED:
        kind = f"Zeros({FIXED[type_name]})"
    elif type_name == "string":
        kind = "NoText"
    elif type_name.startswith("[]") or type_name in ("bytes", "records"):
        kind = "NoElements"
    else:
        assert field["nullableVersions"] == field["versions"], name
        kind = "Null"
    return f"({present[0]}, {'i16::MAX' if present[1] == MAX else present[1]}, {kind}), "


def schema(jar, name):
    return json.loads(re.sub(r"(?m)^\s*//.*$", "", jar.read(name).decode()))


def main():
    jar = zipfile.ZipFile(sys.argv[1])
    requests = []
    for name in jar.namelist():
        if re.fullmatch(r"common/message/\w+Request\.json", name):
            message = schema(jar, name)
            if message["validVersions"] != "none" and {"broker", "controller"} & set(message.get("listeners", [])):
                requests.append(message)
    print("// Written by generate.py from Kafka's message schemas; not edited by hand.")
    requests.sort(key=lambda m: m["apiKey"])
    print("use super::schema::Blank::*;")
    print("use super::schema::Shape::*;")
    print("use super::schema::{RefusalShape, RequestShape, always, between, from, request, tagged};\n")
    print("/// Every request that a broker or a controller may be sent, by ascending api key.")
    print("pub(super) static SHAPES: &[RequestShape] = &[")
    for message in requests:
        structs = {s["name"]: s["fields"] for s in message.get("commonStructs", [])}
        flexible = versions(message["flexibleVersions"])
        fields = "".join(line(f, structs) for f in message["fields"])
        api = f"{message['apiKey']}, {json.dumps(message['name'].removesuffix('Request'))}, {versions(message['validVersions'])}"
        print(f"    request({api}, {flexible[0] if flexible else MAX}, &[{fields}]),")
    print("];\n")
    print("/// The responses that have an error code for the whole request, with their api keys.")
    print("#[rustfmt::skip]")
    print("pub(super) static REFUSALS: &[(i16, RefusalShape)] = &[")
    for message in requests:
        fields = schema(jar, f"common/message/{message['name'].removesuffix('Request')}Response.json")["fields"]
        if any(field["name"] == "ErrorCode" for field in fields):
            print(f"    ({message['apiKey']}, &[{''.join(map(blank, fields)).removesuffix(', ')}]),")
    print("];")


main()
