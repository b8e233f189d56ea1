"""Finds the licence texts and copyright notices in a folder of sources."""

import re
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

LICENSE_FILE = re.compile(r"(un)?licen[cs]e|copying|copyright|notice|authors|patents|third.?party", re.IGNORECASE)
NATIVE_SUFFIXES = {".c", ".cc", ".cpp", ".S", ".s", ".asm", ".a", ".o"}
SOURCE_SUFFIXES = {".rs", ".c", ".cc", ".cpp", ".h", ".inl", ".S", ".s", ".pl"}
NOT_COMPILED = {"tests", "test", "benches", "examples", "fuzz", ".github"}
COPYRIGHT = re.compile(r"(?i:copyright:? +(\(c\)|[©ⓒ]|\d{4}))|^\W*Copyright +[A-Z]")
LINE_COMMENT = re.compile(r"\s*(//[/!]?|#(?![\w\[!]))")


@dataclass(frozen=True)
class Notice:
    """A text, and the file that it is from."""

    origin: str
    text: str


def tidy(text: str) -> str:
    """The same words and lines, without the white space in which copies of a text differ."""
    lines = [line.rstrip() for line in text.removeprefix("\ufeff").expandtabs().splitlines()]
    return textwrap.dedent("\n".join(lines)).strip("\n")


def files(folder: Path, left_out: Sequence[str] = ()) -> list[Path]:
    """The files that may get into a program, as paths in `folder`. `left_out` has more files and folders to skip."""
    paths = (path.relative_to(folder) for path in folder.rglob("*") if path.is_file())
    return sorted(
        path
        for path in paths
        if NOT_COMPILED.isdisjoint(path.parts[:-1]) and not any(path.is_relative_to(it) for it in left_out)
    )


def license_files(folder: Path, paths: Sequence[Path]) -> list[Notice]:
    def is_license(path: Path) -> bool:
        is_named_so = LICENSE_FILE.match(path.name) or path.parent.name.lower() == "licenses"
        return bool(is_named_so) and path.suffix not in SOURCE_SUFFIXES

    return [Notice(str(path), tidy((folder / path).read_text("utf-8"))) for path in paths if is_license(path)]


def comments_with_copyright(source: str) -> Iterator[str]:
    """Each whole comment that has a copyright line, without the marks that make it a comment."""
    lines = source.splitlines()

    def mark_of(number: int) -> str | None:
        found = LINE_COMMENT.match(lines[number]) if 0 <= number < len(lines) else None
        return found[1] if found else None

    last = -1
    for number, line in enumerate(lines):
        if number <= last or not COPYRIGHT.search(line):
            continue
        if mark := mark_of(number):
            first = last = number
            while mark_of(first - 1) == mark:
                first -= 1
            while mark_of(last + 1) == mark:
                last += 1
            yield tidy("\n".join(it.lstrip().removeprefix(mark) for it in lines[first : last + 1]))
            continue
        before, after = "\n".join(lines[: number + 1]), "\n".join(lines[number:])
        start = before.rfind("/*")
        # Outside a comment the words are data, such as a certificate's subject.
        if start >= 0 and "*/" not in before[start : -len(line)] and "*/" in after:
            first = before.count("\n", 0, start)
            last = number + after.count("\n", 0, after.index("*/"))
            comment = "\n".join(lines[first : last + 1]).partition("/*")[2].partition("*/")[0]
            yield tidy(re.sub(r"^[ \t]*[*!]+|\*+$", "", comment, flags=re.MULTILINE))


def source_notices(folder: Path, paths: Sequence[Path]) -> list[Notice]:
    """The notices in comments, which often name holders and terms that no licence file has.

    Comments that differ only up to their first copyright lines become one notice with all those lines.
    """
    by_terms: dict[str, tuple[list[str], str]] = {}
    for path in paths:
        data = (folder / path).read_bytes() if path.suffix in SOURCE_SUFFIXES else b""
        if b"copyright" not in data.lower():
            continue
        for comment in comments_with_copyright(data.decode("utf-8")):
            lines = comment.splitlines()
            end = next(number for number, line in enumerate(lines) if COPYRIGHT.search(line))
            while end < len(lines) and COPYRIGHT.search(lines[end]):
                end += 1
            terms = tidy("\n".join(lines[end:]))
            heads, _ = by_terms.setdefault(" ".join(terms.split()), ([], terms))
            if (head := tidy("\n".join(lines[:end]))) not in heads:
                heads.append(head)
    return [
        Notice("comments in the sources", tidy("\n".join([*heads, "", terms]))) for heads, terms in by_terms.values()
    ]
