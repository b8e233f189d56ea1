"""What the libraries export, read from rustdoc's JSON."""

import json
import re
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = Any

# rustdoc knows where an item of another project is defined, which is often a private module.
PUBLIC_PATHS = [
    (r"^(core|alloc)::", "std::"),
    (r"^std::(collections|ffi|future|io|iter|net|num|ops|str|task)::.*::", r"std::\1::"),
    (r"^tokio::(io|net|runtime|time)::.*::", r"tokio::\1::"),
    (r"^tokio::sync::(notify|semaphore)::", "tokio::sync::"),
    (r"^(bytes|parking_lot|postcard|rustls|serde_json|uuid)::.*::", r"\1::"),
    (r"^clap_builder::.*::", "clap::"),
    (r"^futures_core::", "futures_util::"),
    (r"^http::(\w+)::.*?(\w+)$", r"hyper::http::\1::\2"),
    (r"^serde_core::", "serde::"),
    (r"^tracing_core::.*::", "tracing::"),
    (r"::(box_body|incoming|str_bytes)::", "::"),
]


class Crate:
    """The documentation of one crate of the workspace."""

    def __init__(self, file: Path) -> None:
        document = json.loads(file.read_text())
        self.index: Json = document["index"]
        self.paths: Json = document["paths"]
        self.root = Item(self, document["root"])
        self.defined = {
            (tuple(entry["path"]), entry["kind"]): int(key)
            for key, entry in self.paths.items()
            if entry["crate_id"] == 0 and key in self.index
        }


@dataclass(frozen=True)
class Item:
    """A module, type, function, field or the like, in the crate that defines it."""

    crate: Crate
    id: int

    @property
    def json(self) -> Json:
        return self.crate.index[str(self.id)]

    @property
    def name(self) -> str:
        return str(self.json["name"])

    @property
    def kind(self) -> str:
        return str(next(iter(self.json["inner"])))

    @property
    def inner(self) -> Json:
        return self.json["inner"][self.kind]

    @property
    def is_exhaustive(self) -> bool:
        return "non_exhaustive" not in self.json["attrs"]

    def children(self, ids: list[int]) -> list["Item"]:
        return [Item(self.crate, child) for child in ids if str(child) in self.crate.index]


class Library:
    """The crates of the workspace, and the path by which a program names each of their items."""

    def __init__(self, folder: Path, roots: list[str]) -> None:
        self.crates = {file.stem: Crate(file) for file in sorted(folder.glob("highwater*.json"))}
        self.names: dict[Item, str] = {}
        # An item that a root exports is named by that root, even if its own crate has a shorter path.
        for crate in [*roots, *self.crates]:
            for path, item in self.exports(crate):
                if item is not None:
                    self.names.setdefault(item, path)

    def find(self, crate: Crate, item_id: int) -> Item | None:
        """The item that `crate` knows by this id, unless another project defines it or it has no documentation."""
        entry = crate.paths.get(str(item_id))
        if entry is None or entry["crate_id"] == 0:
            return Item(crate, item_id) if str(item_id) in crate.index else None
        home = self.crates.get(entry["path"][0])
        if home is None:
            return None
        found = home.defined.get((tuple(entry["path"]), entry["kind"]))
        return None if found is None else Item(home, found)

    def foreign_path(self, crate: Crate, item_id: int) -> str | None:
        """The public path of an item, if another project defines it."""
        entry = crate.paths.get(str(item_id))
        if entry is None or entry["path"][0].startswith("highwater"):
            return None
        path = "::".join(entry["path"])
        for pattern, replacement in PUBLIC_PATHS:
            path = re.sub(pattern, replacement, path)
        return path

    def exports(self, crate: str) -> Iterator[tuple[str, Item | None]]:
        """Every public path of a crate, the shortest first, with its item if the workspace defines it."""
        modules = deque([(crate, self.crates[crate].root)])
        while modules:
            prefix, module = modules.popleft()
            for name, item in sorted(self.members(module), key=lambda member: member[0]):
                yield f"{prefix}::{name}", item
                if item is not None and item.kind == "module":
                    modules.append((f"{prefix}::{name}", item))

    def members(self, module: Item) -> Iterator[tuple[str, Item | None]]:
        for child in module.children(module.inner["items"]):
            if child.kind == "use":
                target = self.find(child.crate, child.inner["id"])
                if not child.inner["is_glob"]:
                    yield child.inner["name"], target
                elif target is not None and target.kind == "module":
                    yield from self.members(target)
                else:
                    raise ValueError(f"cannot list the members of {child.inner['source']}")
            elif child.kind != "impl":
                yield child.name, child
