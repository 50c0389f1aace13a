"""The invariants that must hold at every commit of ovn-northd, and whenever it has caught up with the northbound
database.
"""

from __future__ import annotations

import re
from contextlib import contextmanager
from ipaddress import IPv4Network

from pyovn.northd.named_sets import Fitting
from pyovn.northd.southbound.fail_closed import REASON
from pyovn.schemas import nb, sb
from tests.histories.compiler_holdings import Grounds, held_twice, holdings, owners
from tests.histories.compiler_site import Site

COMPILERS_KEYS = (
    "max_tunid",
    "northd_internal_version",
    "ovn-problems",
    "ovn-problem-count",
    "ovn-left-out",
    "ovn-last-tunnel-key",
    "ovn-resting-keys",
    "ovn-tunnel-key",
    "ovn-vxlan-keys",
)
"""The keys in NB_Global's `options` and `external_ids` that ovn-northd may change or remove."""


def _forms_of(match, wanted, there):
    """The texts that a flow may have for a match, given the northbound and the southbound address sets.

    For a set with other members too, `ip4.src` is compared with a set of only its IPv4 addresses.
    """
    names = [name for name in re.findall(r"\$(\w+)", match) if name in wanted]
    if any(there.get(name) != wanted[name] for name in names):
        return
    yield match
    for name in names:
        fitting = Fitting(name, 32).name
        if fitting in there and set(filter(_is_ipv4, wanted[name])) == set(there[fitting]):
            yield match.replace(f"ip4.src == ${name}", f"ip4.src == ${fitting}")


def _is_ipv4(member):
    try:
        return bool(IPv4Network(member))
    except ValueError:
        return False


class Watch:
    """Checks each commit in the simulated databases (`Site`) against the keys, addresses and tags that ovn-northd has
    allocated so far.
    """

    def __init__(self, seed, files):
        self.site = Site(seed, files, self._committed)
        self.last_cfg = 0
        self.written = []
        """The row changes that ovn-northd has committed."""
        self._wrong = []
        self._held = {}
        """The allocations that must not change, keyed by (kind, holder). Each is (value, result of `Grounds.of`), and
        is dropped when a client changes those northbound settings.
        """
        self._learned = {}
        """The (switch, port) that each FDB row pointed to when ovn-northd last caught up."""
        self._landed_cfg = 0
        self._is_asked = False
        """Whether the latest client transaction did nothing but raise `nb_cfg`."""
        self._watch(holdings(self.site))

    def _watch(self, values):
        grounds = Grounds(self.site)
        self._held |= {
            key: (value, why) for key, value in values.items() if (why := grounds.of(*key, value)) is not None
        }

    def raise_if_wrong(self):
        """Raise the first failure recorded at a commit. Raising it there would only have ended the server's session."""
        if self._wrong:
            raise self._wrong[0]

    def _committed(self, database, changes, by_compiler):
        try:
            self._by_compiler(changes) if by_compiler else self._by_client(database, changes)
        except Exception as error:
            self._wrong.append(error)

    def _by_client(self, database, changes):
        (first, *others) = changes
        self._is_asked = (
            not others and first.table is nb.NBGlobal and first.new.nb_cfg == self.last_cfg != first.old.nb_cfg
        )
        if database == "sb":
            return
        now = holdings(self.site)
        grounds = Grounds(self.site)
        self._held = {
            key: held for key, held in self._held.items() if (now.get(key), grounds.of(*key, held[0])) == held
        }
        if not others and first.table is nb.LogicalSwitchPort and first.old and first.new:
            # From now on, also check a tag or address that the client chose itself. It cannot conflict, because dynamic
            # allocation never reaches such high numbers.
            chosen = {("tag", first.uuid): first.old.tag, ("address", first.uuid): first.old.dynamic_addresses}
            self._watch({key: now[key] for key, old in chosen.items() if key in now and str(now[key]) not in str(old)})

    def _by_compiler(self, changes):
        self.written += changes
        if any(
            change.table in (nb.LogicalSwitchPort, sb.DatapathBinding, sb.PortBinding, sb.BFD) for change in changes
        ):
            now = holdings(self.site)
            lost = {key: (value, now.get(key)) for key, (value, _) in self._held.items() if now.get(key) != value}
            assert not lost, f"untouched rows have changed: {lost}"
            moved = {
                uuid: port
                for uuid, port in self._ports_of_fdb().items()
                if port and self._learned.get(uuid, port) != port
            }
            assert not moved, f"FDB rows have passed to other ports: {moved}"
        for _, _, old, new in changes:
            if isinstance(old, nb.NBGlobal):
                undone = (old.options.items() - new.options.items()) | (
                    old.external_ids.items() - new.external_ids.items()
                )
                assert all(key in COMPILERS_KEYS for key, _ in undone), f"a client's keys are undone: {undone}"
            if isinstance(old, sb.SBGlobal) and new.nb_cfg != old.nb_cfg:
                assert new.nb_cfg >= self._landed_cfg, "an old copy of the northbound database was compiled"
                if self._is_asked and new.nb_cfg == self.last_cfg:
                    self._check_complete()

    def _ports_of_fdb(self):
        keys = {row.uuid: row.tunnel_key for row in self.site.sb.rows(sb.DatapathBinding)}
        owner = owners(self.site)
        ports = {
            (keys[row.datapath], row.tunnel_key): (owner[row.datapath], row.logical_port)
            for row in self.site.sb.rows(sb.PortBinding)
        }
        return {row.uuid: ports.get((row.dp_key, row.port_key)) for row in self.site.sb.rows(sb.FDB)}

    @contextmanager
    def restoring(self, database, uuids, *, is_older):
        """Wrap the restore of a database.

        Southbound rows must keep their keys under their new uuids, unless the backup is older than the current state.
        """
        if database == "sb":
            rows = {
                key: ((uuids.get(held[0], held[0]), held[1]), why)
                for key, (held, why) in self._held.items()
                if type(held) is tuple
            }
            self._held = {key: held for key, held in self._held.items() if key not in rows} | ({} if is_older else rows)
            self._learned = {}
        if is_older:
            self._landed_cfg = 0
        yield
        self._is_asked = False

    def landed(self):
        """Check the invariants that hold once `sb_cfg` has reached `nb_cfg`, and record the current allocations as
        values that must not change.
        """
        self._check_complete()
        assert not held_twice(self.site), f"held twice: {held_twice(self.site)}"
        chassis = {row.uuid: row.name for row in self.site.sb.rows(sb.Chassis)}
        bound = {row.logical_port: chassis.get(row.chassis) for row in self.site.sb.rows(sb.PortBinding)}
        for row in self.site.sb.rows(sb.BFD):
            gateway = bound.get(f"cr-{row.logical_port}", bound.get(row.logical_port))
            assert gateway in (None, row.chassis_name), "a BFD session names a former gateway"
        self._held, self._learned, self._landed_cfg = {}, self._ports_of_fdb(), self.last_cfg
        self._watch(holdings(self.site))

    def held_back(self):
        """Called when `sb_cfg` has not reached `nb_cfg` in time.

        Check that rejected rows explain this, and that ovn-northd reports those rows to clients.
        """
        site = self.site
        running = [each.machine for each in site.compilers.values() if each.process.alive and not each.process.frozen]
        lines = [line for machine in running for line in machine.left_out]
        assert lines, "no change lands, and nothing is left out"
        assert site.nb.refused or site.sb.refused, f"a valid row is left out: {lines}"
        if not site.nb.refused:
            assert site.nb.rows(nb.NBGlobal)[0].external_ids.get("ovn-left-out"), (
                "ovn-left-out does not report the rejected rows"
            )
        if not any("everything is left out" in line for line in lines):
            self._check_forbidden(may_be_closed=True)

    def _check_complete(self):
        names = {row.logical_port for row in self.site.sb.rows(sb.PortBinding)}
        in_use = {port for row in self.site.nb.rows(nb.LogicalSwitch) for port in row.ports}
        missing = [
            row.name for row in self.site.nb.rows(nb.LogicalSwitchPort) if row.uuid in in_use and row.name not in names
        ]
        assert not missing, f"nb_cfg claims more than has landed: no bindings of {missing}"
        self._check_forbidden(may_be_closed=False)

    def _check_forbidden(self, *, may_be_closed):
        """Check that each `drop` ACL of a switch has its logical flow and its address sets."""
        site = self.site
        datapath_of = {owner: datapath for datapath, owner in owners(site).items()}
        groups = {row.uuid: row.datapaths for row in site.sb.rows(sb.LogicalDPGroup)}
        flows = [
            row
            for row in site.sb.rows(sb.LogicalFlow)
            if "acl" in row.external_ids.get("stage-name", "") or REASON in row.actions
        ]
        drops = {
            row.uuid: row.match
            for row in site.nb.rows(nb.ACL)
            if row.action == "drop" and not row.network_function_group
        }
        wanted, there = (
            {row.name: row.addresses for row in rows}
            for rows in (site.nb.rows(nb.AddressSet), site.sb.rows(sb.AddressSet))
        )
        for switch in site.nb.rows(nb.LogicalSwitch):
            here = [
                row
                for row in flows
                if datapath_of.get(switch.uuid) in groups.get(row.logical_dp_group, (row.logical_datapath,))
            ]
            if may_be_closed and (
                switch.uuid not in datapath_of or any(REASON in row.actions and row.match == "1" for row in here)
            ):
                continue
            for match in filter(None, map(drops.get, switch.acls)):
                forms = _forms_of(match, wanted, there)
                assert any(f"({form})" in row.match for form in forms for row in here), (
                    f"{switch.name} does not drop {match}"
                )
