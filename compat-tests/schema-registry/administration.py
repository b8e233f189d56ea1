"""Deletes, compatibility settings and modes."""

from support import avro, check, fresh, get, has, history, name, ok, refused, register, same

# Deletion


@check
def delete_version_softly():
    where, bodies, ids = history(3)
    same(ok("DELETE", f"/subjects/{where}/versions/latest"), 3)
    same(get(f"/subjects/{where}/versions"), [1, 2])
    same(get(f"/subjects/{where}/versions?deleted=true"), [1, 2, 3])
    has(get(f"/subjects/{where}/versions/latest"), version=2)
    refused(40402, "GET", f"/subjects/{where}/versions/3")
    has(get(f"/subjects/{where}/versions/3?deleted=true"), id=ids[2])
    refused(40403, "POST", f"/subjects/{where}", bodies[2])
    has(ok("POST", f"/subjects/{where}?deleted=true", bodies[2]), version=3)
    get(f"/schemas/ids/{ids[2]}")
    refused(40406, "DELETE", f"/subjects/{where}/versions/3")


@check
def delete_subject_softly():
    where, _, ids = history(2)
    same(ok("DELETE", f"/subjects/{where}"), [1, 2])
    assert where not in get("/subjects")
    assert where in get("/subjects?deleted=true")
    refused(40401, "GET", f"/subjects/{where}/versions")
    refused(40404, "DELETE", f"/subjects/{where}")
    get(f"/schemas/ids/{ids[0]}")


@check
def delete_for_good_only_after_softly():
    where, _, ids = history(2)
    refused(40407, "DELETE", f"/subjects/{where}/versions/1?permanent=true")
    refused(40405, "DELETE", f"/subjects/{where}?permanent=true")
    ok("DELETE", f"/subjects/{where}/versions/1")
    same(ok("DELETE", f"/subjects/{where}/versions/1?permanent=true"), 1)
    refused(40403, "GET", f"/schemas/ids/{ids[0]}")
    ok("DELETE", f"/subjects/{where}")
    same(ok("DELETE", f"/subjects/{where}?permanent=true"), [2])
    assert where not in get("/subjects?deleted=true")
    refused(40408, "GET", f"/config/{where}")


@check
def delete_for_good_and_register_again():
    where, _, ids = history(2)
    ok("DELETE", f"/subjects/{where}")
    ok("DELETE", f"/subjects/{where}?permanent=true")
    assert register(where, fresh()) > ids[1]
    same(get(f"/subjects/{where}/versions"), [1])


# Config and mode


@check
def config_of_a_subject():
    where = name()
    refused(40408, "GET", f"/config/{where}")
    has(get(f"/config/{where}?defaultToGlobal=true"), compatibilityLevel=get("/config")["compatibilityLevel"])
    has(ok("PUT", f"/config/{where}", {"compatibility": "FULL"}), compatibility="FULL")
    has(get(f"/config/{where}"), compatibilityLevel="FULL")
    assert where not in get("/subjects")
    refused(42203, "PUT", f"/config/{where}", {"compatibility": "SIDEWAYS"})
    has(ok("DELETE", f"/config/{where}"), compatibilityLevel="FULL")
    refused(40408, "GET", f"/config/{where}")


@check
def config_global():
    before, where = get("/config")["compatibilityLevel"], name()
    try:
        has(ok("PUT", "/config", {"compatibility": "NONE"}), compatibility="NONE")
        register(where, avro("int"))
        register(where, avro("string"))
        ok("DELETE", "/config")
        has(get("/config"), compatibilityLevel="BACKWARD")
    finally:
        ok("PUT", "/config", {"compatibility": before})


@check
def mode_of_a_subject():
    where = name()
    has(get("/mode"), mode="READWRITE")
    refused(40409, "GET", f"/mode/{where}")
    has(get(f"/mode/{where}?defaultToGlobal=true"), mode="READWRITE")
    refused(42204, "PUT", f"/mode/{where}", {"mode": "SLEEP"})


@check
def mode_import():
    used, _, ids = history(1)
    where, number = name(), ids[0] + 100
    refused(42205, "POST", f"/subjects/{where}/versions", {**fresh(), "id": number, "version": 7})
    refused(42205, "PUT", f"/mode/{used}", {"mode": "IMPORT"})
    ok("PUT", f"/mode/{used}?force=true", {"mode": "IMPORT"})
    ok("PUT", f"/mode/{where}", {"mode": "IMPORT"})
    same(register(where, {**fresh(), "id": number, "version": 7}), number)
    same(register(where, {**fresh(), "id": number - 1, "version": 3}), number - 1)
    refused(42205, "POST", f"/subjects/{where}/versions", {**fresh(), "id": number, "version": 8})
    refused(42205, "POST", f"/subjects/{where}/versions", fresh())
    same(get(f"/subjects/{where}/versions"), [3, 7])
    assert register(name(), fresh()) > number
