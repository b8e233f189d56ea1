#!/usr/bin/env python3
"""Checks that the lines generated for the sample library compile, and that they use what a program can name."""

import os
import subprocess
import tempfile
from pathlib import Path

from generate import lines_by_file
from library import Library

HERE = Path(__file__).resolve().parent
CRATE = "highwater_sample"


def check(folder: Path) -> None:
    def run(*command: str | Path) -> None:
        environment = {**os.environ, "RUSTC_BOOTSTRAP": "1"}
        options: list[str | Path] = ["--edition=2024", "--crate-type=lib", "--out-dir", folder, "-L", folder]
        subprocess.run([*command, *options], env=environment, check=True)

    run("rustc", HERE / "sample/unnamed.rs", "--crate-name=highwater_unnamed", "--emit=metadata")
    sample: list[str | Path] = [HERE / "sample/library.rs", "--crate-name", CRATE, "--extern=highwater_unnamed"]
    run("rustdoc", *sample, "-Zunstable-options", "--output-format=json")
    run("rustc", *sample, "--emit=metadata")
    lines = "\n".join(lines_by_file(Library(folder, [CRATE]), [CRATE])[CRATE])
    helpers = (HERE.parent / "main.rs").read_text().split("include!")[0]
    (folder / "uses.rs").write_text(helpers + lines)
    run("rustc", folder / "uses.rs", "--emit=metadata", f"--extern={CRATE}")
    for use in ("boxed: f0", "object: f1", "std::marker::Send", "fn required", "::provided(", "::takes(", "::gives("):
        assert use in lines, f"no line has {use}:\n{lines}"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        check(Path(name))
