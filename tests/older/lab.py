"""The small network of the lab with the recorded rows of other releases."""

import json
import shlex
import tarfile

from tests.diagnostics.reach.next_release import take_over
from tests.diagnostics.why.small_network import in_lab
from tests.older.record import CHASSIS, FLOWS

NORTHD = "ovn-appctl -t ovn-northd"
CHASSIS_CONFIGS = json.loads(CHASSIS.read_text())


def older_lab(folder):
    """The network with the flows of 24.03. The lab's own ovn-northd is paused."""
    lab = in_lab()
    with tarfile.open(FLOWS) as archive:
        take_over(lab, {name: archive.extractfile(f"{name}.db").read() for name in ("nb", "sb")}, folder)
    return lab


def register(lab, number, release):
    """Write the Chassis row of the host hvNUMBER as the ovn-controller of that release does."""
    pairs = ",".join(f"{key}={json.dumps(value)}" for key, value in CHASSIS_CONFIGS[release].items())
    column = shlex.quote(f"other_config={{{pairs}}}")
    addition = f"--may-exist chassis-add hv{number} geneve 192.168.0.{100 + number}"
    lab.must("node1", f"ovn-sbctl {addition} -- set Chassis hv{number} {column}")
    lab.wait(1)
