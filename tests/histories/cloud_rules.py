"""The invariants that must hold at every moment in the simulated cloud, whatever has failed."""

from __future__ import annotations

import re
from functools import partial

from pyovn.openflow.fields import FIELDS
from pyovn.openflow.message import BundleAdd, FlowCommand, FlowMod
from pyovn.schemas import nb, sb, vswitch
from tests.histories.cloud_config import DENY
from tests.histories.cloud_flows import flows_of
from tests.histories.cloud_plan import CENTRAL, HOSTS, VMS, exists
from tests.histories.cloud_site import LATENCIES_S
from tests.histories.seeds import Broken

PRIVATE = re.compile(rb"from ([ab])\d to (10\.|fd00)")
SETS = re.compile(r"([$@])(\w+)")
ACL_PRIORITY = 1000 + DENY


class Rules:
    """Checks the invariants of a simulated cloud (`Site`).

    It observes every commit, every frame that reaches a VM, and every flow that ovn-controller sends.
    """

    def __init__(self):
        self.site = None
        self.broken = None
        """The first violation. It is not raised at once, because the daemons would catch the exception."""
        self.commits = []
        """(Host, change) for each row change since the list was last cleared."""
        self._keys = {}
        self._owners = {}
        self._guarded = {}
        self._sets = {}
        self._switches = {}
        """The ovs-vswitchd instance that was running when each VM was plugged in, keyed by (host, VM)."""
        self._announced_ms = {}
        """The time at which the server sends each port's new Port_Binding row to the hosts."""
        self._unplugged_at = {}
        self._acknowledged = None
        self._has_lost_keys = False

    def watch(self, site):
        """Start observing the databases and ovn-controllers of `site`."""
        self.site = site
        site.central.databases.watchers.append(partial(self._committed, CENTRAL))
        for host in HOSTS:
            site.net.nodes[host].databases.watchers.append(partial(self._committed, host))
            self.started(f"ovn-controller {host}")

    def require(self, rule, holds, detail):
        """Record a violation of `rule` unless `holds` is true. Only the first violation is kept."""
        if not holds and self.broken is None:
            self.broken = Broken(rule, f"at {self.site.net.now:.3f} s: {detail!s:.1500}")

    # Notifications from `Site` and `History`

    def started(self, name):
        daemon, host = name.split()
        if daemon == "ovn-controller":
            agent = self.site.net.nodes[host].agent
            agent.switch.channel.send = partial(self._sent, agent, agent.switch.channel.send)
        elif daemon == "databases":
            found = self._northbound()
            self.require("nothing acknowledged is lost", found == self._acknowledged, (found[0], self._acknowledged[0]))

    def lost_power(self, host):
        if host == CENTRAL:
            self.went_back()

    def went_back(self):
        """Called when a database has lost its latest commits.

        Tunnel keys may then be reassigned while hosts still use the earlier keys.
        """
        self._keys.clear()
        self._owners.clear()
        self._guarded.clear()
        self._has_lost_keys = True

    def configured(self):
        """Called when the northbound database has acknowledged the plan's configuration."""
        plan = self.site.plan
        self._acknowledged = self._northbound()
        for vm in VMS:
            guard = self._guard(vm)
            if guard and guard[0] == str(self.site.version) and not self._has_lost_keys:
                self._guarded[vm] = guard
            elif not exists(plan, vm) or self._guarded.get(vm) != guard:
                self._guarded.pop(vm, None)

    def restored(self):
        """Called when the northbound database has acknowledged a restored backup, or other changes that are not from
        the plan.
        """
        self._acknowledged = self._northbound()

    def healed(self):
        """Called when all faults have ended and every host has caught up."""
        self._has_lost_keys = False
        self._guarded = {vm: guard for vm in VMS if (guard := self._guard(vm))}

    def plugged(self, place, guest):
        self._switches[place.host, place.vm] = self.site.net.nodes[place.host].switch
        guest.taps.append(partial(self._seen, place))

    def _northbound(self):
        tables = self.site.central.nb.tables
        (top,) = tables["NB_Global"].rows.values()
        return top.external_ids.get("version"), {name: set(data.rows) for name, data in tables.items()}

    def _guard(self, vm):
        """The configuration version that created a VM's port, and the ACL policy that protects it.

        None if it has no such policy.
        """
        plan = self.site.plan
        if not (exists(plan, vm) and plan[f"member {vm}"] and plan[f"policy {vm[0]}"]):
            return None
        (port,) = (row for row in self.site.central.nb.tables["Logical_Switch_Port"].rows.values() if row.name == vm)
        return port.external_ids["born"], plan[f"policy {vm[0]}"]

    # Checks of frames, OpenFlow flows and commits

    def _seen(self, place, seen):
        if (sender := PRIVATE.search(seen.frame)) and not self._has_lost_keys:
            self.require("no frame crosses tenants", sender[1].decode() == place.vm[0], f"{place} got {sender[0]!r}")

    def _sent(self, agent, send, message, xid=None):
        flow = message.message if type(message) is BundleAdd else message
        if type(flow) is FlowMod and flow.cookie in self._sets and flow.command is FlowCommand.ADD:
            row = agent.db.get(sb.LogicalFlow, self._sets[flow.cookie])
            for sign, name in SETS.findall(row.match) if row else ():
                table = sb.AddressSet if sign == "$" else sb.PortGroup
                names = [agent.db.get(table, ref).name for ref in agent.db.every(table)]
                self.require(
                    "a flow waits for its sets",
                    any(each.endswith(name) for each in names),
                    f"{sign}{name} is not among {names}",
                )
        return send(message, xid)

    def _committed(self, host, committed):
        for change in committed.changes:
            old = change.old
            new = change.new
            if not (type(new) is vswitch.Interface and old is not None and old.statistics != new.statistics):
                self.commits.append((host, change))
            if type(new) is sb.LogicalFlow:
                if SETS.search(new.match):
                    self._sets[int(new.uuid[:8], 16)] = new.uuid
            elif type(new) is sb.DatapathBinding:
                self._keeps(new.nb_uuid, new.tunnel_key)
                self.require(
                    "no tunnel key is reused", self._owners.setdefault(new.tunnel_key, new.nb_uuid) == new.nb_uuid, new
                )
            elif type(old) is sb.DatapathBinding and not self.site.central.sb.tables["Chassis"].rows:
                # With no chassis registered, no host can still be using the key, so it may be reassigned.
                self._owners.pop(old.tunnel_key, None)
            elif type(new) is sb.PortBinding and "born" in new.external_ids:
                self._keeps((new.logical_port, new.external_ids["born"], new.datapath), new.tunnel_key)
                self._bound(old, new)
            elif type(new) is nb.LogicalSwitchPort and old is not None and old.dynamic_addresses:
                self.require("a port keeps its address", old.dynamic_addresses == new.dynamic_addresses, (old, new))
            elif type(new) is vswitch.Interface and _is_installed(new) and not _is_installed(old):
                # A report from before that time is about an earlier port of the same name.
                if int(new.external_ids["ovn-installed-ts"]) >= self._announced_ms.get(new.name, 0):
                    self._installed(host, new.name)
            elif type(old) is vswitch.Interface and new is None:
                self._unplugged_at[host, old.name] = self.site.net.now

    def _keeps(self, owner, key):
        self.require(
            "a port or datapath keeps its key",
            self._keys.setdefault(owner, key) == key,
            (owner, self._keys[owner], key),
        )

    def _bound(self, old, new):
        if old is None:
            delay_s = self.site.server_delay_s
            sent_ms = 1000 * (self.site.net.now + delay_s)
            # Time stamps have whole milliseconds. Only without a delay can a host claim the port within the same one.
            self._announced_ms[new.logical_port] = sent_ms if delay_s else int(sent_ms)
        elif new.up and not old.up and new.chassis:
            host = self.site.central.sb.tables["Chassis"].rows[new.chassis].name
            # Skip the check if the VM was just unplugged: the host may have reported the port up before it learned of
            # that.
            known_at = self.site.net.now - self.site.server_delay_s - 2 * max(LATENCIES_S)
            if self._unplugged_at.get((host, new.logical_port), 0) < known_at:
                self._installed(host, new.logical_port)

    def _installed(self, host, vm):
        """Check that a port reported as up or installed has its ACL's flows, if the ACL existed before the host could
        know of the port.

        Hosts whose ovs-vswitchd was restarted after the VM was plugged in are exempt.
        """
        node = self.site.net.nodes[host]
        guard = self._guarded.get(vm)
        port = next((row for row in node.sb.rows(sb.PortBinding).values() if row.logical_port == vm), None)
        if not (guard and port and port.external_ids["born"] == guard[0] and self._switches[host, vm] is node.switch):
            return
        datapath = node.sb.rows(sb.DatapathBinding).get(port.datapath)
        if datapath and self.site.daemons[f"ovs-vswitchd {host}"].running and self.site.plan[f"host {vm}"] == host:
            keys = datapath.tunnel_key, port.tunnel_key
            acls = (flow.match for flow in flows_of(node) if flow.priority == ACL_PRIORITY)
            found = {(match.get(FIELDS["metadata"])[0], match.get(FIELDS["reg15"])[0]) for match in acls}
            self.require(
                "a port is up or installed only with its ACLs",
                keys in found,
                f"{vm} on {host} has {keys}, the ACL {found}",
            )


def _is_installed(interface):
    return interface is not None and "ovn-installed" in interface.external_ids
