"""Reads a stream that is compressed with zstd: with Python's module from 3.14 on, and else through the
program `zstd`.
"""

from __future__ import annotations

import importlib
import os
import select
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import ModuleType
from typing import Protocol

MAGICS = b"\x28\xb5\x2f\xfd", b"\x50\x2a\x4d\x18"
"""The start of a frame, and that of the skippable frame with which `pzstd` begins."""
CHUNK = 1 << 16
PATIENCE_S = 60


class Stream(Protocol):
    def read(self, size: int, /) -> bytes: ...


def _module() -> ModuleType | None:
    with suppress(ImportError):
        return importlib.import_module("compression.zstd")
    return None


def can_read_zstd() -> bool:
    return bool(_module() or shutil.which("zstd"))


@contextmanager
def open_zstd(source: Stream) -> Iterator[Stream]:
    """The decompressed stream. Damaged data raises `ValueError` or `EOFError`."""
    if module := _module():
        yield _ByModule(module, source)
        return
    pipe = subprocess.PIPE
    with subprocess.Popen(["zstd", "-dcq"], stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, bufsize=0) as process:
        try:
            yield _ByProgram(process, source)
        finally:
            process.kill()


class _ByModule:
    def __init__(self, module: ModuleType, source: Stream) -> None:
        self._file: Stream = module.open(source)
        self._error: type[Exception] = module.ZstdError

    def read(self, size: int, /) -> bytes:
        try:
            return self._file.read(size)
        except self._error as error:
            raise ValueError(str(error)) from None


class _ByProgram:
    """The program is fed only during `read`, so it unpacks no more than its pipes hold beyond the bytes that the caller
    counts.
    """

    def __init__(self, process: subprocess.Popen[bytes], source: Stream) -> None:
        assert process.stdin
        assert process.stdout
        self._process = process
        self._source = source
        self._input = process.stdin
        self._output = process.stdout
        self._unwritten = b""
        os.set_blocking(self._input.fileno(), False)

    def read(self, size: int, /) -> bytes:
        data = bytearray()
        while len(data) < size:
            self._await_output()
            if not (more := self._output.read(size - len(data))):
                if not data and self._has_failed():
                    raise ValueError("zstd cannot unpack it")
                break
            data += more
        return bytes(data)

    def _has_failed(self) -> bool:
        # After an error, the program closes its output, but ends only when its input does.
        self._input.close()
        with suppress(subprocess.TimeoutExpired):
            return self._process.wait(PATIENCE_S) != 0
        return True

    def _await_output(self) -> None:
        while True:
            readable, writable, _ = select.select(
                [self._output], [] if self._input.closed else [self._input], [], PATIENCE_S
            )
            if readable:
                return
            if not writable:
                raise TimeoutError(f"zstd has been silent for {PATIENCE_S} s")
            self._feed()

    def _feed(self) -> None:
        self._unwritten = self._unwritten or self._source.read(CHUNK)
        if self._unwritten:
            with suppress(BrokenPipeError):
                self._unwritten = self._unwritten[self._input.write(self._unwritten) or 0 :]
                return
        self._input.close()
