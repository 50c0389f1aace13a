"""The tests see nothing of the machine's own Open vSwitch and OVN."""

import os
import subprocess
import sys
from pathlib import Path

from tests.integration.needs import need

ROOT = Path(__file__).resolve().parents[1]
MACHINE = """
mount -t tmpfs none /run
mkdir /run/ovn; touch /run/ovn/ovnnb_db.sock /run/ovn-note
"$0" -c '
import subprocess
from tests.isolation import isolate
isolate()
subprocess.run("ls /run/ovn; touch /run/ovn/made; stat -c %F /run/ovn-note; env | grep ^OV", shell=True)'
ls /run/ovn
"""


def test_installation_is_hidden_from_child_processes_and_stays_unchanged():
    need("unshare")
    variables = {"OVN_NB_DB": "tcp:192.0.2.1:6641", "OVN_NBCTL_OPTIONS": "-v", "OVS_RUNDIR": "/x", "OVS_TREE": "/kept"}
    command = ["unshare", "--mount", "sh", "-ec", MACHINE, sys.executable]
    printed = subprocess.check_output(command, cwd=ROOT, env={"PATH": os.environ["PATH"], **variables}, text=True)
    assert printed.splitlines() == ["character special file", "OVS_TREE=/kept", "ovnnb_db.sock"]
