"""Which schemas are the same, how they are stored, and how they refer to each other."""

import base64
import json
from concurrent.futures import ThreadPoolExecutor

from support import (
    avro,
    check,
    compact,
    field,
    fresh,
    get,
    has,
    history,
    jsonschema,
    name,
    ok,
    proto,
    record,
    reference,
    refused,
    register,
    same,
    stored,
    subject,
)

# Identity


@check
def identity_one_id_for_one_schema():
    where, bodies, ids = history(2)
    assert 0 < ids[0] < ids[1]
    same([register(where, bodies[0]), register(name(), bodies[1])], ids)
    same(get(f"/subjects/{where}/versions"), [1, 2])


@check
def identity_concurrent_registrations():
    where, shared = subject("NONE"), fresh()
    bodies = [shared if index % 2 else fresh() for index in range(16)]
    with ThreadPoolExecutor(8) as pool:
        ids = list(pool.map(lambda body: register(where, body), bodies))
    same((len(set(ids)), len(set(ids[1::2]))), (9, 1))
    same(get(f"/subjects/{where}/versions"), list(range(1, 10)))


@check
def identity_avro_spellings():
    called = name()
    inner = record(field("s", "string"), called="In")
    plain = record(field("a", inner), field("b", "In"), called=called, namespace="x.y")
    wordy = {
        "fields": [
            {"type": record(field("s", {"type": "string"}), called="In", namespace="x.y"), "name": "a"},
            field("b", "x.y.In"),
        ],
        "name": f"x.y.{called}",
        "type": "record",
    }
    where = name()
    number = register(where, {"schema": json.dumps(wordy, indent=2)})
    has(ok("POST", f"/subjects/{where}", avro(plain)), id=number, schema=compact(plain))
    same(stored(avro({"type": "string"})), '"string"')


@check
def identity_avro_stored_text():
    called = name()
    money = {"scale": 2, "precision": 9, "logicalType": "decimal", "type": "bytes"}
    sent = {
        "z": 1,
        "aliases": ["Old"],
        "doc": "ä",
        "namespace": "x",
        "name": called,
        "type": "record",
        "fields": [
            {"y": 2, "aliases": ["o"], "default": None, "doc": "d", "type": ["null", money], "name": "a"},
            field("b", {"avro.java.string": "String", "type": "string"}),
        ],
    }
    wanted = {
        "type": "record",
        "name": called,
        "namespace": "x",
        "doc": "ä",
        "fields": [
            {
                "name": "a",
                "type": ["null", {"type": "bytes", "scale": 2, "precision": 9, "logicalType": "decimal"}],
                "doc": "d",
                "default": None,
                "aliases": ["o"],
                "y": 2,
            },
            field("b", {"type": "string", "avro.java.string": "String"}),
        ],
        "z": 1,
        "aliases": ["Old"],
    }
    same(stored(avro(sent)), compact(wanted))


@check
def identity_json_keeps_the_order_of_keys():
    schema = {"type": "object", "title": name(), "properties": {"b": {}, "a": {"maximum": 12345678901234567890}}}
    same(stored({"schemaType": "JSON", "schema": json.dumps(schema, indent=2)}), compact(schema))


@check
def identity_normalize():
    called = name()
    for first, other in [
        (avro(record(called=called, a=1, b=2)), avro(record(called=called, b=2, a=1))),
        (jsonschema({"title": called, "type": "string"}), jsonschema({"type": "string", "title": called})),
        (
            proto(f"message {called} {{ int32 a = 1; N b = 2; }} message N {{}}"),
            proto(f"message {called} {{ .N b = 2; int32 a = 1; }} message N {{}}"),
        ),
    ]:
        same(register(name(), other, "?normalize=true"), register(name(), first, "?normalize=True"))


@check
def identity_protobuf_stored_text():
    called = name()
    sent = proto(
        f"// A remark.\npackage p; enum E {{A=0;}} message {called} {{ message In {{}} oneof o {{ int32 x=3; }}"
        " repeated string b=2 [deprecated=true]; map<string,E> m=1; }"
    )
    same(
        stored(sent),
        f'syntax = "proto3";\npackage p;\n\nmessage {called} {{\n  repeated string b = 2 [deprecated = true];\n'
        "  map<string, E> m = 1;\n\n  oneof o {\n    int32 x = 3;\n  }\n\n  message In {}\n}\nenum E {\n  A = 0;\n}\n",
    )


def delimited(number, data):
    data = data.encode() if isinstance(data, str) else data
    assert len(data) < 128
    return bytes([number << 3 | 2, len(data)]) + data


@check
def identity_protobuf_descriptor_in_base64():
    called, where = name(), name()
    # A FileDescriptorProto with one message that has `string a = 1`.
    message = delimited(1, called) + delimited(2, delimited(1, "a") + bytes([0x18, 1, 0x20, 1, 0x28, 9]))
    descriptor = delimited(1, "any.proto") + delimited(4, message) + delimited(12, "proto3")
    number = register(where, {"schemaType": "PROTOBUF", "schema": base64.b64encode(descriptor).decode()})
    has(ok("POST", f"/subjects/{where}", proto(f"message {called} {{ string a = 1; }}")), id=number)
    assert "string a = 1;" in get(f"/schemas/ids/{number}")["schema"]


@check
def identity_protobuf_format_serialized():
    called, where, target = name(), name(), name()
    register(target, proto(f"message {target} {{}}"))
    number = register(
        where,
        proto(f'import "t.proto"; message {called} {{ {target} a = 1; }}', references=[reference("t.proto", target)]),
    )
    for path in (f"/schemas/ids/{number}", f"/subjects/{where}/versions/latest"):
        descriptor = base64.b64decode(get(f"{path}?format=serialized")["schema"], validate=True)
        assert delimited(3, "t.proto") in descriptor, descriptor
        assert delimited(1, called) in descriptor, descriptor


# References


@check
def reference_avro():
    part, target, where = name(), name(), name()
    register(target, avro(record(field("a", "int"), called=part, namespace="x")))
    references = [reference(f"x.{part}", target)]
    body = avro(record(field("p", f"x.{part}")), references=references)
    number = register(where, body)
    has(get(f"/schemas/ids/{number}"), references=references, schema=compact(json.loads(body["schema"])))
    has(ok("POST", f"/subjects/{where}", body), id=number, references=references)
    same(get(f"/subjects/{target}/versions/1/referencedby"), [number])


@check
def reference_avro_union_diamond_and_inlined():
    base, left, right, where = name(), name(), name(), name()
    register(base, avro(record(called=base)))
    for side in (left, right):
        register(side, avro(record(field("b", base), called=side), references=[reference(base, base)]))
    register(where, avro([left, right], references=[reference(left, left), reference(right, right)]))
    # Java's serializer sends a generated class's schema with all types written out.
    has(ok("POST", f"/subjects/{left}", avro(record(field("b", record(called=base)), called=left))), version=1)


@check
def reference_protobuf_built_in_files():
    for file, kind in [
        ("google/protobuf/timestamp", "google.protobuf.Timestamp"),
        ("google/type/date", "google.type.Date"),
        ("google/protobuf/struct", "google.protobuf.Struct"),
        ("google/type/money", "google.type.Money"),
        ("confluent/type/decimal", "confluent.type.Decimal"),
    ]:
        register(name(), proto(f'import "{file}.proto"; message M {{ {kind} a = 1; }}'))


@check
def reference_protobuf_options_without_import():
    # Kafka Connect's converter writes such options.
    text = stored(
        proto('message M { int32 a = 1 [(confluent.field_meta) = {params: [{key: "connect.type", value: "int8"}]}]; }')
    )
    assert "connect.type" in text, text


@check
def reference_missing():
    target, _, _ = history(1)
    for wrong in (reference("T", name()), reference("T", target, 2)):
        refused(42201, "POST", f"/subjects/{name()}/versions", {**fresh(), "references": [wrong]})


@check
def reference_blocks_deletion():
    target, _, _ = history(1)
    where = name()
    register(where, {**fresh(), "references": [reference("T", target)]})
    refused(42206, "DELETE", f"/subjects/{target}/versions/1")
    refused(42206, "DELETE", f"/subjects/{target}")
    ok("DELETE", f"/subjects/{where}")
    ok("DELETE", f"/subjects/{target}")
    refused(42206, "DELETE", f"/subjects/{target}?permanent=true")
    ok("DELETE", f"/subjects/{where}?permanent=true")
    ok("DELETE", f"/subjects/{target}?permanent=true")
