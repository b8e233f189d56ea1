"""Runs what docker/release has built for Linux: on an older system, and for ARM64 under qemu with each size of page.

Needs x86-64, root on Debian with qemu-user, libc6-arm64-cross and debootstrap, and micromamba.
"""

import argparse
import collections
import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from confluent_kafka import ConsumerGroupTopicPartitions, Producer
from confluent_kafka.admin import AdminClient

from commands import make_certificate, run, step
from nodes import PATIENCE_S, Nodes, until
from records import Writer, in_sync, read, write

ROOT = Path(__file__).parents[2]
PAGE_SIZES = [4096, 16384, 65536]
LARGE = bytes(range(256)) * 32768


@contextlib.contextmanager
def scratch() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="highwater-release-") as folder:
        yield Path(folder)


def serve(command: list[str], count: int, folder: Path) -> None:
    """Records in every codec over TLS, compaction, and a kill under load."""
    make_certificate(folder, "IP:127.0.0.1")
    (folder / "node.pem").write_text((folder / "tls.key").read_text() + (folder / "tls.crt").read_text())
    settings = {
        "listener.security.protocol.map": "CLIENT:SSL,CONTROLLER:SSL",
        "ssl.keystore.location": folder / "node.pem",
        "ssl.truststore.location": folder / "tls.crt",
        "ssl.keystore.type": "PEM",
        "ssl.truststore.type": "PEM",
        "min.insync.replicas": min(count, 2),
        "create.topics": f"numbers:3:{count}:segment.bytes=1048576,latest:1:{count}:compact:segment.ms=200",
        "message.max.bytes": 2 * len(LARGE),
        "log.cleaner.backoff.ms": 200,
        "log.cleaner.min.cleanable.ratio": 0,
    }
    with Nodes(command, folder, count, settings) as nodes:
        nodes.start()
        client = {"bootstrap.servers": nodes.bootstrap(), "security.protocol": "SSL", "log_level": 2}
        client |= {"ssl.ca.location": str(folder / "tls.crt")}
        writer = Writer(client, "numbers")
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            producer = Producer(client | {"compression.type": codec, "enable.idempotence": True})
            write(producer, [("latest", str(key), codec.encode() * 1000) for key in range(200)])
        write(Producer(client | {"message.max.bytes": 2 * len(LARGE)}), [("large", None, LARGE)])
        assert [message.value() for message in read(client, "large")] == [LARGE]

        def is_compacted() -> bool:
            # Only an append closes the last segment.
            write(producer, [("latest", "last", b"")])
            values = collections.Counter(it.value() for it in read(client, "latest") if it.key() != b"last")
            return values == {b"zstd" * 1000: 200}

        until("only the latest values are left", is_compacted)
        nodes.kill(1)
        if count > 1:
            writer.until_more_are_acknowledged()
        nodes.start(1)
        until("all are in sync", lambda: in_sync(client, "numbers") == [set(nodes.ids)] * 3)
        writer.until_more_are_acknowledged()
        writer.check()
        assert is_compacted()
        for node in nodes.ids:
            nodes.check_running(node)
        assert not nodes.logged_errors(), nodes.logged_errors()


def open_stored(command: list[str], archive: Path, folder: Path) -> None:
    """server/tests/data/README.md says what the archives hold."""
    kind, commit = archive.name.removesuffix(".tar.gz").split("-")
    run("tar", "-xzf", archive, "-C", folder)
    keep = {"log.retention.ms": -1, "offsets.retention.minutes": 2**31 - 1}
    with Nodes(command, folder / "three", 3, keep) if kind == "three" else Nodes(command, folder, 1, keep) as nodes:
        if kind == "one":
            (folder / "one").rename(nodes.data(1))
        nodes.cluster_id = None
        nodes.start()
        client = {"bootstrap.servers": nodes.bootstrap(), "log_level": 2}
        counts = {"plain": 2000, "set": 3000} | ({"ledger": 100} if commit != "2edcb69" else {})
        assert {topic: len(read(client, topic)) for topic in counts} == counts
        latest = {message.key(): message.value() or b"" for message in read(client, "compacted")}
        assert [value[:3] for value in latest.values()] == [b"v3-"] * 200
        admin, group = AdminClient(client), ConsumerGroupTopicPartitions("readers")
        offsets = admin.list_consumer_group_offsets([group], request_timeout=PATIENCE_S)["readers"].result()
        assert sum(it.offset for it in offsets.topic_partitions) == 1234
        write(Producer(client), [("plain", None, b"new")])
        assert len(read(client, "plain")) == 2001
        assert not nodes.logged_errors(), nodes.logged_errors()


def unpack(files: Path, processor: str, folder: Path) -> Path:
    [archive] = files.glob(f"highwater-*-{processor}-linux.tar.gz")
    run("tar", "-xzf", archive, "-C", folder)
    return folder / archive.name.removesuffix(".tar.gz") / "highwater"


def glibc_2_17(platform: str) -> Path:
    """The root of a system with just that library."""
    [root] = Path(run(ROOT / ".ci/conda-prefix", f"sysroot_linux-{platform}=2.17").stdout.strip()).glob("*/sysroot")
    return root


def x86_64(files: Path) -> None:
    step("the wheel for x86-64, with the tests of the Python package")
    [wheel] = files.glob("highwater-*manylinux*x86_64.whl")
    subprocess.run([ROOT / "python/check", "-q"], env=os.environ | {"HIGHWATER_WHEEL": str(wheel)}, check=True)
    with scratch() as folder:
        step("the archive for x86-64 on Debian 11")
        run(ROOT / "compat-tests/docker/base-image", folder / "debian.tar", "bullseye")
        (root := folder / "root").mkdir()
        run("tar", "-xf", folder / "debian.tar", "-C", root)
        binary = unpack(files, "x86_64", root)
        # The folder has the same path inside.
        (data := folder / "data").mkdir()
        (root / data.relative_to("/")).mkdir(parents=True)
        enter = f'mount --bind {data} {root}{data} && mount -t proc proc {root}/proc && exec chroot {root} "$@"'
        serve(["unshare", "--mount", "sh", "-c", enter, "sh", f"/{binary.relative_to(root)}"], 3, data)

        step("the same with glibc 2.17")
        libraries = glibc_2_17("64") / "lib64"
        loader = [str(libraries / "ld-linux-x86-64.so.2"), "--library-path", str(libraries)]
        serve([*loader, str(binary)], 1, folder / "oldest")


def aarch64(files: Path) -> None:
    with scratch() as unpacked:
        binary = unpack(files, "aarch64", unpacked)
        for page_size in PAGE_SIZES:
            # With larger pages, every program of glibc 2.17 crashes under qemu, also that library's own getconf.
            root = glibc_2_17("aarch64") if page_size == 4096 else "/usr/aarch64-linux-gnu"
            qemu = ["qemu-aarch64", "-p", str(page_size), "-L", str(root)]
            assert run(*qemu, glibc_2_17("aarch64") / "usr/bin/getconf", "PAGESIZE").stdout == f"{page_size}\n"
            for count in (1, 3):
                step(f"ARM64 with pages of {page_size} bytes, brokers: {count}")
                with scratch() as folder:
                    serve([*qemu, str(binary)], count, folder)
            archives = sorted((ROOT / "server/tests/data").glob("*.tar.gz"))
            assert archives
            for archive in archives:
                step(f"ARM64 with pages of {page_size} bytes, on {archive.name}")
                with scratch() as folder:
                    open_stored([*qemu, str(binary)], archive, folder)


def main() -> None:
    checks = {"x86_64": x86_64, "aarch64": aarch64}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", type=Path, help="the folder of docker/release")
    parser.add_argument("--only", choices=checks)
    arguments = parser.parse_args()
    files = arguments.files.resolve()
    subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=files, check=True)
    for name in [arguments.only] if arguments.only else checks:
        checks[name](files)
    step("all passed")


if __name__ == "__main__":
    main()
