"""A host with dummy devices whose daemons `ovs-ctl` runs."""

import shlex

from tests.integration.ctl_machine import Machine
from tests.waiting import PATIENCE_S

DUMMY = ("--enable-dummy=override", "--disable-system")


class Host(Machine):
    def ctl(self, *words):
        return self.run(
            "ovs-ctl", "--no-monitor", "--ovs-vswitchd-priority=0", f"--ovs-vswitchd-options={' '.join(DUMMY)}", *words
        )

    def ofctl(self, line, text=None):
        done = self.run("ovs-ofctl", "-OOpenFlow10,OpenFlow15", *shlex.split(line), text=text)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def vsctl(self, line):
        return self.must("ovs-vsctl", f"--timeout={PATIENCE_S}", *line.split())

    def tables(self):
        dumps = [f"{verb} br0" for verb in ("--no-stats dump-flows", "dump-groups", "dump-meters", "dump-tlv-map")]
        dumps += ["--no-stats dump-flows old", "dump-groups old", "--no-stats dump-flows emptied"]
        return [sorted(line for line in self.ofctl(dump).splitlines() if "xid=" not in line) for dump in dumps]

    def assert_complete(self):
        keys = "other_config:flow-restore-wait external_ids:ovs-ctl-restores-flows"
        assert self.vsctl(f"--if-exists get Open_vSwitch . {keys}").split() == []
