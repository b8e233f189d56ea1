"""The process of `highwater test-cluster`, from its start to the removal of its folder."""

import json
import os
import selectors
import shutil
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ._errors import HighwaterError, StartError

# Both take milliseconds. The limits are for a machine that is overloaded.
START_TIMEOUT_S = 60.0
STOP_TIMEOUT_S = 30.0
_EXIT_CHECK_INTERVAL_S = 0.1
_LOG_LINES_IN_ERRORS = 30


@dataclass(frozen=True)
class Ready:
    """The line that the process prints when it serves."""

    bootstrap_servers: str
    control_url: str
    cluster_id: str
    data_dir: str
    # The fields that the line need not have.
    others: dict[str, Any]


class Process:
    """A cluster that serves, until `stop`."""

    def __init__(self, binary: Path, arguments: list[str]) -> None:
        self._owner_pid = os.getpid()
        self._final_log = ""
        # A file, unlike a pipe, never fills up and needs no thread to read it. It has no name, so it is never left.
        self._log_file = tempfile.TemporaryFile()  # noqa: SIM115
        try:
            self._child = subprocess.Popen(
                [binary, "test-cluster", *arguments],
                # Nothing is written to it: the cluster ends when the pipe closes, however Python ends.
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=self._log_file,
                # Ctrl-C in a debugger does not end the cluster, and after a SIGKILL to Python's process group the
                # cluster is still there to remove its folder.
                start_new_session=True,
            )
        except OSError as error:
            self._log_file.close()
            raise StartError(f"cannot run {binary}: {error.strerror}") from error
        try:
            self.ready = self._await_ready()
        except BaseException:
            self._end()
            raise

    @property
    def pid(self) -> int:
        return self._child.pid

    def is_ours_to_end(self) -> bool:
        """Whether it runs, and this is not a fork of the process that started it."""
        return os.getpid() == self._owner_pid and self._child.poll() is None

    def log(self) -> str:
        """All that the process has written to its standard error."""
        if self._log_file.closed:
            return self._final_log
        # The process writes at the file's offset, which `pread` leaves alone.
        descriptor = self._log_file.fileno()
        return os.pread(descriptor, os.fstat(descriptor).st_size, 0).decode(errors="replace")

    def explain(self, problem: str) -> str:
        """The message for an exception: the problem, and the end of the log."""
        return "\n".join([problem, *self.log().splitlines()[-_LOG_LINES_IN_ERRORS:]])

    def stop(self) -> None:
        """Ends the process. Does nothing in a fork of the process that started it, which may still need the cluster."""
        if os.getpid() != self._owner_pid:
            return
        status = self._end()
        if status != 0:
            # It has not removed its folder. A cluster that starts just now may be removing that too.
            shutil.rmtree(self.ready.data_dir, ignore_errors=True)
            raise HighwaterError(self.explain(f"the cluster {_describe_end(status)}"))

    def _await_ready(self) -> Ready:
        line = self._read_line()
        try:
            fields = json.loads(line)
            return Ready(
                fields["bootstrap_servers"], fields["control_url"], fields["cluster_id"], fields["data_dir"], fields
            )
        except (ValueError, KeyError, TypeError) as error:
            raise StartError(self.explain(f"the cluster printed {line!r} instead of its addresses")) from error

    def _read_line(self) -> bytes:
        assert self._child.stdout is not None
        deadline = time.monotonic() + START_TIMEOUT_S
        line = b""
        with selectors.DefaultSelector() as selector:
            selector.register(self._child.stdout, selectors.EVENT_READ)
            while not line.endswith(b"\n"):
                # The end of the process does not close the pipe if a fork by another thread has inherited it.
                if selector.select(_EXIT_CHECK_INTERVAL_S):
                    part = os.read(self._child.stdout.fileno(), 4096)
                    line += part
                    if not part:
                        selector.unregister(self._child.stdout)
                elif (status := self._child.poll()) is not None:
                    raise StartError(self.explain(f"the cluster {_describe_end(status)} at its start"))
                if time.monotonic() > deadline:
                    raise StartError(self.explain(f"the cluster did not start within {START_TIMEOUT_S:g} s"))
        return line

    def _end(self) -> int:
        """Ends the process, closes its files, and returns its exit status."""
        assert self._child.stdin is not None
        assert self._child.stdout is not None
        # A signal, because closing the pipe does not reach the cluster while a forked child has a copy of it.
        self._child.terminate()
        try:
            self._child.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._child.kill()
        finally:
            self._child.stdin.close()
        status = self._child.wait()
        self._child.stdout.close()
        self._final_log = self.log()
        self._log_file.close()
        return status


def _describe_end(status: int) -> str:
    return f"was ended by signal {-status}" if status < 0 else f"ended with exit code {status}"
