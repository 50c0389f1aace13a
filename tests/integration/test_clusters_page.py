"""The guide to standbys works as written, and so do the clusters of an earlier guide, in network namespaces."""

import json
import os
import re

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb
from tests.docs.steps import play, steps
from tests.integration.central_nodes import SLOW_ELECTIONS
from tests.integration.needs import OVSDB_SERVER, need
from tests.integration.network import network
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

PAGE = "tests/integration/clusters_by_options.md"
GUIDE = "docs/guides/clusters.md"
SINGLE_NODE = "Standbys, backup servers and relays"
MACHINES = {
    "central1": "192.0.2.1",
    "central2": "192.0.2.2",
    "central3": "192.0.2.3",
    "relay": "192.0.2.4",
    "host1": "192.0.2.11",
}


def run(net, name, commands):
    """Run commands on a machine, with its own directories and with upstream's server for clusters."""
    home = net.folder / "run" / name
    commands = re.sub("/var/run/ovn|/etc/ovn", str(home), commands)
    commands = re.sub("--db-nb-cluster-local-addr=", rf"--cluster-server={OVSDB_SERVER} \g<0>", commands)
    if name == "central1":
        commands = commands.replace("start_ovsdb", SLOW_ELECTIONS)
    (home / "block.sh").write_text(f"cd {home}\n{commands}")
    return net.run(f"on {name} env ADDRESS={MACHINES[name]} timeout {2 * PATIENCE_S} sh -e {home}/block.sh")


def follow(net, page, *headings):
    return play(lambda step: run(net, step.host, step.command), page, *headings)


def downgrade(folder):
    """Commands that convert the cluster's northbound to an older schema, so that the guide's upgrade has work to do."""
    old = schema_of(nb).to_json()
    del old["tables"]["Sampling_App"]
    (folder / "old.ovsschema").write_text(json.dumps({**old, "version": "7.0.0"}))
    members = [f"tcp:192.0.2.{number}:6641" for number in (1, 2, 3)]
    waits = (
        f'until [ "$(ovsdb-client get-schema-version {member} OVN_Northbound)" = 7.0.0 ]; do sleep 0.1; done'
        for member in members
    )
    return "\n".join((f"ovsdb-client convert {','.join(members)} {folder}/old.ovsschema", *waits))


def alarms(net, name):
    """The faults that `pyovn doctor` reports on a machine, and the metrics that would fire an alert."""
    lines = net.run(f"on {name} pyovn metrics", f"on {name} pyovn doctor || echo fault: status $?").splitlines()
    pattern = r"fault: |ovn_\w+_(up|connected|success)\b.* 0$|ovn_\w+_(conflict|refused_rows)\b.* [1-9]"
    print(found := [line for line in lines if re.match(pattern, line)])
    return found


def test_commands_of_the_clusters_guide_succeed_and_raise_no_alarm(tmp_path):
    need(OVSDB_SERVER)
    with network(tmp_path) as net:
        net.run("underlay", *(f"node {name} {address}" for name, address in MACHINES.items()))
        follow(net, GUIDE, SINGLE_NODE, "A standby ovn-northd", "A backup server", "Relays")
        assert run(net, "central2", "ovn-appctl -t ovn-northd status") == "Status: active\n"
        assert has_port(net, "tcp:192.0.2.4:6642", "vm2")
        created = follow(net, PAGE, "Create the cluster", "Connect the clients")
        run(net, "central1", downgrade(tmp_path))
        upgraded = follow(net, PAGE, "Upgrading a cluster")
        for name in MACHINES:
            eventually(lambda name=name: not alarms(net, name))
        status = follow(net, PAGE, "Check the members")
    assert {"vm1", "vm2", "vm3"} <= set(created.split())
    assert "Converting the cluster's OVN_Northbound" in upgraded
    assert upgraded.split()[-1] == schema_of(nb).version
    assert all(f"at tcp:{MACHINES[name]}:6643)" in status for name in ("central1", "central2", "central3"))


def has_port(net, remote, port):
    ports = run(net, "relay", f"ovn-sbctl --no-leader-only --timeout=5 --db={remote} list Port_Binding || true")
    return port in ports


def test_relay_and_host_follow_a_cluster_that_is_recovered_without_a_majority(tmp_path):
    need(OVSDB_SERVER)
    members = ",".join(f"tcp:192.0.2.{number}:6642" for number in (1, 2, 3))
    centrals = ("central1", "central2", "central3")
    with network(tmp_path) as net:
        net.run("underlay", *(f"node {name} {address}" for name, address in MACHINES.items()))
        follow(net, GUIDE, SINGLE_NODE)
        follow(net, PAGE, "Create the cluster", "Connect the clients")
        run(net, "relay", f"ovn-ctl start_sb_relay_ovsdb --db-sb-relay-remote={members}")
        run(
            net, "central1", "for n in $(seq 30); do ovn-sbctl --no-leader-only set SB_Global . external_ids:n=$n; done"
        )
        relay = f"unix:{net.folder}/run/relay/ovnsb_relay_db.sock"
        eventually(lambda: has_port(net, relay, "vm3"))

        for name in centrals:
            run(net, name, "ovn-ctl stop_northd; mkdir moved; mv ovn?b_db.db moved")
        run(
            net,
            "central1",
            "for db in ovnnb_db.db ovnsb_db.db; do ovsdb-tool cluster-to-standalone $db moved/$db; done",
        )
        follow(net, PAGE, "Create the cluster")
        start_northd = steps(PAGE, "Connect the clients")[0]
        run(net, "central1", start_northd.command.replace("vm3", "vm4"))

        def fixes():
            return run(net, "relay", "pyovn doctor || true")

        eventually(lambda: "ovnsb_relay_db.ctl ovsdb-server/cluster-state-reset" in fixes())
        for log in ("relay/ovsdb-server-sb-relay.log", "host1/ovn-controller.log"):
            assert re.search(r"\|WARN\|.*stale data.*cluster-state-reset", (net.folder / "run" / log).read_text())

        follow(net, PAGE, "Recovering without a majority")
        eventually(lambda: has_port(net, relay, "vm4"))
        eventually(lambda: run(net, "host1", "ovn-appctl -t ovn-controller chassis-status") == "ready\n")


def test_host_moves_to_a_relay_in_front_of_an_upstream_cluster_and_back(tmp_path):
    """With `PYOVN_REFERENCE`, the host runs upstream's ovn-controller."""
    need(OVSDB_SERVER)
    page = "docs/guides/migrate.md"

    def writes_through(name, mark):
        """Whether the host has a connection only to that machine, and a new setting reaches the cluster."""
        run(net, "host1", f"ovs-vsctl set Open_vSwitch . external_ids:ovn-cms-options={mark}")
        peers = re.findall(r"(\S+):6642", run(net, "host1", "ss -Htn state established"))
        is_written = mark in run(net, "central1", "ovn-sbctl --no-leader-only list Chassis")
        addresses = [address for machine, address in MACHINES.items() if machine.startswith(name)]
        return is_written and len(peers) == 1 and peers[0] in addresses

    with network(tmp_path) as net:
        net.run("underlay", *(f"node {name} {address}" for name, address in MACHINES.items()))
        follow(net, GUIDE, SINGLE_NODE)
        follow(net, PAGE, "Create the cluster", "Connect the clients")
        if reference := os.environ.get("PYOVN_REFERENCE"):
            start = f"{reference}/bin/ovn-controller --pidfile --detach --log-file -vconsole:off"
            run(net, "host1", f"ovn-ctl stop_controller --restart; {start}")
        follow(net, page, "Try a relay first")
        eventually(lambda: writes_through("relay", "first"))
        follow(net, page, "Remove the relay")
        eventually(lambda: writes_through("central", "second"))
