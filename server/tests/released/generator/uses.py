"""The lines of Rust that use an item. Each line stands alone, and none holds code that is ever instantiated."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace

from library import Item, Json
from syntax import Syntax, angled, variant

# A type that no program can name. It is inferred, which Rust allows only in a function's body.
UNNAMED = re.compile(r"(?<![\w'])_(?!\w|: )")
# The traits that the compiler implements and that are not part of the promise.
UNPROMISED = {"Freeze", "UnsafeUnpin", "UnwindSafe", "RefUnwindSafe", "StructuralPartialEq", "TrivialClone", "Drop"}
# The async functions whose futures cannot move between threads. rustdoc does not say which they are.
NOT_SEND: set[str] = set()


def generics_of(name: str, kind: Json) -> Json:
    return {"params": [{"name": name, "kind": kind}], "where_predicates": []}


RECEIVER_LIFETIME = generics_of("'this", {"lifetime": {"outlives": []}})


def checker(syntax: Syntax, generics: list[Json], signature: str, body: str, qualifier: str = "") -> str:
    """A line with a function that is type-checked and never called. It is empty if no program can declare that."""
    head = f"{qualifier}fn f{syntax.parameters(generics)}{signature}{syntax.where(generics)}"
    return "" if UNNAMED.search(head) else f"const _: () = {{ {head} {{ {body} }} }};"


def applied(path: str, item: Item) -> str:
    """A type or trait with its own generic parameters as arguments."""
    return path + angled(parameter["name"] for parameter in item.inner["generics"]["params"])


def same_type(syntax: Syntax, item: Item, path: str, other: str) -> str:
    return checker(syntax, [item.inner["generics"]], f"(x: Is<{applied(path, item)}>)", f"let _: Is<{other}> = x;")


def function(syntax: Syntax, path: str, item: Item, outer: list[Json]) -> Iterator[str]:
    signature, header, own = item.inner["sig"], item.inner["header"], item.inner["generics"]
    generics = [*outer, own]
    inputs = [syntax.type(input_type) for _, input_type in signature["inputs"]]
    output = syntax.type(signature["output"]) if signature["output"] else "()"
    if inputs and signature["inputs"][0][0] == "self" and re.match("&(?!')", inputs[0]):
        # Outside of a method, the result's elided lifetimes are not the receiver's unless they are written so.
        borrowed = replace(syntax, elided="'this").type(signature["output"]) if signature["output"] else output
        if borrowed != output:
            inputs[0], output, generics = f"&'this {inputs[0][1:]}", borrowed, [RECEIVER_LIFETIME, *generics]

    if any("impl " in text and UNNAMED.search(text) for text in inputs):
        return  # Nothing can be inferred for such an argument.
    if "impl " in output and UNNAMED.search(output):
        output = "_"

    kinds = [(parameter["name"], *variant(parameter["kind"])) for parameter in own["params"]]
    explicit = angled(name for name, kind, inner in kinds if kind != "lifetime" and not inner.get("is_synthetic"))
    callee = f"{path}::{explicit}" if explicit else path
    qualifier = "".join(f"{word} " for word in ("const", "async", "unsafe") if header[f"is_{word}"])
    named = {f"a{at}": text for at, text in enumerate(inputs) if not UNNAMED.search(text)}
    parameters = f"({', '.join(f'{name}: {text}' for name, text in named.items())})"
    arguments = (f"a{at}" if f"a{at}" in named else f"any::<{text}>()" for at, text in enumerate(inputs))
    call = f"{callee}({', '.join(arguments)})"
    result = call + ".await" * header["is_async"]
    has_types = any("type" in parameter["kind"] for each in generics for parameter in each["params"])

    if UNNAMED.search(output):
        yield checker(syntax, generics, parameters, f"let _: {output} = {result};", qualifier)
    elif qualifier or "impl " in "".join([*inputs, output]) or len(named) < len(inputs):
        yield checker(syntax, generics, f"{parameters} -> {output}", result, qualifier)
    else:
        # A call would let a changed type pass that coerces to the old one. A function pointer does not.
        # The parameters only imply the bounds, such as `T: 'a` by `&'a T`, that the pointer's type needs.
        body = f"let _: fn({', '.join(inputs)}) -> {output} = {callee};"
        yield checker(syntax, generics, parameters if has_types else "()", body)
    if header["is_async"] and not has_types and path not in NOT_SEND:
        yield checker(syntax, generics, parameters, f"is_send({call});")


def fields(syntax: Syntax, path: str, item: Item, owner: Item) -> Iterator[str]:
    """Reads the public fields of a struct or variant, and builds it if a program can."""
    kind, inner = variant(item.inner["kind"])
    ids = inner if kind == "tuple" else inner["fields"] if inner else []
    members = item.children([field for field in ids if field is not None])
    has_private = None in ids or (kind != "tuple" and inner and inner["has_stripped_fields"])
    is_open = has_private or not item.is_exhaustive
    if is_open and not members and item is owner:
        return
    bindings = [f"{member.name}: f{at}" for at, member in enumerate(members)] + [".."] * bool(is_open)
    reads = [f"let _: Is<{syntax.type(member.inner)}> = type_of(f{at});" for at, member in enumerate(members)]
    body = f"if let {path} {{ {', '.join(bindings)} }} = x {{ {' '.join(reads)} }}"
    owner_type = applied(syntax.library.names[owner], owner)
    if not is_open:
        values = f" {{ {', '.join(f'{member.name}: any()' for member in members)} }}"
        if kind == "tuple":
            values = f"({', '.join('any()' for _ in members)})"
        body += f" let _: {owner_type} = {path}{'' if inner is None else values};"
    yield checker(syntax, [owner.inner["generics"]], f"(x: &{owner_type})", body)


def variants(syntax: Syntax, path: str, item: Item) -> Iterator[str]:
    members = item.children(item.inner["variants"])
    if item.is_exhaustive and not item.inner["has_stripped_variants"]:
        arms = " ".join(f"{path}::{member.name} {{ .. }} => {{}}" for member in members)
        yield checker(syntax, [item.inner["generics"]], f"(x: {applied(path, item)})", f"match x {{ {arms} }}")
    for member in members:
        yield from fields(syntax, f"{path}::{member.name}", member, item)
        if discriminant := member.inner["discriminant"]:
            yield f"const _: () = assert!({path}::{member.name} as i128 == {discriminant['value']});"


def impls(syntax: Syntax, owner: Item, blocks: list[Item]) -> Iterator[str]:
    """Uses the methods and constants of inherent impls, and requires the traits of the others."""
    traits: dict[tuple[str, str], list[str]] = defaultdict(list)
    generics: dict[str, Json] = {}
    for block in blocks:
        inner = block.inner
        if inner["blanket_impl"] or inner["is_negative"]:
            continue
        if inner["trait"] and inner["trait"]["path"].split("::")[-1] in UNPROMISED:
            continue
        self_type = replace(syntax, elided="'anonymous").type(inner["for"])
        outer = [inner["generics"]]
        if inner["is_synthetic"]:
            # The impl of an auto trait lacks the bounds that the type itself has.
            outer = [owner.inner["generics"], {**inner["generics"], "params": []}]
        if "'anonymous" in self_type:
            outer.append(generics_of("'anonymous", {"lifetime": {"outlives": []}}))
        inside = replace(syntax, self_type=self_type)
        members = block.children(inner["items"])
        if inner["trait"] is None:
            for member in members:
                yield from value(inside, f"<{self_type}>::{member.name}", member, outer)
            continue
        bound = replace(inside, elided="'static").path(inner["trait"])
        if UNNAMED.search(self_type) or UNNAMED.search(bound):
            continue
        for member in members:
            if member.kind == "assoc_type":
                body = f"let _: Is<{inside.type(member.inner['type'])}> = x;"
                yield checker(inside, outer, f"(x: Is<<{self_type} as {bound}>::{member.name}>)", body)
        key = inside.parameters(outer) + inside.where(outer)
        generics[key] = outer
        traits[self_type, key].append(bound)
    for (self_type, key), bounds in traits.items():
        signature = f"(x: Box<{self_type}>) -> Box<impl ?Sized + {' + '.join(sorted(bounds))}>"
        yield checker(replace(syntax, self_type=self_type), generics[key], signature, "x")


def implementation(syntax: Syntax, path: str, item: Item, members: list[Item]) -> str:
    """Implements a trait with these members alone. The associated types are those of any other implementation.

    The line is empty if no program can write that implementation.
    """
    trait = applied(path, item)
    body = []
    for member in members:
        if member.kind == "assoc_type":
            body.append(f"type {member.name} = Other::{member.name};")
        elif member.kind == "assoc_const":
            body.append(f"const {member.name}: {syntax.type(member.inner['type'])} = Other::{member.name};")
        else:
            signature, generics = member.inner["sig"], [member.inner["generics"]]
            inputs = (f"{'self' if name == 'self' else '_'}: {syntax.type(of)}" for name, of in signature["inputs"])
            output = syntax.type(signature["output"]) if signature["output"] else "()"
            result = "async { any() }" if output.startswith("impl std::future::Future") else "any()"
            head = f"{'async ' * member.inner['header']['is_async']}fn {member.name}{syntax.parameters(generics)}"
            body.append(f"{head}({', '.join(inputs)}) -> {output}{syntax.where(generics)} {{ {result} }}")
    own = syntax.parameters([item.inner["generics"]])[1:-1]
    parameters = angled(filter(None, [own, f"Other: {trait}"]))
    head = f"impl{parameters} {trait} for Mine<Other> where Self: {syntax.bounds(item.inner['bounds']) or 'Sized'}"
    line = f"const _: () = {{ struct Mine<Other>(Other); {head} {{ {' '.join(body)} }} }};"
    return "" if UNNAMED.search(line) else line


def trait(syntax: Syntax, path: str, item: Item) -> Iterator[str]:
    members = item.children(item.inner["items"])
    required = [member for member in members if not (member.inner.get("has_body") or member.inner.get("value"))]
    yield implementation(syntax, path, item, required)
    yield implementation(syntax, path, item, members)

    bound = applied(path, item)
    this = {"name": f"This: {bound}", "kind": {"type": {"bounds": []}}}
    outer = [item.inner["generics"], {"params": [this], "where_predicates": []}]
    inside = replace(syntax, self_type="This")
    if item.inner["bounds"]:
        yield checker(inside, outer, f"(x: This) -> impl {inside.bounds(item.inner['bounds'])}", "x")
    if item.inner["is_dyn_compatible"] and all(member.kind != "assoc_type" for member in members):
        yield checker(syntax, [item.inner["generics"]], f"(x: &dyn {bound})", "")
    for member in members:
        if member.kind != "assoc_type":
            yield from value(inside, f"<This as {bound}>::{member.name}", member, outer)
        elif member.inner["bounds"]:
            signature = f"(x: This::{member.name}) -> impl {inside.bounds(member.inner['bounds'])}"
            yield checker(inside, outer, signature, "x")


def value(syntax: Syntax, path: str, item: Item, outer: list[Json]) -> Iterator[str]:
    """Uses a function, constant or static."""
    if item.kind == "function":
        yield from function(syntax, path, item, outer)
    else:
        place = path if item.kind == "static" else f"const {{ {path} }}"
        yield checker(syntax, outer, "()", f"let _: Is<{syntax.type(item.inner['type'])}> = type_of(&{place});")


def uses(syntax: Syntax, path: str, item: Item) -> Iterator[str]:
    """Uses all that an item has under one of its paths."""
    first_path = syntax.library.names[item]
    match item.kind:
        case "function" | "constant" | "static":
            yield from value(syntax, path, item, [])
        case "type_alias":
            yield same_type(syntax, item, path, syntax.type(item.inner["type"]))
        case "struct" | "enum" if path != first_path:
            yield same_type(syntax, item, path, applied(first_path, item))
        case "struct" | "enum":
            inside = replace(syntax, self_type=applied(path, item))
            yield from fields(inside, path, item, item) if item.kind == "struct" else variants(inside, path, item)
            yield from impls(syntax, item, item.children(item.inner["impls"]))
        case "trait":
            yield from trait(syntax, path, item)
            yield from impls(syntax, item, item.children(item.inner["implementations"]))
        case "module" | "macro":
            pass
        case kind:
            raise ValueError(f"{path} is a {kind}, for which no use is known")
