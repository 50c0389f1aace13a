"""Tests of ovn-controller-vtep, from registering a physical switch to cleaning up on exit."""

import logging
import shlex
from io import StringIO
from itertools import count

import pytest

from pyovn.cli import nbctl, sbctl, vtepctl
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.local import Local
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.schemas import nb, sb, vtep
from pyovn.vtep.gateway import Gateway
from tests.cli.beside import Direct

PROGRAMS = {"ovn-nbctl": nbctl, "ovn-sbctl": sbctl, "vtep-ctl": vtepctl}


class World:
    """The northbound, southbound and VTEP databases, with ovn-northd and ovn-controller-vtep."""

    def __init__(self):
        numbers = count(1)
        self.databases = {
            schema: Database(
                schema_of(schema), tables_of(schema), lambda: f"{next(numbers):08x}-0000-4000-8000-000000000000"
            )
            for schema in (nb, sb, vtep)
        }
        self.client = Direct({database.schema.name: database for database in self.databases.values()})
        self.northd = Northd(Local(self.databases[nb]), Local(self.databases[sb]))
        self.gateway = self.another()

    def another(self):
        """A new ovn-controller-vtep instance, as after a restart."""
        return Gateway(Local(self.databases[vtep]), Local(self.databases[sb]))

    def run(self, *lines):
        """Run commands that must succeed. After each, both daemons run until they are idle."""
        for line in lines:
            program, *argv = shlex.split(line)
            err = StringIO()
            status = PROGRAMS[program].run(argv, {}, out=StringIO(), err=err, connect=lambda target: self.client)
            assert (status, err.getvalue()) == (0, ""), line
            self.settle()

    def settle(self):
        """Tick both daemons until neither sends a transaction."""
        machines = (self.northd, self.gateway)
        for _ in range(50):
            before = [machine.transactions for machine in machines]
            for machine in machines:
                machine.tick(0.0)
            if before == [machine.transactions for machine in machines]:
                return
        raise AssertionError("the daemons never stop writing")

    def rows(self, table):
        """The rows of a table by uuid."""
        schema = next(schema for schema in self.databases if schema.__name__ == table.__module__)
        return Local(self.databases[schema]).rows(table)

    def macs(self):
        """The (last MAC octet, logical switch, host address) of each Ucast_Macs_Remote row."""
        switches = self.rows(vtep.LogicalSwitch)
        locators = self.rows(vtep.PhysicalLocator)
        found = self.rows(vtep.UcastMacsRemote).values()
        return sorted((row.MAC[-2:], switches[row.logical_switch].name, locators[row.locator].dst_ip) for row in found)

    def flooded(self):
        """The tunnel IP addresses to which packets with unknown destinations are flooded, keyed by logical switch."""
        switches, sets, locators = (
            self.rows(table) for table in (vtep.LogicalSwitch, vtep.PhysicalLocatorSet, vtep.PhysicalLocator)
        )
        return {
            switches[row.logical_switch].name: sorted(locators[ref].dst_ip for ref in sets[row.locator_set].locators)
            for row in self.rows(vtep.McastMacsRemote).values()
        }

    def bound(self):
        """The chassis name of each `vtep` port, by port name."""
        names = {ref: row.name for ref, row in self.rows(sb.Chassis).items()}
        return {
            row.logical_port: names.get(row.chassis) for row in self.rows(sb.PortBinding).values() if row.type == "vtep"
        }


def port(switch, name, physical, logical):
    """The command that adds a vtep port."""
    options = f"options:vtep-physical-switch={physical} options:vtep-logical-switch={logical}"
    return f"ovn-nbctl lsp-add {switch} {name} -- lsp-set-type {name} vtep -- set logical_switch_port {name} {options}"


PHYSICAL = (
    "vtep-ctl add-ps br-vtep -- set Physical_Switch br-vtep tunnel_ips=1.2.3.4 -- add-port br-vtep p0 "
    "-- add-port br-vtep p1"
)
BOUND = "vtep-ctl add-ls ls0 -- bind-ls br-vtep p0 100 ls0"


@pytest.fixture
def world():
    """A logical switch with a VM, and a physical switch with a VLAN for it."""
    made = World()
    made.run(
        PHYSICAL,
        "ovn-nbctl ls-add sw0 -- lsp-add sw0 vm1 -- lsp-set-addresses vm1 f0:ab:cd:ef:01:02",
        "ovn-sbctl chassis-add ch0 vxlan 1.2.3.5",
        "ovn-sbctl lsp-bind vm1 ch0",
        BOUND,
        port("sw0", "sw0-ls0", "br-vtep", "ls0"),
    )
    return made


def test_physical_switch_is_registered_and_maintained_as_a_chassis(world, caplog):
    (chassis,) = (row for row in world.rows(sb.Chassis).values() if row.name == "br-vtep")
    (encap,) = (row for row in world.rows(sb.Encap).values() if row.chassis_name == "br-vtep")
    assert (encap.type, encap.ip, encap.options) == ("vxlan", "1.2.3.4", {"csum": "false"})
    assert (chassis.other_config, chassis.vtep_logical_switches) == ({"is-vtep": "true"}, ("ls0",))
    world.run("vtep-ctl set Physical_Switch br-vtep tunnel_ips=1.2.3.9")
    assert "1.2.3.9" in {row.ip for row in world.rows(sb.Encap).values()}
    with caplog.at_level(logging.WARNING):
        world.run("ovn-sbctl chassis-del br-vtep")
    assert "(br-vtep) disappears, maybe deleted by ovn-sbctl, adding it back" in caplog.text
    assert world.bound() == {"sw0-ls0": "br-vtep"}
    world.run("vtep-ctl del-ps br-vtep")
    assert [row.name for row in world.rows(sb.Chassis).values()] == ["ch0"]


def test_vlan_binding_binds_the_vtep_port_and_sets_the_tunnel_key(world):
    (network,) = (row for row in world.rows(sb.DatapathBinding).values() if row.external_ids["name"] == "sw0")
    (switch,) = world.rows(vtep.LogicalSwitch).values()
    assert (switch.tunnel_key, switch.replication_mode) == (network.tunnel_key, "source_node")
    assert world.bound() == {"sw0-ls0": "br-vtep"}
    world.run("vtep-ctl unbind-ls br-vtep p0 100")
    assert world.bound() == {"sw0-ls0": None}
    assert [row.tunnel_key for row in world.rows(vtep.LogicalSwitch).values()] == [0]
    assert world.macs() == []


def test_duplicate_vtep_port_is_not_bound(world):
    world.run(port("sw0", "a-duplicate", "br-vtep", "ls0"))
    assert world.bound() == {"sw0-ls0": "br-vtep", "a-duplicate": None}
    assert (
        "already been associated with logical port (sw0-ls0), ignore logical port (a-duplicate)"
        in world.gateway.complaints[0]
    )
    # The duplicate is bound once the first port is deleted.
    world.run("ovn-nbctl lsp-del sw0-ls0")
    assert world.bound() == {"a-duplicate": "br-vtep"}


def test_vtep_logical_switch_can_be_bound_to_only_one_ovn_logical_switch(world):
    world.run(
        "ovn-nbctl ls-add sw1",
        "vtep-ctl add-ps other -- add-port other p0 -- bind-ls other p0 100 ls0",
        port("sw1", "sw1-ls0", "other", "ls0"),
    )
    assert world.bound() == {"sw0-ls0": "br-vtep", "sw1-ls0": None}
    assert "ignore logical port (sw1-ls0) which belongs to logical datapath" in world.gateway.complaints[0]


def test_vm_macs_and_their_chassis_tunnel_ips_are_written_to_the_vtep_database(world):
    assert world.macs() == [("02", "ls0", "1.2.3.5")]
    world.run("ovn-nbctl lsp-set-addresses vm1 'f0:ab:cd:ef:01:04 192.168.0.1' f0:ab:cd:ef:01:05 unknown")
    assert world.macs() == [("04", "ls0", "1.2.3.5"), ("05", "ls0", "1.2.3.5")]
    world.run("ovn-sbctl chassis-add ch1 vxlan 1.2.3.6", "ovn-sbctl lsp-unbind vm1", "ovn-sbctl lsp-bind vm1 ch1")
    assert world.macs() == [("04", "ls0", "1.2.3.6"), ("05", "ls0", "1.2.3.6")]
    assert world.flooded() == {"ls0": ["1.2.3.6"]}
    world.run("ovn-nbctl lsp-add sw0 vm2", "ovn-sbctl lsp-bind vm2 ch0")
    assert world.flooded() == {"ls0": ["1.2.3.5", "1.2.3.6"]}


def test_first_of_two_vms_with_the_same_mac_is_used(world):
    world.run("ovn-nbctl lsp-add sw0 vm2 -- lsp-set-addresses vm2 f0:ab:cd:ef:01:02", "ovn-sbctl lsp-bind vm2 ch0")
    assert world.macs() == [("02", "ls0", "1.2.3.5")]
    assert world.gateway.complaints == [
        "MAC address (f0:ab:cd:ef:01:02) has already been known to be on logical port (vm1) in the same logical "
        "datapath, so just ignore this logical port (vm2)"
    ]


def test_router_port_mac_is_mapped_to_the_tunnel_ip_of_its_gateway_chassis(world):
    world.run(
        "ovn-nbctl lr-add r0 -- lrp-add r0 r0-sw0 02:00:00:00:00:01 10.0.0.1/24 -- lrp-set-gateway-chassis r0-sw0 ch0",
        "ovn-nbctl lsp-add sw0 sw0-r0 -- lsp-set-type sw0-r0 router -- lsp-set-addresses sw0-r0 router"
        " -- lsp-set-options sw0-r0 router-port=r0-sw0",
        "ovn-sbctl lsp-bind cr-r0-sw0 ch0",
    )
    assert ("01", "ls0", "1.2.3.5") in world.macs()


def test_northd_version_mismatch_stops_database_updates(world):
    world.run("vtep-ctl set global . other_config:ovn-match-northd-version=true")
    assert world.gateway.complaints == []
    # Stop ovn-northd, which would otherwise restore its version.
    world.northd.tick = lambda now: None
    world.run(
        "ovn-sbctl set SB_Global . options:northd_internal_version=foo",
        "ovn-sbctl set Chassis br-vtep vtep_logical_switches=bar",
    )
    assert "mismatch with northd version - foo" in world.gateway.complaints[0]
    assert ("bar",) in {row.vtep_logical_switches for row in world.rows(sb.Chassis).values()}


def test_restart_writes_nothing_and_exit_removes_the_chassis_and_remote_macs(world):
    world.gateway = world.another()
    world.settle()
    assert world.gateway.transactions == 0
    world.gateway.leave()
    world.settle()
    assert world.gateway.has_left
    assert world.bound() == {"sw0-ls0": None}
    assert (world.macs(), world.flooded()) == ([], {})
    assert [row.tunnel_key for row in world.rows(vtep.LogicalSwitch).values()] == [None]
    assert [row.name for row in world.rows(sb.Chassis).values()] == ["ch0"]
