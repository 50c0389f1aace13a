"""A fix changes one entry of a port's `addresses` or `port_security`, and repeats the others."""

import json
import shlex

import pytest

from pyovn.catalogue.entries import address_fix, with_address, with_further_ip
from pyovn.catalogue.fix import Blank, blanks_of
from pyovn.lab import load

MAC = "02:00:00:00:00:0a"
OTHER = "02:00:00:00:01:0a 10.0.0.77"


@pytest.mark.parametrize(
    ("entries", "old", "new", "expected"),
    [
        ([f"{MAC} 10.0.0.1 10.0.0.11", "unknown"], "10.0.0.1", "", (f"{MAC} 10.0.0.11", "unknown")),
        ([f"{MAC} 10.0.0.1/24,FD00:0::1/64"], "fd00::1", "", (f"{MAC} 10.0.0.1/24",)),
        ([MAC.upper(), f"{MAC} dynamic", OTHER], MAC, "MAC", ("MAC", "MAC dynamic", OTHER)),
        ([MAC, f"{MAC} 10.0.0.1"], "10.0.0.1", "", (MAC,)),
        (["dynamic 10.0.0.1 fd00::1"], "10.0.0.1", "", ("dynamic fd00::1",)),
    ],
)
def test_only_the_address_is_replaced(entries, old, new, expected):
    assert with_address(entries, new, instead_of=old) == expected


def test_blanks_stay_blanks():
    assert blanks_of(with_further_ip(["unknown"], Blank("IP"))) == ("MAC", "IP")
    assert blanks_of([address_fix("p", [OTHER], Blank("IP"), instead_of="10.0.0.77")]) == ("IP",)


def test_keyword_is_not_replaced_by_its_addresses():
    assert address_fix("p", ["router"], "", instead_of="10.0.0.1") is None


@pytest.fixture(scope="module")
def net():
    network = load("hosts = 1")
    red = network.switch("red", "10.0.0.0/24", "fd00::/64")
    network.router("r1", red)
    network.vm("a", red, address="10.0.0.2")
    network.vm("b", red, address="fd00::3")
    network.vm("p", red, mac=MAC, address="10.0.0.9")
    network.nbctl("set", "Logical_Switch", "red", "other_config:subnet=10.0.0.0/24")
    return network


def configure(net, **columns):
    columns = {"port_security": [], "dhcpv4_options": [], **columns}
    settings = (f"{column}={json.dumps(value)}" for column, value in columns.items())
    net.nbctl("--wait=hv", "set", "Logical_Switch_Port", "p", *settings)


def entries_in_fix(net, line, command="lsp-set-addresses"):
    output = net.sh("node1", line).out
    fixes = [each.partition(command)[2] for each in output.splitlines() if command in each]
    assert fixes, output
    _, *entries = shlex.split(fixes[0], comments=True)
    return set(entries)


@pytest.mark.parametrize(
    ("line", "entry", "corrected"),
    [
        pytest.param("pyovn problems", f"{MAC} 10.0.0.2 10.0.0.9", f"{MAC} 10.0.0.9", id="duplicate IP"),
        pytest.param("pyovn problems", "02:00:0a:00:00:02 10.0.0.9", "MAC 10.0.0.9", id="duplicate MAC"),
        pytest.param("pyovn problems", f"{MAC} 10.0.0.300", "MAC IP", id="invalid"),
        pytest.param("pyovn problems", f"{MAC} 10.0.0.1", f"{MAC} IP", id="IP of the router"),
        pytest.param("pyovn problems", f"{MAC} 10.9.9.9 10.0.0.9", f"{MAC} IP 10.0.0.9", id="outside the subnet"),
        pytest.param("pyovn why b p", f"{MAC} 10.0.0.9", f"{MAC} 10.0.0.9 IPV6", id="missing family"),
    ],
)
def test_fix_keeps_the_other_addresses(net, line, entry, corrected):
    configure(net, addresses=[entry, OTHER, "unknown"])
    assert entries_in_fix(net, line) == {corrected, OTHER, "unknown"}


def test_fix_keeps_a_dynamic_address_dynamic(net):
    configure(net, addresses=[f"{MAC} dynamic"])
    assert entries_in_fix(net, "pyovn why b p") == {f"{MAC} dynamic", f"{MAC} IPV6"}


def test_fix_for_dhcp_keeps_the_other_addresses(net):
    configure(net, addresses=[OTHER, "unknown"])
    net.nbctl("lsp-set-dhcpv4-options", "p", net.nbctl("create", "DHCP_Options", "cidr=10.5.0.0/24"))
    assert entries_in_fix(net, "pyovn problems") == {f"{OTHER} IP", "unknown"}


def test_fix_keeps_the_valid_entries_of_port_security(net):
    configure(net, addresses=[OTHER], port_security=[OTHER, "nonsense"])
    assert entries_in_fix(net, "pyovn problems", "lsp-set-port-security") == {OTHER, "MAC IP"}
