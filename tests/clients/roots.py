"""Debian root file systems as overlayfs layers.

Each is built once, with network access, and kept in a cache directory.
"""

import hashlib
import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import pytest

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "pyovn-clients")
ENTER = Path(__file__).with_name("enter.sh")
ENV = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin",
    "HOME": "/root",
    "LANG": "C.UTF-8",
    "DEBIAN_FRONTEND": "noninteractive",
}
APT = "apt-get install -q -y --no-install-recommends"


class Layer(NamedTuple):
    """The recipe for one overlayfs layer of a root file system."""

    name: str
    script: str
    """A script that runs inside the root file system."""
    download: str = ""
    """A script that runs outside the root file system, in the layer's /opt."""


SYSTEM = Layer(
    "system",
    f"""
    echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/unsafe-io
    apt-get update -q
    {APT} systemd dbus python3 iproute2 iputils-ping procps busybox-static
    {APT} --download-only python3-yaml openssl
    """,
)
"""The base layer of every machine, which also has the downloaded dependencies of the package of 26.3.12."""

UPSTREAM = Layer(
    "upstream",
    f"""
    echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/unsafe-io
    apt-get update -q
    {APT} systemd dbus iproute2 iputils-ping procps busybox-static ethtool xz-utils ovn-central ovn-host
    mkdir /opt/packages; cd /opt/packages
    apt-get download openvswitch-common openvswitch-switch ovn-common ovn-central ovn-host
    rm -f /etc/openvswitch/system-id.conf /var/lib/openvswitch/conf.db
    """,
)
"""Debian's own OVN and Open vSwitch. The packages' files stay in /opt/packages, for tests of upgrades."""


def root(*layers: Layer) -> str:
    """The `lowerdir` option of overlayfs for Debian 12 with these layers."""
    return root_of("bookworm", SYSTEM, *layers)


def root_of(suite: str, *layers: Layer) -> str:
    """The `lowerdir` option of overlayfs for a minimal Debian of any release, with these layers."""
    lower = str(_cached(suite, lambda folder: _bootstrap(suite, folder)))
    recipe = hashlib.sha256(suite.encode())
    for layer in layers:
        recipe.update(repr(layer).encode())
        made = _cached(
            f"{layer.name}-{recipe.hexdigest()[:8]}",
            lambda folder, layer=layer, lower=lower: _make(layer, lower, folder),
        )
        lower = f"{made}:{lower}"
    return lower


def _cached(name: str, make: Callable[[Path], None]) -> Path:
    """A cache directory, which `make` builds if it is missing. It appears atomically, so it is never incomplete."""
    if not (CACHE / name).exists():
        folder = CACHE / f"{name}.{os.getpid()}"
        folder.mkdir(parents=True)
        try:
            make(folder)
            (folder / "upper").rename(CACHE / name)
        finally:
            shutil.rmtree(folder)
    return CACHE / name


def _bootstrap(suite: str, folder: Path) -> None:
    """Run debootstrap in its own mount namespace, so that its mounts disappear however it ends."""
    _run("unshare", "--mount", "debootstrap", "--variant=minbase", suite, folder / "upper")


def _make(layer: Layer, lower: str, folder: Path) -> None:
    """Build a layer.

    A policy-rc.d keeps packages from starting services, because the build has access to the real network.
    """
    for place in ("etc", "opt"):
        (folder / "upper" / place).mkdir(parents=True)
    shutil.copy("/etc/resolv.conf", folder / "upper/etc")
    _run("sh", "-ec", layer.download, cwd=folder / "upper/opt")
    policy = "/usr/sbin/policy-rc.d"
    script = f"printf '#!/bin/sh\\nexit 101\\n' >{policy}; chmod +x {policy}\n{layer.script}\nrm {policy}"
    _run(
        "unshare",
        "--mount",
        "--pid",
        "--uts",
        "--ipc",
        "--kill-child",
        "sh",
        ENTER,
        lower,
        folder,
        "sh",
        "-ec",
        script,
        env=ENV,
    )


def _run(*command, **how) -> None:
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **how
    )
    # The index of Debian unstable is valid for only a week.
    if done.returncode and (expired := re.search(r"Release file for \S+ is expired", done.stdout)):
        pytest.skip(f"the mirror is out of date: {expired[0]}")
    assert done.returncode == 0, done.stdout[-5000:]
