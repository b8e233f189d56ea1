"""What each route answers, and the error codes."""

import hashlib
import json
import struct
import uuid

from support import (
    MEDIA,
    avro,
    check,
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
    send,
    subject,
)

# Routes


@check
def route_root_and_types():
    same(get("/"), {})
    same(sorted(get("/schemas/types")), ["AVRO", "JSON", "PROTOBUF"])


@check
def route_media_types():
    for media in (MEDIA, "application/vnd.schemaregistry+json", "application/json", "application/json; charset=utf-8"):
        status, answered, text = send("POST", f"/subjects/{name()}/versions", fresh(), media)
        assert status == 200, f"{media}: {status} {answered} {text}"
        assert "json" in answered, f"{media}: {status} {answered} {text}"


@check
def route_register_and_read():
    where, schema = name(), record(field("a", "int"), called=name())
    number = register(where, avro(schema))
    same(json.loads(get(f"/schemas/ids/{number}")["schema"]), schema)
    for version in ("1", "latest", "-1"):
        answer = get(f"/subjects/{where}/versions/{version}")
        has(answer, subject=where, version=1, id=number)
        same(answer.get("schemaType", "AVRO"), "AVRO")
    same(get(f"/subjects/{where}/versions"), [1])
    assert where in get("/subjects")


@check
def route_registration_returns_the_version():
    has(ok("POST", f"/subjects/{name()}/versions", fresh()), version=1)


@check
def route_every_answer_names_the_format():
    for body in (jsonschema({"title": name()}), proto(f"message {name()} {{}}")):
        where = name()
        number = register(where, body)
        for answer in (
            get(f"/schemas/ids/{number}"),
            get(f"/subjects/{where}/versions/1"),
            ok("POST", f"/subjects/{where}", body),
        ):
            has(answer, schemaType=body["schemaType"])


@check
def route_bare_schema():
    where = name()
    number = register(where, proto(f"message {name()} {{}}"))
    text = get(f"/schemas/ids/{number}")["schema"]
    same(send("GET", f"/subjects/{where}/versions/1/schema")[::2], (200, text))
    same(send("GET", f"/schemas/ids/{number}/schema")[::2], (200, text))


@check
def route_look_up():
    where, bodies, ids = history(2)
    has(ok("POST", f"/subjects/{where}", bodies[0]), subject=where, version=1, id=ids[0])
    refused(40403, "POST", f"/subjects/{where}", fresh())
    refused(40401, "POST", f"/subjects/{name()}", bodies[0])


@check
def route_lists_with_prefix_and_pages():
    prefix = name() + "-"
    for letter in "cab":
        register(prefix + letter, fresh())
    same(get(f"/subjects?subjectPrefix={prefix}"), [prefix + letter for letter in "abc"])
    same(get(f"/subjects?subjectPrefix={prefix}&offset=1&limit=1"), [prefix + "b"])


@check
def route_all_schemas():
    where = subject("NONE") + "-"
    ok("PUT", f"/config/{where}", {"compatibility": "NONE"})
    ids = [register(where, fresh()) for _ in range(2)]
    same([entry["id"] for entry in get(f"/schemas?subjectPrefix={where}")], ids)
    same([entry["version"] for entry in get(f"/schemas?subjectPrefix={where}&latestOnly=true")], [2])


@check
def route_what_clients_add():
    where = name()
    body = {**fresh(), "schemaType": "AVRO", "references": [], "metadata": None, "ruleSet": None, "later": 1}
    number = register(where, body, "?normalize=False&later=1")
    has(ok("POST", f"/subjects/{where}?normalize=False&deleted=True", {**body, "references": None}), id=number)
    get(f"/schemas/ids/{number}?subject=&fetchMaxId=false")
    get(f"/schemas/ids/{number}?subject={where}&format=")
    get("/config/")


@check
def route_probe_for_associations():
    status, _, text = send("GET", f"/associations/resources/-/{name()}?resourceType=topic&associationType=value")
    assert (status, text) == (200, "[]") or (status == 404 and "error_code" in json.loads(text)), f"{status} {text}"


@check
def route_guid():
    where, target = name(), name()
    register(target, jsonschema({"title": name()}))
    number = register(where, jsonschema({"$ref": "t.json"}, references=[reference("t.json", target)]))
    answer = get(f"/subjects/{where}/versions/1")
    digest = hashlib.md5(f"{answer['schema']}t.json{target}".encode() + struct.pack(">i", 1)).digest()
    has(answer, id=number, guid=str(uuid.UUID(bytes=digest)))
    has(get(f"/schemas/guids/{answer['guid']}"), schema=answer["schema"], references=[reference("t.json", target)])
    refused(40403, "GET", f"/schemas/guids/{uuid.uuid4()}")


# Errors


@check
def error_unknown_things():
    where, _, _ = history(1)
    refused(40403, "GET", "/schemas/ids/2000000000")
    refused(40401, "GET", f"/subjects/{name()}/versions")
    refused(40401, "GET", f"/subjects/{name()}/versions/latest")
    refused(40402, "GET", f"/subjects/{where}/versions/2")
    refused(40401, "DELETE", f"/subjects/{name()}")
    refused(40402, "DELETE", f"/subjects/{where}/versions/2")


@check
def error_unknown_route_and_method():
    refused(404, "GET", "/nothing/here")
    refused(405, "PUT", "/subjects", {})


@check
def error_bad_body():
    refused(400, "POST", f"/subjects/{name()}/versions", b'{"schema": nonsense}')
    refused(42201, "POST", f"/subjects/{name()}/versions", {})
    refused(42201, "POST", f"/subjects/{name()}/versions", {"schemaType": "XML", "schema": "<a/>"})


def all_invalid(*bodies):
    for body in bodies:
        where = name()
        try:
            refused(42201, "POST", f"/subjects/{where}/versions", body)
        except AssertionError as error:
            raise AssertionError(f"{body['schema']!r}: {error}") from None
        refused(40401, "GET", f"/subjects/{where}/versions")


@check
def error_invalid_avro():
    all_invalid(
        {"schema": "{"},
        avro("Unknown"),
        avro(record(field("a", "int"), field("a", "int"))),
        avro(["int", "int"]),
        avro(["int", ["null"]]),
        avro(record(field("a", "int", default="x"))),
        avro(record(called="1st")),
        avro({"type": "enum", "name": "E", "symbols": ["A", "A"]}),
    )


@check
def error_invalid_protobuf():
    all_invalid(
        proto("message {"),
        proto("message M { Unknown a = 1; }"),
        proto("message M { int32 a = 1 }"),
        proto('import "absent.proto"; message M { Absent a = 1; }'),
    )


@check
def error_invalid_json_schema():
    all_invalid(
        {"schemaType": "JSON", "schema": "{"},
        jsonschema({"type": "text"}),
        jsonschema({"type": "object", "required": "a"}),
        jsonschema({"$ref": "#/definitions/absent"}),
    )


@check
def error_incompatible_stores_nothing():
    where = subject("BACKWARD")
    register(where, avro("int"))
    refused(40901, "POST", f"/subjects/{where}/versions", avro("string"))
    refused(40901, "POST", f"/subjects/{where}/versions", jsonschema({"type": "integer"}))
    same(get(f"/subjects/{where}/versions"), [1])
