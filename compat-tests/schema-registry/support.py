"""The requests, assertions and small schemas that the checks share."""

import http.client
import itertools
import json
import sys
import uuid
from urllib.parse import quote, urlsplit

MEDIA = "application/vnd.schemaregistry.v1+json"
RUN = uuid.uuid4().hex[:8]
NUMBERS = itertools.count()
CHECKS = []


def registry_url():
    return sys.argv[1]


def check(function):
    CHECKS.append((function.__name__.replace("_", " "), function))


def send(method, path, body=None, media=MEDIA):
    """Returns status, content type and text."""
    url = urlsplit(registry_url())
    kind = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
    connection = kind(url.netloc, timeout=30)
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    try:
        connection.request(method, url.path.rstrip("/") + path, data, {"Content-Type": media} if data else {})
        response = connection.getresponse()
        return response.status, response.getheader("Content-Type", ""), response.read().decode()
    finally:
        connection.close()


def ok(method, path, body=None):
    status, _, text = send(method, path, body)
    assert status == 200, f"{method} {path}: {status} {text}"
    return json.loads(text)


def get(path):
    return ok("GET", path)


def refused(code, method, path, body=None):
    """The status is the first three digits of the code."""
    status, _, text = send(method, path, body)
    answer = json.loads(text) if text.startswith("{") else {}
    wanted = (int(str(code)[:3]), code, str)
    assert (status, answer.get("error_code"), type(answer.get("message"))) == wanted, (
        f"{method} {path}: wanted {code}, got {status} {text}"
    )


def same(got, wanted):
    assert got == wanted, f"wanted {wanted!r}, got {got!r}"


def has(got, **wanted):
    same({key: got.get(key) for key in wanted}, wanted)


def name():
    """New, and good for a subject, a record or a message."""
    return f"c{RUN}n{next(NUMBERS)}"


def subject(level=None):
    new = name()
    if level:
        ok("PUT", f"/config/{new}", {"compatibility": level})
    return new


def register(where, body, query=""):
    return ok("POST", f"/subjects/{quote(where, safe='')}/versions{query}", body)["id"]


def stored(body, query=""):
    return get(f"/schemas/ids/{register(name(), body, query)}")["schema"]


def compact(value):
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def avro(schema, **more):
    return {"schema": json.dumps(schema), **more}


def jsonschema(schema, **more):
    return {"schemaType": "JSON", "schema": json.dumps(schema), **more}


def proto(text, syntax="proto3", **more):
    return {"schemaType": "PROTOBUF", "schema": f'syntax = "{syntax}";\n{text}', **more}


def field(called, kind, **more):
    return {"name": called, "type": kind, **more}


def record(*fields, called="R", **more):
    return {"type": "record", "name": called, **more, "fields": list(fields)}


def fresh():
    """An Avro schema that the registry has never seen."""
    return avro(record(called=name()))


def history(count):
    """A subject with so many versions, their requests and their ids."""
    where, bodies = subject("NONE"), [fresh() for _ in range(count)]
    return where, bodies, [register(where, body) for body in bodies]


def reference(called, where, version=1):
    return {"name": called, "subject": where, "version": version}


def one(kind, **more):
    return record(field("a", kind, **more))
