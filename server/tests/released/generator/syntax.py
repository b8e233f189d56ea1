"""Writes the types, bounds and generics of rustdoc's JSON as Rust."""

from collections.abc import Iterable
from dataclasses import dataclass

from library import Crate, Item, Json, Library


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


def variant(value: Json) -> tuple[str, Json]:
    """The name and the content of one of rustdoc's enums."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


@dataclass(frozen=True)
class Syntax:
    """Writes what one crate declares so that it means the same outside of that crate."""

    library: Library
    crate: Crate
    # Grows by each item of the workspace that is named.
    named: list[Item]
    self_type: str = "Self"
    # Stands for each elided lifetime.
    elided: str | None = None

    def type(self, value: Json) -> str:
        kind, inner = variant(value)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.self_type if inner == "Self" else str(inner)
            case "primitive":
                return "!" if inner == "never" else str(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' * (len(inner) == 1)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = inner["lifetime"] or self.elided
                prefix = f"&{lifetime} " if lifetime else "&"
                return f"{prefix}{'mut ' * inner['is_mutable']}{self.operand(inner['type'])}"
            case "raw_pointer":
                return f"*{'mut' if inner['is_mutable'] else 'const'} {self.operand(inner['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                lifetimes = [self.lifetime(inner["lifetime"])] if inner["lifetime"] else []
                traits = [*map(self.trait, inner["traits"])]
                return "_" if "_" in traits else "dyn " + " + ".join([*traits, *lifetimes])
            case "function_pointer":
                signature = inner["sig"]
                inputs = [input_type for _, input_type in signature["inputs"]]
                return f"{self.binder(inner)}fn{self.call(inputs, signature['output'])}"
            case "qualified_path":
                base = self.type(inner["self_type"])
                if inner["trait"] and inner["trait"]["path"]:
                    base = f"<{base} as {self.path(inner['trait'])}>"
                return f"{base}::{inner['name']}{self.arguments(inner['args'])}"
        raise ValueError(f"unknown kind of type: {value}")

    def operand(self, value: Json) -> str:
        """A type in a place where a `+` would be ambiguous."""
        text = self.type(value)
        return f"({text})" if text.startswith(("dyn ", "impl ")) and " + " in text else text

    def lifetime(self, name: str) -> str:
        return self.elided if self.elided and name == "'_" else name

    def path(self, value: Json) -> str:
        """A named type or trait, or `_` if no program can name it."""
        item = self.library.find(self.crate, value["id"])
        name = self.library.foreign_path(self.crate, value["id"])
        if item is not None and item in self.library.names:
            self.named.append(item)
            name = self.library.names[item]
        return "_" if name is None else name + self.arguments(value["args"])

    def call(self, inputs: list[Json], output: Json) -> str:
        """The parameters and the result of a function type, which has its own elided lifetimes."""
        inside = Syntax(self.library, self.crate, self.named, self.self_type)
        result = f" -> {inside.operand(output)}" if output else ""
        return f"({', '.join(map(inside.type, inputs))}){result}"

    def arguments(self, value: Json) -> str:
        if value is None:
            return ""
        kind, inner = variant(value)
        if kind == "parenthesized":
            return self.call(inner["inputs"], inner["output"])
        return angled([*map(self.argument, inner["args"]), *map(self.constraint, inner["constraints"])])

    def argument(self, value: Json) -> str:
        kind, inner = variant(value)
        if kind == "lifetime":
            return self.lifetime(inner)
        return self.type(inner) if kind == "type" else str(inner["expr"])

    def constraint(self, value: Json) -> str:
        kind, inner = variant(value["binding"])
        if kind == "equality":
            return f"{value['name']} = {self.type(inner['type'])}"
        return f"{value['name']}: {self.bounds(inner)}"

    def binder(self, value: Json) -> str:
        names = angled(parameter["name"] for parameter in value["generic_params"])
        return f"for{names} " if names else ""

    def trait(self, value: Json) -> str:
        modifier = "?" if value.get("modifier") == "maybe" else ""
        return self.binder(value) + modifier + self.path(value["trait"])

    def bounds(self, values: list[Json]) -> str:
        return " + ".join(map(self.bound, values))

    def bound(self, value: Json) -> str:
        kind, inner = variant(value)
        if kind == "use":
            names = (self.lifetime(variant(captured)[1]) for captured in inner)
            return f"use<{', '.join(name for name in names if name != 'Self')}>"
        return self.trait(inner) if kind == "trait_bound" else self.lifetime(inner)

    def parameters(self, generics: list[Json]) -> str:
        """The generic parameters of several nested items as one list."""
        declared = []
        for parameter in (parameter for each in generics for parameter in each["params"]):
            kind, inner = variant(parameter["kind"])
            name = parameter["name"]
            if kind == "const":
                declared.append(f"const {name}: {self.type(inner['type'])}")
            elif not inner.get("is_synthetic"):
                bounds = " + ".join(inner["outlives"]) if kind == "lifetime" else self.bounds(inner["bounds"])
                declared.append(f"{name}: {bounds}" if bounds else name)
        return angled(sorted(declared, key=lambda text: not text.startswith("'")))

    def where(self, generics: list[Json]) -> str:
        predicates = []
        for kind, inner in (variant(predicate) for each in generics for predicate in each["where_predicates"]):
            if kind == "lifetime_predicate":
                predicates.append(f"{inner['lifetime']}: {' + '.join(inner['outlives'])}")
            else:
                predicates.append(f"{self.binder(inner)}{self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
        return f" where {', '.join(predicates)}" if predicates else ""
