"""Migrates a cloud from older releases of upstream to pyovn, under traffic.

PYOVN_OLDER names their installations, separated by colons. Each has Open vSwitch too, as PYOVN_REFERENCE has.
`pytest -s` shows the lost pings.
"""

import os
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from tests.integration.needs import need
from tests.older.cloud import HOSTS, OURS, QUERY_CYCLE_S, Cloud
from tests.older.traffic import PINGS_PER_S, Traffic
from tests.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.reference]


@pytest.fixture(params=os.environ.get("PYOVN_OLDER", "").split(":"))
def older(request):
    if not request.param:
        pytest.skip("PYOVN_OLDER names no installation of an older OVN")
    need()
    return Path(request.param)


@contextmanager
def running(folder, older):
    with closing(Cloud(folder, older)) as cloud:
        cloud.start()
        with Traffic(cloud) as traffic:
            yield cloud, traffic


def migrate_hosts_first(folder, older, newer):
    """Returns the lost pings."""
    with running(folder, older) as (cloud, traffic):
        steps = {
            "hv1": lambda: cloud.replace_controller("hv1", newer),
            "hv1 back": lambda: cloud.replace_controller("hv1", older),
            "hv1 again": lambda: cloud.replace_controller("hv1", newer),
            "hv2": lambda: cloud.replace_controller("hv2", newer),
            "central node": lambda: cloud.replace_central_node(newer),
        }
        for name, step in steps.items():
            with traffic.during(name):
                step()
                cloud.nbctl("--wait=hv sync")
        assert "26.03" in cloud.run("central", "ovn-sbctl get SB_Global . options:northd_internal_version")
    return traffic.lost


def test_migration_breaks_no_connection_and_loses_no_more_pings_than_upstreams(older, tmp_path_factory):
    ours = migrate_hosts_first(tmp_path_factory.mktemp("ours"), older, OURS)
    theirs = migrate_hosts_first(tmp_path_factory.mktemp("theirs"), older, Path(os.environ["PYOVN_REFERENCE"]))
    for step in ours:
        print(f"{step}\n  pyovn    {ours[step]}\n  upstream {theirs[step]}")
    for step in ours:
        for kind, lost in ours[step].items():
            # A new controller learns the members of a group from the answers to its queries, which have random delays.
            chance_s = QUERY_CYCLE_S if kind == "multicast" else 0.5
            assert lost <= theirs[step][kind] + chance_s * PINGS_PER_S, (step, kind)


def test_northd_that_starts_too_early_waits_for_the_hosts_and_the_schema(older, tmp_path_factory):
    with running(tmp_path_factory.mktemp("early"), older) as (cloud, traffic):
        with traffic.during("ovn-northd"):
            cloud.stop("central", "ovn-northd")
            cloud.start_northd(OURS)
            eventually(lambda: "on hv1, hv2 is of OVN 25.03 or earlier" in cloud.northd_status())
            cloud.start_northd(older, "standby")
            cloud.nbctl("--wait=hv ls-add compiled-by-the-standby")
            cloud.stop("central", "standby")

        with traffic.during("hosts"):
            for host, installation in (("hv1", OURS), ("hv1", older), ("hv2", OURS)):
                cloud.replace_controller(host, installation)
                waited_for = {"hv1": "hv2", "hv2": "hv1"}[host] if installation is OURS else "hv1, hv2"
                eventually(lambda: f"on {waited_for} is of" in cloud.northd_status())  # noqa: B023
            cloud.replace_controller("hv1", OURS)
            eventually(lambda: "ovn-controller" not in cloud.northd_status())

        with traffic.during("conversion"):
            fix = cloud.northd_status().partition("Fix: ")[2]
            cloud.run("central", fix.partition("  # ")[0], OURS)
            cloud.nbctl("--wait=hv ls-add compiled-by-pyovn")


def test_pinned_hosts_keep_forwarding_while_the_central_node_goes_first(older, tmp_path_factory):
    with running(tmp_path_factory.mktemp("pinned"), older) as (cloud, traffic), traffic.during("all steps"):
        for host in HOSTS:
            cloud.set_on(host, "ovn-match-northd-version=true")
        cloud.nbctl("--wait=hv set NB_Global . options:ignore_old_chassis=true")
        cloud.replace_central_node(OURS)
        cloud.nbctl("--wait=sb sync")
        cloud.run("vm1", "ping -c 3 -w 60 10.0.2.13")
        for host in HOSTS:
            cloud.replace_controller(host, OURS)
        cloud.nbctl("--wait=hv sync")
    print(traffic.lost)


def test_hosts_work_beside_a_chassis_without_features(older, tmp_path_factory):
    """For such a chassis, which may be a VTEP gateway, ovn-northd falls back to its oldest conventions."""
    with closing(Cloud(tmp_path_factory.mktemp("vtep"), older)) as cloud:
        cloud.start()
        cloud.run("central", "ovn-sbctl chassis-add gateway geneve 192.0.2.9")
        cloud.nbctl("--wait=hv sync")
        with Traffic(cloud) as traffic, traffic.during("hosts"):
            for host in HOSTS:
                cloud.replace_controller(host, OURS)
            cloud.nbctl("--wait=hv sync")
            assert cloud.run("hv1", "ovn-appctl -t ovn-controller debug/unusable-flows") == ""
