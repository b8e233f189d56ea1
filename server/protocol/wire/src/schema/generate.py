#!/usr/bin/env python3
"""Writes Kafka's message schemas as the tables of model.rs, from the jars in a folder.

`generate.py JARS apis` prints apis.rs, and `generate.py JARS records` prints schemas.rs of highwater-contents.
`.ci/check-generated --write` runs both.
"""

import json
import re
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Schema = dict[str, Any]

NEVER = 32767
WIDTH = 120
PLAIN_TYPES = {"bool", "int8", "int16", "uint16", "int32", "int64", "float64", "uuid", "string", "bytes"}
PARTITION_NAMES = {"Partition", "Partitions", "PartitionId", "PartitionIndex", "PartitionIndexes", "Index"}
ROLES = {"topicName": "Topic", "groupId": "GroupId", "transactionalId": "TransactionalId"}
# The prefix of a coordinator's tables, and its topic.
COORDINATORS = {"GROUP": "__consumer_offsets", "TRANSACTION": "__transaction_state", "SHARE": "__share_group_state"}
# The messages without an api key, by the names of their statics.
SINGLE = {
    "LEADER_CHANGE": "LeaderChangeMessage",
    "SNAPSHOT_HEADER": "SnapshotHeaderRecord",
    "SNAPSHOT_FOOTER": "SnapshotFooterRecord",
    "KRAFT_VERSION": "KRaftVersionRecord",
    "KRAFT_VOTERS": "VotersRecord",
    "SUBSCRIPTION": "ConsumerProtocolSubscription",
    "ASSIGNMENT": "ConsumerProtocolAssignment",
}
# The fields of the common structs met so far, by the names of their constants.
COMMON: dict[str, str] = {}


def schemas(jar: str) -> Iterator[Schema]:
    archive = zipfile.ZipFile(next(Path(sys.argv[1]).glob(f"kafka-{jar}-[0-9]*.jar")))
    for name in archive.namelist():
        if re.fullmatch(r"common/(message|metadata)/\w+\.json", name):
            schema = json.loads(re.sub(r"(?m)^\s*//.*$", "", archive.read(name).decode()))
            if schema["validVersions"] != "none":
                yield schema


def versions(text: str) -> tuple[int, int]:
    """The first and the last of "3", "3+" or "3-5"."""
    first, _, last = text.rstrip("+").partition("-")
    return int(first), NEVER if text.endswith("+") else int(last or first)


def is_of_api(schema: Schema) -> bool:
    return schema["type"] in ("request", "response")


def role(field: Schema, kind: str, schema: Schema) -> str | None:
    name = field["name"]
    for suffix in ("ErrorCode", "ErrorMessage"):
        if name.endswith(suffix):
            return suffix
    if (kind, name) in (("String", "Topic"), ("String", "TopicName"), ("Uuid", "TopicId")):
        return "Topic"
    if kind == "String":
        other = "CoordinatorKey" if schema["name"] == "FindCoordinatorRequest" else None
        return ROLES.get(field.get("entityType", ""), other)
    return "Partition" if kind == "Int32" and name in PARTITION_NAMES else None


def default(field: Schema, schema: Schema) -> str:
    text = str(field.get("default", -1 if field["type"] == "int64" and is_of_api(schema) else 0))
    if text == "null" and "tag" in field:
        return ".null_by_default()"
    number = int(text, 0) if re.fullmatch(r"-?(0x[0-9a-f]+|\d+)", text) else int(text.lower() == "true")
    return f".default({number})" if number else ""


def field_text(field: Schema, schema: Schema, has_roles: bool) -> str:
    assert "flexibleVersions" not in field, field
    name = field["name"] if is_of_api(schema) else field["name"][0].lower() + field["name"][1:]
    element = field["type"].removeprefix("[]").replace("records", "bytes")
    kind = element.capitalize() if element in PLAIN_TYPES else "Struct"
    text = f'{"array" if field["type"].startswith("[]") else "field"}("{name}", {kind})'
    first, last = versions(field.get("versions") or field["taggedVersions"])
    text += f".since({first})" if first > 0 else ""
    text += f".until({last})" if last < NEVER else ""
    if "nullableVersions" in field:
        since, until = versions(field["nullableVersions"])
        # The null marker and the JSON of a record do not depend on the version.
        assert (since <= first and until >= last) or (is_of_api(schema) and not field["type"][0].isupper()), field
        text += f".nullable_since({since})" if since > first else ".nullable()"
    if "tag" in field:
        assert versions(field["taggedVersions"]) == (first, last), field
        text += f".tagged({field['tag']})"
        has_roles = False
    text += default(field, schema)
    if has_roles and (found := role(field, kind, schema)):
        text += f".role({found})"
    if "fields" in field:
        text += f".of({fields_text(field['fields'], schema, has_roles)})"
    elif kind == "Struct":
        text += f".of({common(element, schema, has_roles)})"
    return text


def fields_text(fields: list[Schema], schema: Schema, has_roles: bool) -> str:
    """A slice of fields. Short fields share a line, which leaves room for the indentation."""
    lines: list[str] = []
    for field in fields:
        text = field_text(field, schema, has_roles) + ","
        if lines and "\n" not in lines[-1] + text and len(lines[-1] + text) < WIDTH - 20:
            lines[-1] += f" {text}"
        else:
            lines.append(text)
    text = "\n".join(lines)
    is_short = "\n" not in text and len(text) < WIDTH // 2
    return f"&[{text.removesuffix(',')}]" if is_short else f"&[\n{indented(text)}\n]"


def indented(text: str) -> str:
    return re.sub(r"(?m)^", "    ", text)


def common(type_name: str, schema: Schema, has_roles: bool) -> str:
    """The name of the constant for a struct that the schema defines once for several fields."""
    struct = next(struct for struct in schema["commonStructs"] if struct["name"] == type_name)
    fields = fields_text(struct["fields"], schema, has_roles)
    name = re.sub(r"(?<!^)(?=[A-Z])", "_", type_name).upper()
    while COMMON.setdefault(name, fields) != fields:
        name = f"OTHER_{name}"
    return name


def message(schema: Schema, response: Schema | None = None) -> str:
    name = schema["name"].removesuffix("Request")
    text = f'message({schema.get("apiKey", -1)}, "{name}", {versions(schema["validVersions"])})'
    if schema["flexibleVersions"] != "none":
        text += f".flexible_since({versions(schema['flexibleVersions'])[0]})"
    text += f".of({fields_text(schema['fields'], schema, is_of_api(schema))})"
    if response:
        assert response["flexibleVersions"] == schema["flexibleVersions"], name
        text += f".response({fields_text(response['fields'], response, True)})"
    return text


def print_table(name: str, about: str, jar: str, schema_type: str) -> None:
    named = {schema["name"]: schema for schema in schemas(jar)}
    chosen = [schema for schema in named.values() if schema["type"] == schema_type]
    visibility = "pub(super)" if schema_type == "request" else "pub"
    print(f"/// {about}, by ascending api key.\n#[rustfmt::skip]\n{visibility} static {name}: &[Message] = &[")
    for schema in sorted(chosen, key=lambda schema: schema["apiKey"]):
        if schema_type != "request":
            print(indented(f"{message(schema)},"))
        elif {"broker", "controller"} & set(schema.get("listeners", [])):
            print(indented(f"{message(schema, named[schema['name'].replace('Request', 'Response')])},"))
    print("];\n")


def main() -> None:
    print("// Written by generate.py in highwater-wire's src/schema, from Kafka's message schemas; not edited by hand.")
    if sys.argv[2] == "apis":
        print("use super::model::{Field, Kind::*, Message, Role::*, array, field, message};\n")
        print_table("APIS", "The APIs of brokers and controllers", "clients", "request")
    else:
        print("use highwater_wire::schema::{Field, Kind::*, Message, array, field, message};\n")
        print_table("METADATA", "The records of the metadata log", "metadata", "metadata")
        for prefix, topic in COORDINATORS.items():
            for part in ("key", "value"):
                jar = f"{prefix.lower()}-coordinator"
                print_table(f"{prefix}_{part.upper()}S", f"The {part}s of `{topic}`", jar, f"coordinator-{part}")
        named = {schema["name"]: schema for schema in schemas("clients")}
        for static, name in SINGLE.items():
            print(f"#[rustfmt::skip]\npub static {static}: Message = {message(named[name])};\n")
    for constant, fields in COMMON.items():
        print(f"#[rustfmt::skip]\nconst {constant}: &[Field] = {fields};\n")


main()
