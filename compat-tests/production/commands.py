"""Running other programs."""

import subprocess
from pathlib import Path


def run(*command: object, check: bool = True) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, stdin=subprocess.DEVNULL)
    if check and done.returncode != 0:
        raise RuntimeError(f"{' '.join(done.args)} has ended with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done


def make_certificate(folder: Path, *names: str) -> None:
    """Writes tls.key and tls.crt, which is its own authority."""
    folder.mkdir(exist_ok=True)
    options = "req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=test".split()  # noqa: SIM905
    files = ["-keyout", folder / "tls.key", "-out", folder / "tls.crt"]
    run("openssl", *options, *files, "-addext", f"subjectAltName={','.join(names)}")


def step(title: str) -> None:
    print(title, flush=True)
