"""The crates that Cargo puts into a program, each with its notices."""

import json
import re
import subprocess
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from notices import NATIVE_SUFFIXES, Notice, files, license_files, source_notices

# Those of docker/release.
TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu", "aarch64-apple-darwin"]
# Every licence in deny.toml has these words, and a file that only points to a licence does not.
DISCLAIMER = re.compile(r"\bas\W+is\b", re.IGNORECASE)


@dataclass(frozen=True)
class Component:
    name: str
    license: str
    notices: Sequence[Notice]
    remark: str = ""


@dataclass(frozen=True)
class Bundle:
    """Code in other languages that a crate has. The crate's manifest need not name its licence."""

    remark: str
    # Files and folders whose terms do not apply to what is compiled.
    left_out: Sequence[str] = ()


BUNDLES = {
    "lz4-sys": Bundle(
        "Includes the library of LZ4 and xxHash, under BSD-2-Clause.",
        ["liblz4/LICENSE", "liblz4/build", "liblz4/contrib", "liblz4/ossfuzz", "liblz4/programs"],
    ),
    "ring": Bundle("Includes parts of BoringSSL, OpenSSL and fiat-crypto, under Apache-2.0 and ISC."),
    "tikv-jemalloc-sys": Bundle(
        "Includes jemalloc, under BSD-2-Clause.",
        ["jemalloc/build-aux", "jemalloc/include/msvc_compat", "jemalloc/msvc"],
    ),
    "zstd-sys": Bundle(
        "Includes Zstandard, which is used under BSD-3-Clause and not under its other licence, GPL-2.0.",
        ["zstd/COPYING", "zstd/contrib"],
    ),
}


class UnknownLicenseError(Exception):
    """A person has to find out under which terms a crate may be passed on."""


def component(package: dict[str, Any], apache: Notice) -> Component:
    """`package` is an entry of `cargo metadata`. `apache` is the text for a crate that offers it and ships none."""
    name, terms = f"{package['name']} {package['version']}", package["license"]
    if not terms:
        raise UnknownLicenseError(f"{name} names no licence in its manifest")
    folder = Path(package["manifest_path"]).parent
    bundle = BUNDLES.get(package["name"], Bundle(""))
    paths = files(folder, bundle.left_out)
    native = [path for path in paths if path.suffix in NATIVE_SUFFIXES]
    if native and package["name"] not in BUNDLES:
        raise UnknownLicenseError(f"{name} has {native[0]}; add the licence of that code to BUNDLES in {__file__}")

    notices, remark = license_files(folder, paths), bundle.remark
    if not any(DISCLAIMER.search(it.text) for it in notices):
        if " AND " in terms or "Apache-2.0" not in re.split(r" OR |/", terms):
            raise UnknownLicenseError(f"{name} ships no text of its licence, {terms}")
        notices.append(apache)
        authors = ", ".join(it.partition(" <")[0] for it in package["authors"]) or "not named"
        remark = f"Ships no licence file, and is used under Apache-2.0. Authors: {authors}. {remark}".strip()
    return Component(name, terms, [*notices, *source_notices(folder, paths)], remark)


def cargo(manifest: Path, *arguments: str) -> str:
    command = ["cargo", *arguments, "--quiet", "--color=never", f"--manifest-path={manifest}"]
    return subprocess.check_output(command, encoding="utf-8")


def packages(manifest: Path, name: str) -> list[dict[str, Any]]:
    """What that package takes from outside its workspace, with macros but without build scripts."""
    # Only `cargo tree` leaves out the features that tests and other members of the workspace turn on.
    targets = [f"--target={it}" for it in TARGETS]
    tree = cargo(manifest, "tree", "--locked", f"--package={name}", "--edges=normal", "--prefix=none", *targets)
    used = {(words[0], words[1].removeprefix("v")) for line in tree.splitlines() if (words := line.split())}
    platforms = [f"--filter-platform={it}" for it in TARGETS]
    metadata = json.loads(cargo(manifest, "metadata", "--locked", "--format-version=1", "--all-features", *platforms))
    by_name = {(it["name"], it["version"]): it for it in metadata["packages"]}
    found = [by_name[it] for it in sorted(used)]
    return [it for it in found if it["id"] not in metadata["workspace_members"]]


def downloaded(versions: dict[str, str]) -> list[dict[str, Any]]:
    """These crates of the registry, by their names."""
    lines = ["[workspace]", "[package]", 'name = "wanted"', 'edition = "2024"', "[lib]", 'path = "lib.rs"']
    for name, version in versions.items():
        lines += [f"[dependencies.{name}]", f'version = "={version}"', "default-features = false"]
    with tempfile.TemporaryDirectory() as folder:
        manifest = Path(folder, "Cargo.toml")
        manifest.write_text("\n".join(lines))
        metadata = json.loads(cargo(manifest, "metadata", "--format-version=1"))
    by_name = {(it["name"], it["version"]): it for it in metadata["packages"]}
    return [by_name[it] for it in versions.items()]
