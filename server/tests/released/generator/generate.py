#!/usr/bin/env python3
"""Adds to the files in ../items a line for each use of the libraries that they lack. It never removes one.

RUSTC_BOOTSTRAP=1 RUSTDOCFLAGS="-Z unstable-options --output-format json" cargo doc --no-deps --lib -p "highwater*"
python3 -B server/tests/released/generator/generate.py target/doc
"""

import sys
from pathlib import Path

from library import Item, Library
from syntax import Syntax
from uses import uses

# From the bottom up, so that an item which several export is used under the name that the lowest gives it.
ROOTS = ["highwater_storage", "highwater_replication", "highwater"]
ITEMS = Path(__file__).resolve().parent.parent / "items"


def lines_by_file(library: Library, roots: list[str]) -> dict[str, list[str]]:
    files: dict[str, list[str]] = {}
    named: list[Item] = []
    used: set[Item] = set()
    for root in roots:
        lines = files[root] = []
        for path, item in library.exports(root):
            lines.append(f"use {path} as _;")
            if item is None:
                print(f"{path}: only the path is used, since rustdoc does not show the definition")
            else:
                used.add(item)
                lines.extend(uses(Syntax(library, item.crate, named), path, item))

    # A program also holds the types of other crates of the workspace that the signatures name, and calls their methods.
    lines = files["reachable"] = []
    while named:
        item = named.pop()
        if item not in used:
            used.add(item)
            lines.extend(uses(Syntax(library, item.crate, named), library.names[item], item))
    return files


def main(documentation: Path) -> None:
    for name, lines in lines_by_file(Library(documentation, ROOTS), ROOTS).items():
        file = ITEMS / f"{name}.rs"
        known = set(file.read_text().splitlines()) if file.exists() else set()
        added = [line for line in dict.fromkeys(lines) if line and line not in known]
        with file.open("a") as output:
            output.writelines(f"{line}\n" for line in added)
        print(f"{file.name}: {len(added)} lines added to {len(known)}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
