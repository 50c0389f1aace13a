"""Randomized tests of a whole simulated cloud. Each seed gives a "history": a list of steps in which two tenants change
their networks while daemons, hosts, cables and disks fail.

    python -m tests.histories.cloud 0:500

`cloud_rules.py` has the invariants, and `cloud_scenarios.py` checks deadlines and open connections. After all faults
end, plugged ports must be up, packets must agree with `cloud_model.py`, database writes must stop, and restarted
daemons must change no row and no flow.
"""

from __future__ import annotations

import re
from functools import cache
from hashlib import sha256
from random import Random

from pyovn.ovsdb.serving import scheduler
from pyovn.schemas import nb, sb
from tests.histories.budgets import server_budgets
from tests.histories.cloud_flows import Tables
from tests.histories.cloud_model import expected
from tests.histories.cloud_plan import CENTRAL, HEALTHY, HOSTS, STANDBY, VMS, draw, exists
from tests.histories.cloud_rules import Rules
from tests.histories.cloud_scenarios import check_connections, check_deadlines
from tests.histories.cloud_site import Site
from tests.histories.seeds import Histories, forked

PATIENCE_S = 60
QUIET_S = 4
PROBES = 24
"""How many test packets between private addresses are sampled after the faults have ended. Test packets that involve
NAT fail most often, so all of those are sent.
"""
SERVER = f"databases {CENTRAL}"


class History:
    """Runs steps on a simulated cloud (`Site`) while `Rules` checks the invariants.

    Each event in `cloud_plan.EVENTS` is a method.
    """

    def __init__(self):
        self.rules = Rules()
        self.site = Site(self.rules)
        self.net, self.plan, self.random = self.site.net, self.site.plan, Random(0)
        self.require = self.rules.require
        self._backups = {}
        self.rules.watch(self.site)
        self.step("heal", "")
        self.site.make_durable(self.site.central.databases, sb.SCHEMA)
        for database in ("nb", "sb"):
            self.back_up(database)

    def step(self, key, value):
        """Change `key` in the plan (the desired state, see `cloud_plan.py`), or run the event `key`.

        Raises the first violation of an invariant.
        """
        if key in self.plan:
            self.plan[key] = value
            self.site.follow()
        else:
            getattr(self, key.replace("-", "_"))(value)
        if self.rules.broken:
            raise self.rules.broken

    # The events of a history

    def wait(self, seconds):
        self.net.wait(seconds)

    def traffic(self, vm):
        """Send UDP datagrams from a VM, to populate conntrack entries, neighbor tables and megaflows."""
        self.site.send(
            [probe for probe in expected(self.plan) if probe.source == vm and probe.kind in ("old", "udp")], 0.05
        )

    def reset(self, host):
        """Break the connections of a host's daemons."""
        for daemon in self.site.daemons.values():
            for stream in tuple(daemon.process.loop.streams) if daemon.host.name == host else ():
                stream.reset()

    def chassis_del(self, host):
        self._run(SERVER, f"ovn-sbctl chassis-del {host}")

    def del_flows(self, host):
        self._run(f"ovs-vswitchd {host}", "ovs-appctl dpctl/del-flows")

    def slow_server(self, seconds):
        if self.site.is_serving(SERVER):
            self.site.delay_server(seconds)

    def exit(self, host):
        """Stop ovn-controller so that it removes its chassis, and start it again."""
        self._run(f"ovn-controller {host}", "ovn-appctl -t ovn-controller exit")
        self.net.wait(2)
        self.site.follow()

    def busy_cloud(self, vm_and_host):
        check_deadlines(self, *vm_and_host.split())

    def accident(self, kind_and_host):
        check_connections(self, *kind_and_host.split(":"))

    def compact(self, host):
        server, target = (SERVER, "ovnnb_db") if host == CENTRAL else (f"ovsdb-server {host}", "ovsdb-server")
        self._run(server, f"ovs-appctl -t {target} ovsdb-server/compact")

    def back_up(self, database):
        if self._run(SERVER, f"ovsdb-client backup unix:ovn{database}_db.sock >{database}.backup"):
            self._backups[database] = self.site.pieces

    def restore(self, database):
        """Restore the latest backup.

        For the northbound database, then reapply the configuration that the restore lost.
        """
        if self.plan[f"full {CENTRAL}"] or not self.site.is_serving(SERVER):
            return
        self.net.wait(0)
        self.rules.went_back()
        self.net.must(CENTRAL, f"ovsdb-client restore unix:ovn{database}_db.sock <{database}.backup")
        if database == "nb":
            self.site.restored(self._backups[database])
        self.site.follow()

    def hand_over(self, _):
        """Pause and resume the active ovn-northd, so that the standby gets the lock."""
        for host in (CENTRAL, STANDBY):
            if self.site.daemons[f"ovn-northd {host}"].machine.is_active:
                self._run(f"ovn-northd {host}", "ovn-appctl -t ovn-northd pause; ovn-appctl -t ovn-northd resume")
                return

    def sync(self, _):
        """Check that a change reaches the southbound database if either ovn-northd is healthy.

        The check is skipped while the central ovn-northd is frozen: the server never probes its Unix socket, so it
        keeps the lock.
        """
        plan = self.plan
        site = self.site
        apart = (
            f"cable {CENTRAL}",
            f"cable {STANDBY}",
            f"cut {CENTRAL} {STANDBY}",
            f"filter {STANDBY} 6641",
            f"filter {STANDBY} 6642",
        )
        is_well = site.is_serving(f"ovn-northd {CENTRAL}") or (
            site.is_serving(f"ovn-northd {STANDBY}") and not any(map(plan.get, apart))
        )
        if (
            is_well
            and site.is_serving(SERVER)
            and not plan[f"full {CENTRAL}"]
            and not plan[f"freeze ovn-northd {CENTRAL}"]
        ):
            self._arrives("sb", "a healthy ovn-northd takes over")

    def _run(self, daemon, line):
        """Run a command on a daemon's host, unless the daemon is stopped or frozen.

        Returns whether the command succeeded.
        """
        return self.site.is_serving(daemon) and self.net.sh(daemon.split()[1], line).status == 0

    def _arrives(self, where, rule):
        outcome = self.net.sh(CENTRAL, f"ovn-nbctl --timeout={PATIENCE_S} --wait={where} sync")
        self.require(rule, not outcome.status, outcome.err)

    # Ending the faults and checking the result

    def recover(self, _):
        """End all faults, and wait until the network has converged."""
        plan = self.plan
        site = self.site
        plan.update(HEALTHY)
        site.delay_server(0.0)
        site.follow()
        self._arrives("sb", "a healthy ovn-northd takes over")
        # Apply the plan again, so that the VMs get the dynamic addresses that ovn-northd has now assigned.
        site.follow()
        self._settle()

    def heal(self, _):
        """End all faults, and check the network."""
        plan = self.plan
        self.recover("")
        ports = {row.name: row for row in self.net.rows(nb.LogicalSwitchPort)}
        for vm in (vm for vm in VMS if exists(plan, vm) and not plan[f"disabled {vm}"]):
            self.require("ports are up where they are plugged", bool(ports[vm].up) == bool(plan[f"host {vm}"]), vm)
        self.rules.healed()
        self._check_physical_switch()
        self._check_packets()

    def _settle(self):
        """Wait until all hosts have caught up and the only writes are MAC bindings learned from gratuitous ARP."""
        commits = self.rules.commits
        agents = [self.net.nodes[host].agent for host in HOSTS]
        self.net.world.run_until(lambda: all(agent.sb.store.connected for agent in agents), self.net.now + PATIENCE_S)
        self._arrives("hv", "all hosts catch up")
        # Wait until every ovn-controller has written the rows that a full disk had rejected; it retries them only after
        # several seconds.
        self.net.world.run_until(
            lambda: not any(agent.ovs.left_out or agent.sb.left_out for agent in agents), self.net.now + PATIENCE_S
        )
        for _ in range(PATIENCE_S // QUIET_S):
            commits.clear()
            self.net.wait(QUIET_S)
            if len(commits) <= 4 and all(change.table is sb.MACBinding for _, change in commits):
                return
        self.require("database writes stop", False, commits[-2:])

    def _check_physical_switch(self):
        """Check that the physical switch has learned each gateway's current chassis.

        This must precede the test packets, which would update its MAC table.
        """
        learned = self.net.lans["outside"].learned
        names = {row.uuid: row.name for row in self.net.rows(sb.Chassis)}
        for row in self.net.rows(sb.PortBinding):
            if re.fullmatch(r"(cr-)?r[ab]x", row.logical_port) and row.chassis:
                host, _ = learned.get(bytes.fromhex(row.mac[0][:17].replace(":", "")), (names[row.chassis], ""))
                detail = f"{row.logical_port} is on {names[row.chassis]}, not on {host}"
                self.require("the physical switch knows where each gateway is", host == names[row.chassis], detail)

    def flush_neighbors(self):
        """Empty the VMs' ARP caches, because a port that was created again has another MAC address."""
        for place in self.site.guests:
            self.net.nodes[place.host].shell.call(["ip", "-n", place.vm, "neigh", "flush", "all"])

    def _check_packets(self):
        self.flush_neighbors()
        right = expected(self.plan)
        private = [probe for probe in right if probe.to.startswith(("10.0.", "fd00"))]
        probes = [
            *self.random.sample(private, min(PROBES, len(private))),
            *(probe for probe in right if probe not in private),
        ]
        answers = self.site.send(probes, 0.9)
        wrong = [
            f"{' '.join(probe)}: {got!r}, not {sorted(right[probe])}"
            for probe, got in answers.items()
            if got not in right[probe]
        ]
        self.require("packets agree with the model", not wrong, wrong)

    def start_afresh(self, _):
        """Check that the state does not depend on earlier steps: a restarted ovn-northd writes nothing, and a restarted
        ovn-controller and ovs-vswitchd produce the same flows.
        """
        host = self.random.choice(HOSTS)
        node = self.net.nodes[host]
        commits = self.rules.commits
        # After two chassis have claimed one port, the hosts keep reporting that conflict for some time, and ovn-northd
        # copies the report. Wait for it to expire, so that its removal is not counted as a write of the restarted
        # ovn-northd.
        reports = self.site.central.sb.tables["Chassis_Private"].rows
        self.net.world.run_until(
            lambda: not any("at once" in str(row.external_ids) for row in reports.values()), self.net.now + PATIENCE_S
        )
        self._arrives("hv", "all hosts catch up")
        before = Tables(node)
        commits.clear()
        self.site.daemons[f"ovn-northd {STANDBY}"].stop()
        self.net.must(CENTRAL, "ovn-ctl restart_northd")
        self.net.wait(0.5)
        written = [change for where, change in commits if where == CENTRAL and change.table is not sb.MACBinding]
        self.require("a restarted ovn-northd changes no row", not written, written[:2])
        self.net.must(host, "ovn-ctl restart_controller")
        self.net.wait(0.5)
        self._arrives("hv", "all hosts catch up")
        after = Tables(node)
        lost = before.missing_from(after)
        new = after.missing_from(before)
        self.require(
            "a restart produces the same flows", not lost and not new, {"host": host, "lost": lost[:3], "new": new[:3]}
        )


@cache
def start():
    """The healthy cloud from which every seed's steps start."""
    return History()


def play(seed, steps):
    """Run the steps on a forked copy of the initial cloud, then end all faults and check the network.

    Returns the final time and a digest of the database files.
    """
    history = start()

    def on_copy():
        history.random.seed(seed)
        history.site.random.seed(seed)
        # These servers have started before the seed was known.
        for databases in (history.site.central.databases, *(node.databases for node in history.net.nodes.values())):
            databases.machine.server.budget.share_ns = scheduler.SHARE_NS
        for step in (*steps, ["heal", ""], ["start-afresh", ""]):
            history.step(*step)
        files = b"".join(file.data for node in history.net.nodes.values() for file in node.disk.files.values())
        return f"{history.net.now} {sha256(files).hexdigest()}"

    with server_budgets(seed):
        return forked(on_copy)


HISTORIES = Histories("tests.histories.cloud", draw, play)

if __name__ == "__main__":
    raise SystemExit(HISTORIES.main())
