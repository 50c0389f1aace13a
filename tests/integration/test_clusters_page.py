"""docs/guides/clusters.md works as it is written, on machines in network namespaces."""

import json
import re
from pathlib import Path

import pytest

from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb
from tests.integration.needs import OVSDB_SERVER, need
from tests.integration.network import network
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

PAGE = Path(__file__).parents[2] / "docs/guides/clusters.md"
MACHINES = {
    "central1": "192.0.2.1",
    "central2": "192.0.2.2",
    "central3": "192.0.2.3",
    "relay": "192.0.2.4",
    "host1": "192.0.2.11",
}
SLOW_ELECTIONS = "start_ovsdb --db-nb-election-timer=4000 --db-sb-election-timer=4000"
"""A longer RAFT election timer. With the default of one second, a leader that is waiting for a CPU could be replaced in
the middle of a write.
"""


def follow(net, section):
    """Run a section's command blocks on the machines that each names, and return their output."""
    printed = ""
    for names, commands in re.findall(r"^```sh\n# on (.*?)\n(.*?)^```", section, re.M | re.S):
        for name in names.split():
            home = net.folder / "run" / name
            (home / "block.sh").write_text(f"cd {home}\n" + re.sub("/var/run/ovn|/etc/ovn", str(home), commands))
            printed += net.run(f"on {name} env ADDRESS={MACHINES[name]} timeout {2 * PATIENCE_S} sh -e {home}/block.sh")
    return printed


def downgrade(folder):
    """A Markdown command block that converts the running cluster's northbound to an older schema, so that the guide's
    upgrade has work to do.
    """
    old = schema_of(nb).to_json()
    del old["tables"]["Sampling_App"]
    (folder / "old.ovsschema").write_text(json.dumps({**old, "version": "7.0.0"}))
    members = [f"tcp:192.0.2.{number}:6641" for number in (1, 2, 3)]
    waits = (
        f'until [ "$(ovsdb-client get-schema-version {member} OVN_Northbound)" = 7.0.0 ]; do sleep 0.1; done'
        for member in members
    )
    return "\n".join(
        ("```sh", "# on central1", f"ovsdb-client convert {','.join(members)} {folder}/old.ovsschema", *waits, "```\n")
    )


def alarms(net, name):
    """The faults that `pyovn doctor` reports on a machine, and the metrics that would fire an alert."""
    lines = net.run(f"on {name} pyovn metrics", f"on {name} pyovn doctor || echo fault: status $?").splitlines()
    pattern = r"fault: |ovn_\w+_(up|connected|success)\b.* 0$|ovn_\w+_(conflict|refused_rows)\b.* [1-9]"
    print(found := [line for line in lines if re.match(pattern, line)])
    return found


def test_commands_of_the_clusters_guide_succeed_and_raise_no_alarm(tmp_path):
    need(OVSDB_SERVER)
    text = (
        PAGE.read_text()
        .replace("start_ovsdb", SLOW_ELECTIONS, 1)
        .replace("### Upgrading", f"{downgrade(tmp_path)}### Upgrading")
    )
    text = re.sub(r"--db-nb-cluster-local-addr=", rf"--cluster-server={OVSDB_SERVER} \g<0>", text)
    assert text.count("```sh") == text.count("```sh\n# on ")
    with network(tmp_path) as net:
        net.run("underlay", *(f"node {name} {address}" for name, address in MACHINES.items()))
        printed = {section.partition("\n")[0]: follow(net, section) for section in text.split("\n## ")}
        for name in MACHINES:
            eventually(lambda name=name: not alarms(net, name))
    assert "Status: standby" in printed["A standby ovn-northd"]
    assert re.findall("running/.*", printed["A backup server"]) == ["running/backup", "running/active"]
    assert {"vm1", "vm2"} <= set(printed["Relays"].split())
    assert "Converting the cluster's OVN_Northbound" in printed["A cluster"]
    assert printed["A cluster"].split()[-1] == schema_of(nb).version
    assert {"vm1", "vm2", "vm3"} <= set(printed["A cluster"].split())
    assert all(
        f"at tcp:{MACHINES[name]}:6643)" in printed["A cluster"] for name in ("central1", "central2", "central3")
    )
