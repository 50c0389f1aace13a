"""Records the data with which the short tests stand in for other releases.

    PYOVN_REFERENCE=INSTALLATION_OF_24.03 python -m tests.older.record flows
    PYOVN_REFERENCE=INSTALLATION python -m tests.older.record chassis NAME=INSTALLATION...

The first compiles the small network of the diagnostics' tests. The second needs root, and saves the `other_config` that
the ovn-controller of each installation registers.
"""

import json
import os
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from tests.diagnostics.reach.next_release import compile_upstream
from tests.diagnostics.why.small_network import in_lab
from tests.older.cloud import Cloud

FLOWS = Path(__file__).with_name("data") / "24.03.tar.xz"
CHASSIS = Path(__file__).with_name("data") / "chassis.json"
BALANCERS = (
    "lb-add hairpin 10.96.0.1:80 10.0.1.2:80 -- ls-lb-add web hairpin "
    "-- lb-add sticky 10.96.0.2:80 10.0.1.3:80,10.0.2.2:80 -- ls-lb-add web sticky "
    "-- set Load_Balancer sticky options:affinity_timeout=600"
)


def record_flows():
    lab = in_lab()
    lab.must("node1", f"ovn-nbctl --wait=hv {BALANCERS}")
    # The older schema has no room for the longer pipeline.
    lab.must("node1", "ovn-appctl -t ovn-northd pause && ovn-sbctl --all destroy Logical_Flow")
    compile_upstream(lab, FLOWS)


def record_chassis(installations):
    rows = json.loads(CHASSIS.read_text()) if CHASSIS.exists() else {}
    reference = Path(os.environ["PYOVN_REFERENCE"])
    with tempfile.TemporaryDirectory() as folder, closing(Cloud(Path(folder), reference)) as cloud:
        cloud.start()
        for name, installation in installations:
            cloud.replace_controller("hv1", installation)
            cloud.run("central", "ovn-sbctl --if-exists chassis-del hv1")
            query = "ovn-sbctl -f json wait-until Chassis hv1 -- --columns=other_config list Chassis hv1"
            (((_, pairs),),) = json.loads(cloud.run("central", query))["data"]
            rows[name] = dict(pairs)
    lines = (f" {json.dumps(name)}: {json.dumps(row)}" for name, row in rows.items())
    CHASSIS.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    if sys.argv[1] == "flows":
        record_flows()
    else:
        record_chassis(argument.split("=") for argument in sys.argv[2:])
