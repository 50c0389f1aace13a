"""Keeps the compiled eBPF programs in files, because compiling takes about a second, during which a restarting switch
handles no misses.

A file has a checksum and then JSON. The checksum also covers everything that the compilation depends on, so a file of
another version counts as damaged. A damaged file is replaced.
"""

from __future__ import annotations

import hashlib
import json
import logging
import os
import stat
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pyovn
from pyovn.ebpf import language
from pyovn.ebpf.compiler import compile_program
from pyovn.ebpf.language import Map
from pyovn.ebpf.linking import Image
from pyovn.runtime.process.forked import result_of
from pyovn.vswitch.datapath.ebpf import program
from pyovn.vswitch.datapath.ebpf.program.skb import SHOT, Skb

log = logging.getLogger("bridge")

PACKAGES = ("core", "packet", "ebpf", "vswitch/datapath/ebpf/program")
"""The programs, and all packages that they or the compiler may import."""
_CHECKSUM_SIZE = 32
_MAX_SIZE = 1 << 24


def _fingerprint() -> bytes:
    """A digest of the source files, the Python version and the CPU's memory ordering."""
    digest = hashlib.sha256(f"{sys.version} {language.KEEPS_ORDER}".encode())
    root = Path(pyovn.__file__).parent
    for file in sorted([Path(__file__), *(file for package in PACKAGES for file in (root / package).rglob("*.py"))]):
        digest.update(os.fsencode(file) + hashlib.sha256(file.read_bytes()).digest())
    return digest.digest()


_AT_IMPORT = _fingerprint()
"""The fingerprint of the code that this process runs. An upgrade can replace the files later."""


def compiled(main: Callable[[Skb], int], directory: str) -> Image:
    """The compiled program, from its file in `directory` if that is valid.

    An empty `directory` means that nothing is stored.
    """
    if not directory:
        return _decoded(_compile(main))
    file = Path(directory, f"ebpf-{main.__name__}.cache")
    try:
        return _read(file)
    except (OSError, ValueError, KeyError) as error:
        log.debug("compiling the eBPF program %s (%s)", main.__name__, error)
    content = _compile(main)
    try:
        if _fingerprint() == _AT_IMPORT:
            _write(file, content)
    except OSError as error:
        log.warning("could not store %s (%s), so the next start compiles the eBPF program again", file, error.strerror)
    return _decoded(content)


def _compile(main: Callable[[Skb], int]) -> bytes:
    """Compile in a fork, because the compiler's garbage would keep 11 MB of this process's heap in use."""

    def work() -> str:
        image = compile_program(main, SHOT)
        map_names = [(at, declared.name) for at, declared in image.maps.items()]
        return json.dumps(
            [image.name, image.code.hex(), map_names, image.btf.hex(), image.functions.hex(), image.places]
        )

    try:
        return result_of("pyovn-ebpf", work).encode()
    except OSError as error:
        log.debug("compiling the eBPF program %s in this process (%s)", main.__name__, error)
        return work().encode()


def _checksum(file: Path, content: bytes) -> bytes:
    return hashlib.sha256(_AT_IMPORT + file.name.encode() + content).digest()


def _read(file: Path) -> Image:
    with open(file, "rb", opener=lambda path, flags: os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK)) as opened:
        status = os.fstat(opened.fileno())
        # The program runs in the kernel and sees all packets, so nobody else may have written it.
        if (
            not stat.S_ISREG(status.st_mode)
            or status.st_uid != os.geteuid()
            or status.st_mode & (stat.S_IWGRP | stat.S_IWOTH)
        ):
            raise ValueError(f"{file} is not a file that only this user can write")
        checksum = opened.read(_CHECKSUM_SIZE)
        content = opened.read(_MAX_SIZE)
    if checksum != _checksum(file, content):
        raise ValueError(f"{file} is damaged, or is from another version")
    return _decoded(content)


def _decoded(content: bytes) -> Image:
    name, code, map_names, btf, functions, places = json.loads(content)
    declared = _declared_maps()
    maps = {at: declared[map_name] for at, map_name in map_names}
    return Image(name, bytes.fromhex(code), maps, bytes.fromhex(btf), bytes.fromhex(functions), places)


def _declared_maps() -> dict[str, Map[Any]]:
    modules = [module for name, module in list(sys.modules.items()) if name.startswith(f"{program.__name__}.")]
    return {value.name: value for module in modules for value in vars(module).values() if isinstance(value, Map)}


def _write(file: Path, content: bytes) -> None:
    descriptor, scratch = tempfile.mkstemp(prefix=f".{file.name}", dir=file.parent)
    try:
        with open(descriptor, "wb") as opened:
            opened.write(_checksum(file, content) + content)
        os.replace(scratch, file)
    finally:
        Path(scratch).unlink(missing_ok=True)
