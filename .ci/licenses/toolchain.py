"""The standard library of the `rustc` on the PATH, by what a toolchain ships without the sources."""

import html
import re
import subprocess
from pathlib import Path

from crates import UnknownLicenseError
from notices import Notice, tidy

# These serve only tests and macros.
NOT_LINKED = {"getopts", "rustc-literal-escaper"}
# compiler-builtins has a copy of this crate, without a version.
COPIED = {"libm": "0.2.16"}


def rustc(*arguments: str) -> str:
    return subprocess.check_output(["rustc", *arguments], encoding="utf-8").strip()


def release() -> str:
    """The version without its patch number."""
    return ".".join(rustc("--version").split()[1].split(".")[:2])


def crate_versions(libraries: Path) -> dict[str, str]:
    """The crates from the registry among the compiled `libraries`, whose metadata has the paths of their sources."""
    found = {}
    for path in libraries.glob("lib*.rmeta"):
        name = path.name.removeprefix("lib").partition("-")[0].replace("_", "[-_]")
        if source := re.search(rf"/({name})-(\d[\w.+-]*)/src/".encode(), path.read_bytes()):
            found[source[1].decode()] = source[2].decode()
    if "hashbrown" not in found:
        raise UnknownLicenseError(f"cannot tell which crates the standard library in {libraries} uses")
    return COPIED | {name: version for name, version in found.items() if name not in NOT_LINKED}


def own_notices(documents: Path) -> list[Notice]:
    """What the Rust project states about the library's own files, and the text of each licence that it names."""
    path = documents / "COPYRIGHT-library.html"
    page = path.read_text("utf-8") if path.exists() else ""
    section = page.partition('id="in-tree-files"')[2].partition("<h2")[0]
    lines = [
        " ".join(html.unescape(re.sub(r"<[^>]*>", "", paragraph)).split())
        for paragraph in re.findall(r"<p>(.*?)</p>", section, re.DOTALL)
    ]
    terms = " ".join(it.removeprefix("License:") for it in lines if it.startswith("License:"))
    names = sorted(set(re.findall(r"[\w.-]+", terms)) - {"AND", "OR", "WITH"})
    if not names:
        raise UnknownLicenseError(f"found no licence of the standard library in {path}; rustup's toolchains have it")
    statement = "\n".join(lines).replace("\nFile/Directory:", "\n\nFile/Directory:")
    texts = (Notice(it, tidy((documents / f"licenses/{it}.txt").read_text("utf-8"))) for it in names)
    return [Notice(path.name, statement), *texts]
