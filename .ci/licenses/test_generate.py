"""The generator on small made-up crates, and what the generated file must have. `.ci/check-python` runs these tests."""

import re
from pathlib import Path

import pytest

from crates import Component, UnknownLicenseError, component
from generate import ROOT, paragraphs
from notices import Notice, comments_with_copyright
from toolchain import COPIED, crate_versions, own_notices

APACHE = Notice("the standard text", "Apache License")
TERMS = 'Provided "AS\nIS".'


def crate(folder: Path, terms: str | None, files: dict[str, str], name: str = "some") -> Component:
    for path, text in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)
    package = {"name": name, "version": "1.0.0", "license": terms, "authors": ["A <a@invalid>"]}
    return component(package | {"manifest_path": folder / "Cargo.toml"}, APACHE)


@pytest.mark.parametrize(
    ("terms", "files", "reason"),
    [
        (None, {"LICENSE": TERMS}, "names no licence"),
        ("MIT", {}, "ships no text"),
        ("MIT", {"LICENSE": "../LICENSE"}, "ships no text"),
        ("MIT OR Apache-2.0 AND ISC", {}, "ships no text"),
        ("MIT", {"LICENSE": TERMS, "vendor/new.c": ""}, "has vendor/new.c"),
    ],
)
def test_a_crate_without_known_terms_is_refused(
    tmp_path: Path, terms: str | None, files: dict[str, str], reason: str
) -> None:
    with pytest.raises(UnknownLicenseError, match=reason):
        crate(tmp_path, terms, files)


def test_a_crate_without_a_text_is_used_under_apache(tmp_path: Path) -> None:
    found = crate(tmp_path, "MIT/Apache-2.0", {"NOTICE": "By A."})
    assert found.notices == [Notice("NOTICE", "By A."), APACHE]
    assert found.remark.endswith("Authors: A.")


def test_bundled_code_counts_where_it_is_compiled(tmp_path: Path) -> None:
    files = ["LICENSE", "liblz4/lib/LICENSE", "liblz4/lib/lz4.c", "liblz4/programs/COPYING", "liblz4/tests/COPYING"]
    found = crate(tmp_path, "MIT", dict.fromkeys(files, TERMS), "lz4-sys")
    assert [it.origin for it in found.notices] == ["LICENSE", "liblz4/lib/LICENSE"]


@pytest.mark.parametrize(
    "source",
    [
        "// Copyright 2020 A\n//\n// Terms.\n//! Documentation.",
        "int a; /* other */\n/* Copyright 2020 A\n *\n * Terms. */ int b;",
        "#![no_std]\n# Copyright 2020 A\n#\n# Terms.\n#include <a.h>",
    ],
)
def test_a_comment_is_taken_whole_and_data_is_not(source: str) -> None:
    data = '\nlet subject = "Copyright 2021 B";\n/* later */'
    assert list(comments_with_copyright(source + data)) == ["Copyright 2020 A\n\nTerms."]


def test_comments_with_the_same_terms_keep_every_holder(tmp_path: Path) -> None:
    files = {f"src/{name}.rs": f"// Copyright 2020 {name[0]}\n// Terms." for name in ("A", "B", "B2")}
    found = crate(tmp_path, "MIT", files | {"LICENSE": TERMS})
    assert [it.text for it in found.notices] == [TERMS, "Copyright 2020 A\nCopyright 2020 B\n\nTerms."]


def test_the_same_words_stand_once() -> None:
    texts = {"a": "same words", "b": "same\n  words", "c": "other words"}
    output = "\n".join(paragraphs([Component(name, "MIT", [Notice("LICENSE", it)]) for name, it in texts.items()]))
    assert output.count("same") == 1
    assert "\n[1] a, b\n" in output
    assert "c: MIT\n    LICENSE [2]\n" in output


def test_a_library_of_the_toolchain_has_the_version_of_its_own_sources(tmp_path: Path) -> None:
    sources = {"hashbrown": "hashbrown-0.1.0", "cfg_if": "cfg-if-1.2.3", "getopts": "getopts-1.0.0", "std": "std"}
    for name, folder in sources.items():
        (tmp_path / f"lib{name}-1f.rmeta").write_text(f"/a/other-9.0.0/src/lib.rs /a/{folder}/src/lib.rs")
    assert crate_versions(tmp_path) == COPIED | {"hashbrown": "0.1.0", "cfg-if": "1.2.3"}


def test_a_toolchain_that_tells_nothing_is_refused(tmp_path: Path) -> None:
    with pytest.raises(UnknownLicenseError, match="which crates"):
        crate_versions(tmp_path)
    with pytest.raises(UnknownLicenseError, match="no licence"):
        own_notices(tmp_path)


def test_the_file_has_what_is_in_the_binary_and_nothing_of_the_tests() -> None:
    text = (ROOT / "THIRD-PARTY-LICENSES.txt").read_text("utf-8")
    holders = ["Jason Evans", "Meta Platforms", "Yann Collet", "The BoringSSL Authors", "Apache Software Foundation"]
    holders += ["Unicode, Inc", "The Crossbeam Project Developers", "Sun Microsystems"]
    assert [it for it in holders if it not in text] == []
    crates = set(re.findall(r"^([\w-]+) \d\S*: ", text.partition("Part 2")[0], re.MULTILINE))
    # One each of only Linux, only macOS, the standard library, and those without a licence file.
    assert {"linux-raw-sys", "security-framework", "gimli", "openraft"} <= crates
    assert crates.isdisjoint({"proptest", "corosensei", "windows-sys", "highwater", "highwater-storage"})
