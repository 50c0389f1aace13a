"""A machine with a checkout, on which the commands of the installation guides can run."""

import re
import shutil
import sys

import pytest

from tests.clients.roots import APT, Layer
from tests.docs.pages import ROOT, blocks

INSTALL = "docs/guides/install.md"
(GET_PYTHON,) = blocks(INSTALL, "Get Python 3.15")
LAYER = Layer(
    "guides",
    f"""
    {APT} gcc libc6-dev pipx man-db openssl
    export MAMBA_SSL_VERIFY=/opt/ca-certificates.crt; mv /opt/micromamba /usr/local/bin
    {GET_PYTHON}
    {APT} --download-only ovn-central ovn-host
    echo 'APT::Get::Assume-Yes "true"; APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/unattended
    printf '[global]\\nno-index = true\\nfind-links = /opt/wheels\\n' >/etc/pip.conf
    mkdir /etc/uv; printf 'no-index = true\\nfind-links = ["/opt/wheels"]\\n' >/etc/uv/uv.toml
    python3 -m zipfile -e /opt/wheels/uv-*.whl /tmp/uv; install /tmp/uv/*.data/scripts/uv /usr/bin; rm -r /tmp/uv
    """,
    f"""
    cp $(command -v micromamba) /etc/ssl/certs/ca-certificates.crt .
    {sys.executable} -m pip download -q --dest wheels pip setuptools wheel uv cryptography h11 msgspec PyYAML
    """,
)
SOURCES = ("pyovn", "launchers", "debian", "tools", "setup.py", "pyproject.toml", "README.md", "LICENSE", "NOTICE")


@pytest.fixture
def checkout(machine, package):
    """A machine whose /root is a checkout, with the package that `make deb` would build in it."""
    machine.sh("mkdir dist")
    shutil.copy(package, machine.path("/root/dist"))
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(
                ROOT / name,
                machine.path(f"/root/{name}"),
                ignore=shutil.ignore_patterns("__pycache__", "*.so", "build"),
            )
        else:
            shutil.copy(ROOT / name, machine.path("/root"))
    return machine


def type_in(machine, code):
    """Run a guide's commands, but skip `make deb` and only simulate `build-dep`, because the `package` fixture has
    already built it. Compiling takes minutes, so it has a test of its own.
    """
    script = (
        "".join(code)
        .replace("apt-get build-dep", "apt-get --simulate build-dep")
        .replace("PYOVN_COMPILED=1", "PYOVN_COMPILED=0")
    )
    return machine.sh(re.sub(r"make deb.*\n", "", script))
