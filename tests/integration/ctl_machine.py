"""A directory in which ovn-ctl and ovs-ctl run real daemons."""

from tests.runtime.processes import Place

DUMMY = "--ovs-vswitchd-options=--enable-dummy"


class Machine(Place):
    @property
    def env(self):
        return super().env | dict.fromkeys(("OVS_SYSCONFDIR", "OVN_SYSCONFDIR"), str(self.folder))

    def must(self, name, *words):
        done = self.run(name, *words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def ovn(self, *words):
        return self.must(
            "ovn-ctl", "--ovn-manage-ovsdb=no", "--no-monitor", f"--db-sb-relay-remote=unix:{self.folder}/none", *words
        )
