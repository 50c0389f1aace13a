"""Debian 12 roots as layers of an overlay. They are made once, with this machine's network, and kept in a cache folder."""

import hashlib
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "pyovn-clients")
ENTER = Path(__file__).with_name("enter.sh")
ENV = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root", "LANG": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
APT = "apt-get install -q -y --no-install-recommends"


class Layer(NamedTuple):
    """What a root has more than the layers below."""

    name: str
    script: str
    """It runs in the root."""
    download: str = ""
    """This runs on this machine, in the layer's /opt."""


SYSTEM = Layer(
    "system",
    f"""
    echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/unsafe-io
    apt-get update -q
    {APT} systemd dbus python3 iproute2 iputils-ping procps busybox-static
    {APT} --download-only python3-yaml openssl
    """,
)
"""What every machine has, and the files of the packages that ours depends on."""


def root(*layers: Layer) -> str:
    """The folders of a root with these layers, as overlayfs takes them."""
    lower = str(_cached("bookworm", _bootstrap))
    recipe = hashlib.sha256()
    for layer in (SYSTEM, *layers):
        recipe.update(repr(layer).encode())
        made = _cached(f"{layer.name}-{recipe.hexdigest()[:8]}", lambda folder, layer=layer, lower=lower: _make(layer, lower, folder))
        lower = f"{made}:{lower}"
    return lower


def _cached(name: str, make: Callable[[Path], None]) -> Path:
    """A folder of the cache, which is there wholly or not at all."""
    if not (CACHE / name).exists():
        folder = CACHE / f"{name}.{os.getpid()}"
        folder.mkdir(parents=True)
        try:
            make(folder)
            (folder / "upper").rename(CACHE / name)
        finally:
            shutil.rmtree(folder)
    return CACHE / name


def _bootstrap(folder: Path) -> None:
    """What debootstrap mounts goes with it, however it ends."""
    _run("unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm", folder / "upper")


def _make(layer: Layer, lower: str, folder: Path) -> None:
    """No service starts meanwhile, because there is a way out."""
    for place in ("etc", "opt"):
        (folder / "upper" / place).mkdir(parents=True)
    shutil.copy("/etc/resolv.conf", folder / "upper/etc")
    _run("sh", "-ec", layer.download, cwd=folder / "upper/opt")
    policy = "/usr/sbin/policy-rc.d"
    script = f"printf '#!/bin/sh\\nexit 101\\n' >{policy}; chmod +x {policy}\n{layer.script}\nrm {policy}"
    _run("unshare", "--mount", "--pid", "--uts", "--ipc", "--kill-child", "sh", ENTER, lower, folder, "sh", "-ec", script, env=ENV)


def _run(*command, **how) -> None:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **how)
    assert done.returncode == 0, done.stdout[-5000:]
