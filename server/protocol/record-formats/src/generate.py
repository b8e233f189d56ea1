#!/usr/bin/env python3
"""Writes schemas.rs: the records of Kafka's internal topics and of the metadata log, from the schemas in Kafka's jars.

    .ci/check-generated --write
"""
import glob
import json
import re
import sys
import zipfile

MAX = 32767
SCALARS = {
    "bool": "Bool", "int8": "Int8", "int16": "Int16", "uint16": "Uint16", "int32": "Int32",
    "int64": "Int64", "float64": "Float64", "uuid": "Uuid", "string": "Text", "bytes": "Binary",
}
# Name of the table, what its schemas are for, the jar, and the names of the messages.
TABLES = [
    ("METADATA", "Records of the metadata log, by api key.", "kafka-metadata", lambda m: m["type"] == "metadata"),
    ("GROUP_KEYS", "Keys of `__consumer_offsets`.", "kafka-group-coordinator", lambda m: m["type"] == "coordinator-key"),
    ("GROUP_VALUES", "Values of `__consumer_offsets`.", "kafka-group-coordinator", lambda m: m["type"] == "coordinator-value"),
    ("TRANSACTION_KEYS", "Keys of `__transaction_state`.", "kafka-transaction-coordinator", lambda m: m["type"] == "coordinator-key"),
    ("TRANSACTION_VALUES", "Values of `__transaction_state`.", "kafka-transaction-coordinator", lambda m: m["type"] == "coordinator-value"),
    ("SHARE_KEYS", "Keys of `__share_group_state`.", "kafka-share-coordinator", lambda m: m["type"] == "coordinator-key"),
    ("SHARE_VALUES", "Values of `__share_group_state`.", "kafka-share-coordinator", lambda m: m["type"] == "coordinator-value"),
]
# Messages that stand alone, without an api key.
SINGLE = [
    ("LEADER_CHANGE", "LeaderChangeMessage"), ("SNAPSHOT_HEADER", "SnapshotHeaderRecord"),
    ("SNAPSHOT_FOOTER", "SnapshotFooterRecord"), ("KRAFT_VERSION", "KRaftVersionRecord"),
    ("KRAFT_VOTERS", "VotersRecord"), ("SUBSCRIPTION", "ConsumerProtocolSubscription"),
    ("ASSIGNMENT", "ConsumerProtocolAssignment"),
]
# The fields of the common structs that were met, by the names of their constants.
COMMON = {}


def versions(text):
    """(lowest, highest) of "3", "3+", "3-5"; an empty range of "none"."""
    if text in (None, "none"):
        return 1, 0
    if text.endswith("+"):
        return int(text[:-1]), MAX
    first, _, last = text.partition("-")
    return int(first), int(last or first)


def kind(type_name):
    if type_name.startswith("[]"):
        return f"Array(&{kind(type_name[2:])})"
    return SCALARS.get(type_name, "Struct")


def default(field):
    value = field.get("default")
    if value == "null":
        return ".default(Null)"
    number = 0 if value in (None, "", "false") else int(str(value), 0)
    return f".default(Number({number}))" if number else ""


def line(field, schema):
    assert "flexibleVersions" not in field, field
    newest = versions(schema["validVersions"])[1]
    name = field["name"][0].lower() + field["name"][1:]
    text = f'field("{name}", {kind(field["type"])})'
    first, last = versions(field.get("versions") or field["taggedVersions"])
    text += f".since({first})" if first > 0 else ""
    text += f".until({last})" if last < newest else ""
    if "nullableVersions" in field:
        since, until = versions(field["nullableVersions"])
        assert since <= first and until >= last, field
        text += ".nullable()"
    if "taggedVersions" in field:
        assert versions(field["taggedVersions"]) == (first, last), field
        text += f'.tagged({field["tag"]}){default(field)}'
    type_name = field["type"].removeprefix("[]")
    if "fields" in field:
        text += f'.of({lines(field["fields"], schema)})'
    elif type_name not in SCALARS:
        text += f".of({common(type_name, schema)})"
    return text


def lines(fields, schema):
    return f'&[{", ".join(line(field, schema) for field in fields)}]'


def common(type_name, schema):
    """The name of the constant for a struct that the schema defines once for several fields."""
    struct = next(struct for struct in schema["commonStructs"] if struct["name"] == type_name)
    fields = lines(struct["fields"], schema)
    name = re.sub(r"(?<!^)(?=[A-Z])", "_", type_name).upper()
    while COMMON.setdefault(name, fields) != fields:
        name = f"OTHER_{name}"
    return name


def message(m):
    text = f'message({m.get("apiKey", -1)}, "{m["name"]}", {versions(m["validVersions"])})'
    first, last = versions(m["flexibleVersions"])
    if first != 0:
        text += f".flexible_since({first})" if first <= last else ".never_flexible()"
    return f'{text}.of({lines(m["fields"], m)})'


def schemas(folder, jar):
    archive = zipfile.ZipFile(glob.glob(f"{folder}/{jar}-[0-9]*.jar")[0])
    for name in sorted(archive.namelist()):
        if re.fullmatch(r"common/(message|metadata)/\w+\.json", name):
            yield json.loads(re.sub(r"(?m)^\s*//.*$", "", archive.read(name).decode()))


def main():
    folder = sys.argv[1]
    print("// Written by generate.py from Kafka's message schemas; not edited by hand.")
    print("use super::schema::Default::*;")
    print("use super::schema::Kind::*;")
    print("use super::schema::{Field, Message, field, message};\n")
    for table, about, jar, chosen in TABLES:
        found = [m for m in schemas(folder, jar) if chosen(m) and m["validVersions"] != "none"]
        print(f"/// {about}\npub static {table}: &[Message] = &[")
        for m in sorted(found, key=lambda m: m["apiKey"]):
            print(f"{message(m)},")
        print("];\n")
    singles = {m["name"]: m for m in schemas(folder, "kafka-clients")}
    for constant, name in SINGLE:
        print(f"/// `{name}`.\npub static {constant}: Message = {message(singles[name])};\n")
    for constant, fields in COMMON.items():
        print(f"const {constant}: &[Field] = {fields};\n")


main()
