"""`make image` builds the container image, and a central node and two hosts run from it as the guide describes."""

import shutil
import subprocess
from contextlib import closing

import pytest

from pyovn import __version__
from tests.clients.deployment import Deployment
from tests.clients.image import STORAGE
from tests.clients.podman import LAYER as PODMAN_LAYER
from tests.clients.podman import WITHIN_A_CONTAINER
from tests.clients.roots import APT, Layer, root
from tests.docs.pages import ROOT, blocks

LAYER = Layer(
    "image",
    f"""
    {APT} make buildah
    mkdir -p /opt/base/var/cache/apt/archives/partial /opt/base/var/lib/apt; cp -r /var/lib/apt/lists /opt/base/var/lib/apt
    {APT} --download-only -o Dir::State::status=/dev/null -o Dir::Cache=/opt/base/var/cache/apt iproute2
    """,  # noqa: E501
)
"""A layer with make and buildah. It also has apt's files in /opt/base, so that iproute2 can be
installed on a minimal Debian without network access.
"""
GUIDE = "docs/guides/image.md"
IMPORT_BASE = """
cd /var/lib/storage; rm -rf base/dev/* base/var/cache/apt; cp -r /opt/base .
tar -C base -c . | podman import --change ENV=PATH=$PATH - base; rm -r base
"""
IN_CONTAINERS = """
printf '#!/bin/sh\\nexec podman exec ovn-central ovn-nbctl "$@"\\n' >/usr/local/bin/ovn-nbctl
printf '#!/bin/sh\\nexec podman exec ovn-host ovs-vsctl "$@"\\n' >/usr/local/bin/ovs-vsctl
chmod +x /usr/local/bin/*
"""
CHASSIS = "podman exec ovn-central ovn-sbctl --bare --columns=_uuid,name list Chassis | sort"


@pytest.fixture
def site(package, tmp_path):
    with closing(Deployment(root(PODMAN_LAYER, LAYER), tmp_path, package, 2)) as made:
        for name in made.machines:
            made.boot(name)
        yield made


def build(machine, builder):
    """Build the image on a machine, using the debootstrap root as its base image."""
    machine.sh(f"{WITHIN_A_CONTAINER}{STORAGE}{IN_CONTAINERS}")
    subprocess.run(["cp", "-a", root().rpartition(":")[2], machine.path("/var/lib/storage/base")], check=True)
    machine.sh(IMPORT_BASE)
    machine.copy_package()
    shutil.copy(ROOT / "Makefile", machine.path("/root"))
    shutil.copytree(ROOT / "image", machine.path("/root/image"))
    (command,) = blocks(GUIDE, "Build the image")
    machine.sh(f"{command.strip()} BASE=localhost/base PACKAGE=$(ls pyovn_*.deb) {builder}")


def start_hosts(site):
    site.follow(GUIDE, "Start a host", "Join the host")
    site.follow(GUIDE, "Start a host", on="host1")
    site["host1"].sh("podman exec ovn-host ovn-ctl join $(podman exec ovn-central ovn-ctl invite host1)")
    site["host1"].sh("ovn-nbctl ls-add sw0")
    site.add_vm(1)
    site.add_vm(2)


def replace_containers(site):
    """Stop and re-create the containers, and check that the hosts keep their chassis rows."""
    chassis = site["host1"].sh(CHASSIS)
    for host, name, heading in (
        ("host2", "ovn-host", "Start a host"),
        ("host1", "ovn-central", "Start the central node"),
    ):
        assert site[host].sh(f"podman stop {name} >/dev/null; podman wait {name}") == "0\n"
        site.follow(GUIDE, heading)
    site["host2"].until("podman logs ovn-host | grep 'Restoring saved flows'")
    site["host2"].until("podman logs ovn-host | grep 'ssl:192.0.2.1:6642: connected'")
    assert site["host1"].sh(CHASSIS) == chassis


def kill_a_daemon(site):
    site["host1"].sh("podman exec ovn-central sh -c 'kill -KILL $(cat /run/ovn/ovn-northd.pid)'")
    site["host1"].until("podman logs ovn-central 2>&1 | grep 'not running for 20 seconds: ovn-northd$'")


def test_a_central_node_and_hosts_run_from_the_image(site):
    build(site["host1"], "")
    build(site["host2"], "BUILDER=buildah")
    run = "podman run --rm --network none localhost/pyovn"
    assert __version__ in site["host1"].sh(f"{run} pyovn --version")
    for words in ("", "central --no-monitor"):
        refused = site["host1"].run(f"{run} {words}")
        assert (refused.returncode, refused.stdout, refused.stderr.count("pyovn: the command must be")) == (2, "", 1)

    site.follow(GUIDE, "Start the central node")
    for step in (start_hosts, replace_containers, kill_a_daemon):
        print(step.__name__, flush=True)
        step(site)
        site.check_traffic()

    site["host1"].sh("podman exec ovn-central ovn-ctl remove-host host2")
    site["host2"].sh("podman exec ovn-host ovs-appctl exit --cleanup; podman rm --force ovn-host")
    assert site["host2"].sh("ls /sys/class/net | grep -v podman").split() == ["eth0", "eth1", "lo", "vm2"]
