"""The compatibility levels, and the verdicts on pairs of schemas in each format."""

import json

from support import (
    CHECKS,
    avro,
    check,
    compact,
    field,
    get,
    jsonschema,
    name,
    ok,
    one,
    proto,
    record,
    refused,
    register,
    same,
    send,
    subject,
)


@check
def level_all_seven():
    kinds = {
        "ab": ["int", "string"],
        "a": ["int"],
        "abc": ["int", "string", "null"],
        "b": ["string"],
        "bc": ["string", "null"],
    }
    # After the versions `ab` and `b`, or `b` and `ab`: which of these may follow?
    wanted = {
        "NONE": "1111",
        "BACKWARD": "1010",
        "BACKWARD_TRANSITIVE": "0010",
        "FORWARD": "0001",
        "FORWARD_TRANSITIVE": "0000",
        "FULL": "0000",
        "FULL_TRANSITIVE": "0000",
    }
    got = dict.fromkeys(wanted, "")
    for level in wanted:
        for first, second, new in [("ab", "b", "bc"), ("ab", "b", "a"), ("b", "ab", "abc"), ("b", "ab", "a")]:
            where = subject("NONE")
            register(where, avro(kinds[first]))
            register(where, avro(kinds[second]))
            ok("PUT", f"/config/{where}", {"compatibility": level})
            got[level] += "01"[send("POST", f"/subjects/{where}/versions", avro(kinds[new]))[0] == 200]
    same(got, wanted)


@check
def level_test_routes():
    where = subject("FULL")
    register(where, avro(record(field("a", "int", default=0))))
    register(where, avro(record()))
    new, path = avro(record(field("a", "string", default=""))), f"/compatibility/subjects/{where}/versions"
    same([ok("POST", path + end, new)["is_compatible"] for end in ("", "/latest", "/1")], [True, True, False])
    ok("PUT", f"/config/{where}", {"compatibility": "FULL_TRANSITIVE"})
    same([ok("POST", path + end, new)["is_compatible"] for end in ("", "/latest")], [False, True])
    messages = ok("POST", path + "?verbose=true", new)["messages"]
    assert messages
    assert all(isinstance(message, str) for message in messages)
    refused(40402, "POST", path + "/9", new)
    same(get(f"/subjects/{where}/versions"), [1, 2])


def enum(symbols, **more):
    return {"type": "enum", "name": "E", "symbols": list(symbols), **more}


def fixed(size, called="F"):
    return {"type": "fixed", "name": called, "size": size}


def array(kind):
    return {"type": "array", "items": kind}


def chain(kind):
    return record(field("next", ["null", "R"]), field("a", kind))


def m(fields, rest=""):
    return f"message M {{ {fields} }} {rest}"


def obj(closed=False, required=(), **properties):
    return {
        "type": "object",
        "properties": properties,
        **({"required": list(required)} if required else {}),
        **({"additionalProperties": False} if closed else {}),
    }


S, INT, N, NULL = ({"type": kind} for kind in ("string", "integer", "number", "null"))
A, TWO = {"type": "array"}, "proto2:"
NEW = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 9}

# Old, new, and the verdict: B if the new one is backward compatible, F if it is forward compatible.
PAIRS = {
    "avro fields": [
        (record(), one("int", default=0), "BF"),
        (record(), one("int"), "F"),
        (one("int", default=0), one("int", default=1), "BF"),
        (one("int"), one("int", doc="d"), "BF"),
        (one("int"), record(field("b", "int")), ""),
        (one("int"), record(field("b", "int", aliases=["a"])), "B"),
    ],
    "avro promotions": [
        ("int", "long", "B"),
        ("int", "float", "B"),
        ("float", "double", "B"),
        ("string", "bytes", "BF"),
        ("boolean", "int", ""),
        (array("int"), array("long"), "B"),
        (chain("int"), chain("long"), "B"),
    ],
    "avro names": [
        (record(), record(called="Q"), ""),
        (record(), record(called="Q", aliases=["R"]), "B"),
        (fixed(4), fixed(8), ""),
        (fixed(4), fixed(4, "G"), ""),
        (enum("A"), {**enum("A"), "name": "D"}, ""),
    ],
    "avro enums": [
        (enum("AB"), enum("ABC"), "B"),
        (enum("AB"), enum("BA"), "BF"),
        (enum("AB"), enum("AC", default="A"), "B"),
        (enum("A"), "string", ""),
    ],
    "avro unions": [
        ("int", ["null", "int"], "B"),
        (["null", "int"], ["int", "null"], "BF"),
        (["null", "int"], ["null", "long"], "B"),
        (["null", "int"], ["null", "string"], ""),
        (one(["null", record(called="In")]), one(["null", record(field("b", "int"), called="In")]), "F"),
    ],
    "avro logical types": [
        ("long", {"type": "long", "logicalType": "timestamp-millis"}, "BF"),
        ("string", {"type": "string", "logicalType": "uuid"}, "BF"),
        ({"type": "int", "logicalType": "date"}, "long", "B"),
        ("int", {"type": "int", "logicalType": "own"}, "BF"),
        ({**DECIMAL, "scale": 2}, {**DECIMAL, "scale": 3}, "BF"),
    ],
    "protobuf fields": [
        (m("int32 a = 1;"), m("int32 a = 1; string b = 2;"), "BF"),
        (m("int32 a = 1;"), m("int32 b = 1;"), "BF"),
        (m("int32 a = 1;"), m("reserved 1;"), "BF"),
        (TWO + m("optional int32 a = 1;"), TWO + m("optional int32 a = 1; required int32 b = 2;"), ""),
    ],
    "protobuf scalars": [
        (m(f"{old} a = 1;"), m(f"{new} a = 1;"), verdict)
        for old, new, verdict in [
            ("int32", "uint64", "BF"),
            ("int32", "bool", "BF"),
            ("sint32", "sint64", "BF"),
            ("string", "bytes", "BF"),
            ("fixed32", "sfixed32", "BF"),
            ("int32", "sint32", ""),
            ("fixed32", "fixed64", ""),
            ("float", "double", ""),
            ("fixed32", "float", ""),
            ("int32", "string", ""),
        ]
    ],
    "protobuf labels": [
        (m(f"{old} a = 1;"), m(f"{new} a = 1;"), verdict)
        for old, new, verdict in [
            ("int32", "optional int32", "BF"),
            ("string", "repeated string", "BF"),
            ("int32", "repeated int32", "BF"),
            ("optional int32", "repeated int32", ""),
            ("optional string", "repeated string", "BF"),
        ]
    ]
    + [(TWO + m("optional int32 a = 1;"), TWO + m("required int32 a = 1;"), "")],
    "protobuf messages": [
        (m(""), m("", "message N {}"), "B"),
        (m(""), m("message In {}"), "B"),
        ("package p; " + m(""), "package q; " + m(""), ""),
        (m(""), "message N {}", ""),
        (m("N a = 1;", "message N {}"), m("bytes a = 1;", "message N {}"), ""),
        (m("M next = 1; int32 a = 2;"), m("M next = 1; string a = 2;"), ""),
    ],
    "protobuf enums and maps": [
        (m("E a = 1;", "enum E { A = 0; }"), m("E a = 1;", "enum E { Z = 0; B = 1; }"), "BF"),
        (m("E a = 1;", "enum E { A = 0; }"), m("int32 a = 1;"), "BF"),
        (m("map<string, int32> a = 1;"), m("map<string, int64> a = 1;"), "BF"),
        (m("map<string, int32> a = 1;"), m("map<string, string> a = 1;"), ""),
    ],
    "protobuf oneofs": [
        (m("oneof o { int32 a = 1; }"), m("oneof o { int32 a = 1; int32 b = 2; }"), "B"),
        (m("int32 a = 1;"), m("oneof o { int32 a = 1; }"), "BF"),
        (m("int32 a = 1; int32 b = 2;"), m("oneof o { int32 a = 1; int32 b = 2; }"), "F"),
        (m("int32 a = 1; oneof o { int32 b = 2; }"), m("oneof o { int32 a = 1; int32 b = 2; }"), ""),
    ],
    "json types": [
        (INT, N, "B"),
        (S, INT, ""),
        (S, {}, "B"),
        (False, S, "B"),
        (S, {**S, "title": "t", "description": "d", "default": "x"}, "BF"),
        (S, {**S, "format": "date"}, "BF"),
    ],
    "json bounds": [
        ({**S, "maxLength": 5}, {**S, "maxLength": 9}, "B"),
        ({**S, "minLength": 1}, S, "B"),
        ({**S, "pattern": "a"}, {**S, "pattern": "a|b"}, ""),
        ({**N, "minimum": 1}, {**N, "minimum": 0}, "B"),
        ({**N, "exclusiveMinimum": 1}, {**N, "exclusiveMinimum": 0}, "B"),
        ({**INT, "multipleOf": 4}, {**INT, "multipleOf": 2}, "B"),
        ({**obj(), "maxProperties": 1}, obj(), "B"),
    ],
    "json open objects": [
        (obj(a=S), obj(a=S, b=S), "F"),
        (obj(a=S), obj(a=S, b={}), "BF"),
        (obj(required="a", a=S), obj(a=S), "B"),
        (obj(a={**S, "default": ""}), obj(required="a", a={**S, "default": ""}), "BF"),
        (obj(a=S), {**obj(a={"$ref": "#/definitions/s"}), "definitions": {"s": S}}, "BF"),
        ({**obj(a=S, b=S), "dependencies": {"a": ["b"]}}, obj(a=S, b=S), "B"),
    ],
    "json closed objects": [
        (obj(True, a=S), obj(True, a=S, b=S), "B"),
        (obj(True, a=S), obj(True, "b", a=S, b=S), ""),
        (obj(True, a=S), obj(True, "b", a=S, b={**S, "default": ""}), "B"),
        (obj(True, a=S), obj(a=S, b=S), "B"),
        ({**obj(), "additionalProperties": S}, {**obj(b=INT), "additionalProperties": S}, ""),
        ({**obj(True), "patternProperties": {"^b": INT}}, {**obj(True, b=N), "patternProperties": {"^b": INT}}, "B"),
    ],
    "json arrays": [
        ({**A, "items": INT}, {**A, "items": N}, "B"),
        ({**A, "items": S}, A, "B"),
        ({**A, "minItems": 1, "maxItems": 2}, {**A, "maxItems": 3}, "B"),
        ({**A, "items": [S, S]}, {**A, "items": [S]}, "B"),
    ],
    "json enums and combinations": [
        ({"enum": ["a"]}, {"enum": ["a", "b"]}, "B"),
        ({**S, "enum": ["a", "b"]}, {**S, "enum": ["b", "c"]}, ""),
        ({"const": 1}, {"const": 2}, ""),
        (S, {"oneOf": [NULL, S]}, "B"),
        ({"oneOf": [S, INT]}, {"anyOf": [S, INT]}, "B"),
        ({"anyOf": [S, INT]}, {"anyOf": [S, N]}, "B"),
        ({"not": N}, {"not": INT}, "B"),
    ],
    "json draft 2020-12": [
        ({**NEW, **obj(True, a=S)}, {**NEW, **obj(True, a=S, b=S)}, "B"),
        (obj(a=INT), {**NEW, **obj(a=N)}, "B"),
        (
            {**NEW, **obj(a={"$ref": "#/$defs/x"}), "$defs": {"x": INT}},
            {**NEW, **obj(a={"$ref": "#/$defs/x"}), "$defs": {"x": N}},
            "B",
        ),
    ],
}


def request_for(form, schema):
    if form == "protobuf":
        return proto(schema[len(TWO) :], "proto2") if schema.startswith(TWO) else proto(schema)
    return avro(schema) if form == "avro" else jsonschema(schema)


def compare(title):
    form, wrong = title.split()[0], []
    for old, new, wanted in PAIRS[title]:
        where, got = name(), ""
        register(where, request_for(form, old))
        for level in ("BACKWARD", "FORWARD"):
            ok("PUT", f"/config/{where}", {"compatibility": level})
            status, _, text = send("POST", f"/compatibility/subjects/{where}/versions/1", request_for(form, new))
            got += f"<{status}>" if status != 200 else level[0] * json.loads(text)["is_compatible"]
        if got != wanted:
            wrong.append(f"{compact(old)} to {compact(new)} is {got or 'neither'}, not {wanted or 'neither'}")
    assert not wrong, f"{len(wrong)} of {len(PAIRS[title])}: " + "; ".join(wrong)


CHECKS += [(f"pairs {title}", lambda title=title: compare(title)) for title in PAIRS]
